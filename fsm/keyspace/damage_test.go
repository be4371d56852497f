package keyspace

import (
	"strings"
	"testing"
)

// TestImageFindsDamage: a bit flip in memory, in a page or in a long value, makes Image return
// an error.
func TestImageFindsDamage(t *testing.T) {
	for name, flip := range map[string]func(l *leaf){
		"page":       func(l *leaf) { l.page[len(l.page)-1] ^= 4 },
		"long value": func(l *leaf) { l.larges()[0].blob.blocks[1].data[7] ^= 4 },
	} {
		s := New(1, Secret{1, 2})
		for i, value := range []string{"value", strings.Repeat("x", 3*blockBytes)} { // the first value is at the end of the page
			key := []byte{byte(i)}
			s.Put(0, s.Place(key), &Record{Kind: String, Version: 1, Key: key, Short: []byte(value)})
		}
		flip(&s.databases[0].root.leaf)
		m := NewImage(s)
		var err error
		for last := false; !last && err == nil; {
			_, last, err = m.Next(nil, 1000)
		}
		if err == nil {
			t.Errorf("%s: a flipped bit is written", name)
		}
	}
}
