package fsm

import (
	"fmt"
	"strings"
	"testing"
)

// One store gets blocks of commands, and prefetches their keys. The other gets one command at a time.
func TestPrefetchChangesNoReply(t *testing.T) {
	var batch []Command
	for i := range 3 * minPrefetchBytes / 900 {
		key := fmt.Sprint("key", i*7%(2*minPrefetchBytes/900))
		batch = append(batch, commandIn(0, "SET", key, strings.Repeat("v", 900+i%50)), commandIn(i%2, "STRLEN", key),
			commandIn(0, "APPEND", fmt.Sprint("key", i/2), "x"), commandIn(0, "COPY", key, fmt.Sprint("copy", i%9), "REPLACE"),
			commandIn(0, "DEL", fmt.Sprint("key", i*i)), commandIn(0, "EXISTS", key, "copy1"))
	}
	inBlocks, plain := newest(Config{}), newest(Config{})
	got, want := inBlocks.ApplyBatch(1, entryOf(1, 1, batch...), batch, nil), []byte(nil)
	for i := range batch {
		want = plain.ApplyBatch(uint64(1+i), entryOf(1, 1, batch[i]), batch[i:i+1], want)
	}
	if !inBlocks.NeedsPrefetch() || string(got) != string(want) || inBlocks.space.Digest() != plain.space.Digest() {
		t.Errorf("with %d bytes of keys, the replies or the keys differ", inBlocks.space.Bytes())
	}
}

func TestPrefetchAcceptsAnyEntry(t *testing.T) {
	s := newest(Config{})
	entry := entryOf(1, 1, commandIn(3, "SET", "key", "value"))
	for at := range entry {
		for b := range 256 {
			changed := append([]byte(nil), entry...)
			changed[at] = byte(b)
			s.QueueEntryPrefetch(changed)
			s.QueueEntryPrefetch(changed[:at])
			s.Prefetch()
		}
	}
	if s.Hash() != newest(Config{}).Hash() {
		t.Error("the state has changed")
	}
}
