package fsm

import (
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/command"
	"redoubt/resp"
)

// Even if a large value is requested many times, the reply stays bounded. That of a read is detected as
// truncated, and a write is refused. The node that made the entry and the other nodes have the same
// hash.
func TestRepliesAreBounded(t *testing.T) {
	const limit, valueBytes, times = 1 << 20, 48 << 10, 60
	value := make([]byte, valueBytes)
	resolved := func(args ...[]byte) Command {
		spec, text := command.Resolve(args)
		if text != "" {
			t.Fatal(text)
		}
		return Command{Proto: 2, Spec: spec, Args: args}
	}
	origin, follower := newest(Config{}), newest(Config{})
	origin.maxReplyBytes, follower.maxReplyBytes = limit, limit
	set := AppendEntry(nil, []Command{resolved([]byte("set"), []byte("k"), value)})
	origin.Apply(1, set, nil)
	follower.Apply(1, set, nil)

	mget := [][]byte{[]byte("mget")}
	var writes []Command
	for range times {
		mget = append(mget, []byte("k"))
		writes = append(writes, resolved([]byte("getex"), []byte("k"), []byte("persist")))
	}
	if n := len(origin.ReadBatch([]Command{resolved(mget...)}, 0, nil)); n <= limit || n > limit+2*valueBytes {
		t.Errorf("MGET: %d bytes for a limit of %d", n, limit)
	}
	check := func(what string, reply []byte) {
		t.Helper()
		if len(reply) > limit || !strings.Contains(string(reply), resp.ErrReplyTooLong) {
			t.Errorf("%s: %d bytes for a limit of %d, or no refusal", what, len(reply), limit)
		}
	}
	entry := AppendEntry(nil, writes)
	check("GETEX in a pipeline", origin.ApplyBatch(2, entry, writes, nil))
	check("GETEX on a follower", follower.Apply(2, entry, nil))
	if origin.Hash() != follower.Hash() {
		t.Error("the hashes of origin and follower differ")
	}
}

// TestEntryHasNoUnusedCapacity: the log keeps entries in memory, so unused capacity would be
// wasted.
func TestEntryHasNoUnusedCapacity(t *testing.T) {
	for _, length := range []int{0, 1, 60, 127, 128, 20_000} {
		for _, count := range []int{1, 2, 17, 300} {
			set := commandIn(0, "set", strings.Repeat("k", length), "value")
			exec := Command{Proto: 2, Exec: &Exec{Commands: slices.Repeat([]Command{set}, count), Watches: []Watch{{Key: set.Args[1]}}}}
			for what, commands := range map[string][]Command{"commands": slices.Repeat([]Command{set}, count), "a transaction": {exec}} {
				entry := AppendEntry(nil, commands)
				if spare := cap(entry) - len(entry); spare > 64+len(entry)/4 {
					t.Errorf("%s: %d with keys of %d bytes: %d unused bytes after an entry of %d", what, count, length, spare, len(entry))
				}
			}
		}
	}
}
