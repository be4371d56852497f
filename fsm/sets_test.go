package fsm

import (
	"fmt"
	"slices"
	"testing"
)

// TestRandomMembers: SRANDMEMBER and SPOP with a count reply different members, for small and
// for large sets. SPOP keeps the others.
func TestRandomMembers(t *testing.T) {
	for _, size := range []int{1, 10, 5000} {
		s := newSession(2, func() int64 { return transcriptAt })
		var want []string
		add := []string{"SADD", "s"}
		for i := range size {
			want = append(want, fmt.Sprint("member", i))
		}
		s.run(t, [][][]byte{words(append(add, want...)...)})
		members := func(command ...string) (found []string) {
			for _, member := range decodeReply(s.run(t, [][][]byte{words(command...)})[0]).([]any) {
				found = append(found, member.(string))
			}
			slices.Sort(found)
			return found
		}
		slices.Sort(want)
		for _, count := range []int{1, size / 2, size - 1, size, size + 1} {
			got := members("SRANDMEMBER", "s", fmt.Sprint(count))
			if n := len(slices.Compact(slices.Clone(got))); n != min(count, size) {
				t.Errorf("SRANDMEMBER of %d out of %d replies %d different members", count, size, n)
			}
			if i := slices.IndexFunc(got, func(m string) bool { return !slices.Contains(want, m) }); i >= 0 {
				t.Errorf("SRANDMEMBER replies %s, which is no member", got[i])
			}
		}
		popped := members("SPOP", "s", fmt.Sprint(size/2))
		if len(popped) != size/2 {
			t.Errorf("SPOP of %d replies %d members", size/2, len(popped))
		}
		all := append(popped, members("SMEMBERS", "s")...)
		slices.Sort(all)
		if !slices.Equal(all, want) {
			t.Errorf("SPOP of %d out of %d: it and SMEMBERS do not reply each member once", size/2, size)
		}
		checkStore(t, s.origin)
	}
}

// TestSDiffOfSmallAndLargeSets: SDIFF gives the same reply for small and for large other sets.
func TestSDiffOfSmallAndLargeSets(t *testing.T) {
	s := newSession(2, func() int64 { return transcriptAt })
	run := func(command ...string) string { return showReply(s.run(t, [][][]byte{words(command...)})[0]) }
	run("SADD", "first", "a", "b", "c", "d", "e", "f", "g", "h", "i", "j")
	for _, extra := range []int{0, 100} {
		for i, member := range []string{"a", "c", "none", "j"} {
			other := []string{"SADD", fmt.Sprint("other", i), member}
			for j := range extra {
				other = append(other, fmt.Sprint(j))
			}
			run(other...)
		}
		if got := run("SDIFFSTORE", "d", "first", "other0", "other1", "other2", "other3"); got != ":7" {
			t.Errorf("others with %d more members: SDIFFSTORE replies %s, want 7", extra, got)
		}
		if got := run("SMISMEMBER", "d", "a", "b", "c", "d", "e", "f", "g", "h", "i", "j"); got != "[:0 :1 :0 :1 :1 :1 :1 :1 :1 :0]" {
			t.Errorf("others with %d more members: of a to j there are %s", extra, got)
		}
	}
}
