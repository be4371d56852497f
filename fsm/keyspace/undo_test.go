package keyspace

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// openUndo is an Undo with the content before it, and the clones that were made after its beginning.
type openUndo struct {
	Undo
	before string
	clones []*Space
}

// undoer keeps a queue of Undos while everything happens that a node does between and within entries.
type undoer struct {
	*Space
	t     *testing.T
	rng   *rand.Rand
	queue []*openUndo
	older []*Space // clones from before the queue
}

func (u *undoer) work() {
	switch n := u.rng.IntN(12); {
	case n < 4:
		u.Spill()
	case n == 4:
		u.GiveWay(u.Bytes() / 2)
	case n == 5 && len(u.queue) > 0:
		newest := u.queue[len(u.queue)-1]
		newest.clones = append(newest.clones, u.Clone())
	case n == 5:
		u.older = append(u.older, u.Clone())
	case n < 8:
		releaseAll(&u.older)
	case n == 8 && len(u.queue) > 0:
		releaseAll(&oneOf(u.rng, u.queue...).clones)
	}
}

func releaseAll(clones *[]*Space) {
	for _, c := range *clones {
		c.Release()
	}
	*clones = nil
}

func (u *undoer) change() {
	next := &openUndo{before: contentOfSpace(u.t, u.Space)}
	u.queue = append(u.queue, next)
	u.BeginUndo(&next.Undo)
	for range u.rng.IntN(4) {
		u.BeginEntry()
		if u.rng.IntN(5) == 0 {
			changer{u.Space, u.rng}.edit()() // without a savepoint of its own
		} else {
			randomChanges(u.t)(u.Space, u.rng)
		}
		u.Sweep()
		u.work()
	}
	u.EndChanges(&next.Undo)
}

func (u *undoer) step() {
	switch n := u.rng.IntN(8); {
	case n < 4 || len(u.queue) == 0:
		u.change()
	case n < 7:
		u.DropUndo(&u.queue[0].Undo)
		u.older, u.queue = append(u.older, u.queue[0].clones...), u.queue[1:]
	default:
		for left := u.rng.IntN(len(u.queue)); len(u.queue) > left; u.queue = u.queue[:len(u.queue)-1] {
			newest := u.queue[len(u.queue)-1]
			releaseAll(&newest.clones)
			u.RollBackTo(&newest.Undo)
			if got := contentOfSpace(u.t, u.Space); got != newest.before {
				u.t.Fatalf("after the undo the content is %s, want %s", got, newest.before)
			}
		}
	}
	u.work()
}

func TestUndosSurviveSpillsClonesSweepsAndDefragmentations(t *testing.T) {
	seeds := uint64(200)
	if testing.Short() {
		seeds = 5
	}
	always := func() bool { return true }
	budgets := []Budget{
		{WantsDefrag: always}, spillsAll, {PoolBytes: 1},
		{PoolBytes: 50_000, BufferBytes: 10_000, WantsDefrag: always}, {PoolBytes: 200_000, CommandBytes: 3000},
	}
	for first, i := rand.Uint64()/2, uint64(0); i < seeds; i++ {
		seed := first + i
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			s, values := spilling(budgets[seed%5])
			values.sweepBytes = 20_000
			u := &undoer{Space: s, t: t, rng: rand.New(rand.NewPCG(seed, 0))}
			for range 80 {
				u.step()
			}
		})
	}
}
