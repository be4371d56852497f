package batch

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/fsm/registry"
	"redoubt/resp"
)

// A connection reuses one batch. The batch must not keep the arguments of the last pipeline in
// memory, because they may be large.
func TestResetReleasesTheArguments(t *testing.T) {
	b := batchOf("SET a 1", "SET b 2")
	b.Reset()
	for _, c := range b.Commands[:2] {
		if c.Args != nil {
			t.Errorf("%q is kept", c.Args)
		}
	}
}

// After the reply, the batch belongs to its connection again.
func TestBatchIsAnsweredOnce(t *testing.T) {
	b := batchOf("INCR k")
	b.Finish()
	defer func() {
		if recover() == nil {
			t.Error("a second answer goes unnoticed")
		}
	}()
	b.Finish()
}

// Parts grow again after a long command. A part that fails takes the later ones with it, so that none of
// them runs before it.
func TestBatchInParts(t *testing.T) {
	b := batchOf(slices.Repeat([]string{"INCR n"}, 20)...)
	b.Postpone(18)
	for _, want := range []int{2, 4, 8} {
		if !b.Next() || len(b.Commands) != want {
			t.Fatalf("the part has %d commands, want %d", len(b.Commands), want)
		}
	}
	b.Fail(resp.ErrClusterDown)
	if refused := bytes.Count(b.Reply, []byte("-CLUSTERDOWN")); refused != 12 || b.Next() || len(b.Commands) != 20 {
		t.Errorf("%d commands are refused, and the batch has %d", refused, len(b.Commands))
	}
}

func TestABatchThatWasPostponedAsAWholeGoesOn(t *testing.T) {
	b := batchOf("INCR a", "INCR b", "INCR c")
	b.Postpone(3)
	for _, want := range []int{1, 2} {
		if !b.Next() || len(b.Commands) != want {
			t.Fatalf("the part has %d commands, want %d", len(b.Commands), want)
		}
	}
}

// batchOf returns a batch of commands that is ready for Submit.
func batchOf(lines ...string) *Batch {
	b := New()
	for _, line := range lines {
		var args [][]byte
		for _, word := range strings.Fields(line) {
			args = append(args, []byte(word))
		}
		spec, text := registry.Commands.Resolve(args)
		if text != "" {
			panic(text)
		}
		b.Commands = append(b.Commands, fsm.Command{Proto: 2, Spec: spec, Args: args})
	}
	b.Prepare()
	return b
}
