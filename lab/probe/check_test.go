package probe

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// op is an operation with a reply.
func op(call, ret int64, verb Verb, arg, reply string) Operation {
	return Operation{Verb: verb, Key: "k", Arg: arg, Reply: reply, Known: true, Call: call, Return: ret}
}

// unknown is an operation of unknown outcome.
func unknown(call int64, verb Verb, arg string) Operation {
	return Operation{Verb: verb, Key: "k", Arg: arg, Call: call, Return: Forever}
}

func swap(call, ret int64, old, arg string) Operation {
	return Operation{Verb: Swap, Key: "k", Old: old, Arg: arg, Reply: "OK", Known: true, Call: call, Return: ret}
}

func TestCheck(t *testing.T) {
	for _, c := range []struct {
		name     string
		ops      []Operation
		violated bool
	}{
		{"nothing", nil, false},
		{"read of a missing key", []Operation{op(0, 1, Get, "", "")}, false},
		{"read of the written", []Operation{op(0, 1, Set, "a", "OK"), op(2, 3, Get, "", "a")}, false},
		{"lost write", []Operation{op(0, 1, Set, "a", "OK"), op(2, 3, Get, "", "")}, true},
		{"stale read", []Operation{op(0, 1, Set, "a", "OK"), op(2, 3, Set, "b", "OK"), op(4, 5, Get, "", "a")}, true},
		{"old value during the write of the new one", []Operation{op(0, 1, Set, "a", "OK"), op(2, 9, Set, "b", "OK"), op(4, 5, Get, "", "a")}, false},
		{"new value, then the old one", []Operation{op(0, 1, Set, "a", "OK"), op(2, 9, Set, "b", "OK"),
			op(3, 4, Get, "", "b"), op(5, 6, Get, "", "a")}, true},
		{"value that was never written", []Operation{op(0, 1, Set, "a", "OK"), op(2, 3, Get, "", "z")}, true},
		{"refused write that was executed", []Operation{op(0, 1, Get, "", "refused")}, true},

		{"unknown write, not executed", []Operation{unknown(0, Set, "a"), op(5, 6, Get, "", "")}, false},
		{"unknown write, executed", []Operation{unknown(0, Set, "a"), op(5, 6, Get, "", "a")}, false},
		{"unknown write, executed late", []Operation{unknown(0, Set, "a"), op(5, 6, Get, "", ""), op(7, 8, Get, "", "a")}, false},
		{"unknown write, read before its call", []Operation{op(0, 1, Get, "", "a"), unknown(2, Set, "a")}, true},
		{"unknown write, read and then lost", []Operation{unknown(0, Set, "a"), op(5, 6, Get, "", "a"), op(7, 8, Get, "", "")}, true},
		{"unknown GETSET, executed", []Operation{unknown(0, GetSet, "a"), op(5, 6, GetSet, "b", "a")}, false},
		{"unknown read", []Operation{unknown(0, Get, ""), op(5, 6, Get, "", "")}, false},

		{"INCR", []Operation{op(0, 1, Incr, "", "1"), op(2, 3, Incr, "", "2"), op(4, 5, Get, "", "2")}, false},
		{"INCR counted twice", []Operation{op(0, 1, Incr, "", "1"), op(2, 3, Get, "", "2")}, true},
		{"INCR answered alike", []Operation{op(0, 5, Incr, "", "1"), op(0, 5, Incr, "", "1")}, true},
		{"INCR lost", []Operation{op(0, 1, Incr, "", "1"), op(2, 3, Incr, "", "1")}, true},
		{"unknown INCR, executed", []Operation{unknown(0, Incr, ""), op(2, 3, Incr, "", "2")}, false},
		{"unknown INCR, not executed", []Operation{unknown(0, Incr, ""), op(2, 3, Incr, "", "1")}, false},
		{"unknown INCR, executed twice", []Operation{unknown(0, Incr, ""), op(2, 3, Incr, "", "3")}, true},

		{"APPEND", []Operation{op(0, 1, Append, "a;", "2"), op(2, 3, Append, "b;", "4"), op(4, 5, Get, "", "a;b;")}, false},
		{"APPEND twice", []Operation{op(0, 1, Append, "a;", "2"), op(4, 5, Get, "", "a;a;")}, true},
		{"APPEND in the wrong order", []Operation{op(0, 1, Append, "a;", "2"), op(2, 3, Append, "b;", "4"), op(4, 5, Get, "", "b;a;")}, true},
		{"unknown APPEND, executed", []Operation{unknown(0, Append, "a;"), op(2, 3, Append, "b;", "4"), op(4, 5, Get, "", "a;b;")}, false},
		{"unknown APPEND, not executed", []Operation{unknown(0, Append, "a;"), op(2, 3, Append, "b;", "2"), op(4, 5, Get, "", "b;")}, false},
		{"unknown APPEND, executed twice", []Operation{unknown(0, Append, "a;"), op(4, 5, Get, "", "a;a;")}, true},
		{"unknown APPEND that only a length shows", []Operation{unknown(0, Append, "a;"), op(2, 3, Append, "b;", "4")}, false},

		{"SWAP", []Operation{op(0, 1, Set, "a", "OK"), swap(2, 3, "a", "b"), op(4, 5, Get, "", "b")}, false},
		{"unknown SWAP of an unknown SET", []Operation{unknown(0, Set, "a"),
			{Verb: Swap, Key: "k", Old: "a", Arg: "b", Call: 2, Return: Forever}, op(5, 6, Get, "", "b")}, false},
		{"SWAP over somebody's write", []Operation{op(0, 1, Set, "a", "OK"), op(2, 3, Set, "b", "OK"), swap(4, 5, "a", "c")}, true},

		{"PAIR", []Operation{op(0, 1, Pair, "", "1 1"), op(2, 3, Both, "", "1 1")}, false},
		{"half a PAIR", []Operation{op(0, 1, Pair, "", "1 1"), op(2, 3, Both, "", "1 2")}, true},
		{"half of an unknown PAIR", []Operation{unknown(0, Pair, ""), op(2, 3, Both, "", " 1")}, true},
		{"missing pair", []Operation{op(2, 3, Both, "", " ")}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			j := Check(t.Context(), c.ops, time.Minute)
			if len(j.Undecided) > 0 || len(j.NotLinearizable) > 0 != c.violated {
				t.Errorf("result %+v, want a violation: %v", j, c.violated)
			}
		})
	}
}

