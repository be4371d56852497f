package shrink

import "testing"

func TestAllSkipsWhatIsDeletedMeanwhile(t *testing.T) {
	const pairs = 500
	var m Map[int, int]
	for key := range 2 * pairs {
		m.Set(key, key^1)
	}
	visits := 0
	for key, partner := range m.All() {
		m.Delete(key)
		m.Delete(partner)
		visits++
	}
	if visits != pairs || m.Len() != 0 {
		t.Errorf("%d visits of %d pairs leave %d entries", visits, pairs, m.Len())
	}
}