// hard is a history that cannot be checked in any reasonable time. There are 2^40 sets of writes,
// and none of them explains the last reply.
func hard() (ops []Operation) {
	for i := range 40 {
		ops = append(ops, op(0, 1000, Set, fmt.Sprint(i), "OK"))
	}
	return append(ops, op(2000, 2001, Get, "", "nobody's"))
}

// If the time is not sufficient, the history is undecided.
func TestCheckWithoutTimeIsUndecided(t *testing.T) {
	ops := hard()
	j := Check(t.Context(), ops, time.Millisecond)
	if len(j.Undecided) != 1 || len(j.NotLinearizable) != 0 {
		t.Errorf("result %+v, want an undecided one", j)
	}
}

// An interrupted run does not wait for the checker. Keys that were not checked are not reported.
func TestCheckEndsWithItsContext(t *testing.T) {
	ctx, interrupt := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer interrupt()
	ops := hard()
	began := time.Now()
	if j := Check(ctx, ops, time.Minute); j.Keys != 0 || len(j.NotLinearizable) != 0 || len(j.Undecided) != 0 {
		t.Errorf("result %+v, want an empty one", j)
	}
	path := filepath.Join(t.TempDir(), "k.html")
	if err := Visualize(ctx, path, ops, time.Minute); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(path); err == nil {
		t.Error("there is a picture of a key that was not checked")
	}
	if took := time.Since(began); took > 30*time.Second {
		t.Errorf("it took %s", took)
	}
}

// The checker accepts every history of a correct store, whichever requests and replies are lost.
func TestCorrectHistoriesAreAccepted(t *testing.T) {
	families := [][]Verb{{Set, GetSet, Swap, Get}, {Append, Get}, {Incr, Get}, {Pair, Both}}
	for seed := range uint64(2000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		verbs, value := families[seed%4], ""
		var ops []Operation
		for i := range int64(8) {
			o := op(10*i-rng.Int64N(25), 10*i+rng.Int64N(25), verbs[rng.IntN(len(verbs))], fmt.Sprint(i, ";"), "")
			o.Old, o.Known = value, rng.IntN(2) == 0
			if o.Known || rng.IntN(3) > 0 {
				o.Reply, value = step(value, o)
			}
			if !o.Known {
				o.Reply, o.Return = "", Forever
			}
			ops = append(ops, o)
		}
		if j := Check(t.Context(), ops, time.Minute); len(j.NotLinearizable) > 0 {
			t.Fatalf("seed %d: a correct history is rejected: %v", seed, ops)
		}
	}
}
