package keyspace

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"redoubt/internal/slow"
)

// sweptChanger has few keys, so that one entry changes each of them several times.
type sweptChanger struct {
	changer
	t *testing.T
}

// change also makes values that are cold as a whole, and gives the journal each of its forms.
func (c sweptChanger) change() {
	switch key := fmt.Append(nil, c.rng.IntN(4)); c.rng.IntN(12) {
	case 0, 1, 2:
		putKey(c.Space, string(key), Record{Kind: String, Short: fmt.Append(c.blob(), c.rng.Int())})
	case 3:
		if !c.journal.isCovered {
			c.spillJournal()
		}
	case 4:
		if c.rng.IntN(4) == 0 {
			c.saveAll()
		}
	default:
		c.edit()()
	}
	c.Sweep()
}

func (c sweptChanger) transaction(depth int) {
	before, p := contentOfSpace(c.t, c.Space), savepointOf(c.Space)
	for range c.rng.IntN(12) {
		if depth < 2 && c.rng.IntN(8) == 0 {
			c.transaction(depth + 1)
		} else {
			c.change()
		}
	}
	if c.rng.IntN(2) == 0 {
		c.Keep(&p)
		return
	}
	c.RollBack(&p)
	if contentOfSpace(c.t, c.Space) != before {
		c.t.Fatal("RollBack has not restored the content")
	}
}

func TestASweepKeepsWhatTheContentTheUndoAndASnapshotNeed(t *testing.T) {
	slow.Test(t)
	budgets := []Budget{spillsAll, {PoolBytes: 1, CommandBytes: 3000}, {PoolBytes: 1, CommandBytes: 60_000}}
	seeds := []uint64{12536164097182379022, 13213164190872168429} // each has failed once
	for range 6 {
		seeds = append(seeds, rand.Uint64())
	}
	for i := range len(seeds) * len(budgets) {
		seed := seeds[i/len(budgets)]
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			s, values := spilling(budgets[i%len(budgets)])
			values.sweepBytes = 1
			c := sweptChanger{changer{s, rand.New(rand.NewPCG(seed, 0))}, t}
			for range 2 {
				snapshot := loaded(t, s, Budget{}, true)
				s.BeginEntry()
				for range 6 {
					c.transaction(0)
					s.GiveWay(c.rng.Int64N(1e6))
				}
				contentOfSpace(t, snapshot)
			}
		})
	}
}

func TestOnlyTheLastVersionOfAValueSurvivesASweep(t *testing.T) {
	const valueBytes = 10_000
	s, values := spilling(spillsAll)
	values.sweepBytes = 1
	savepointOf(s)
	for i := range 200 {
		putKey(s, "k", Record{Kind: String, Short: bytes.Repeat([]byte{byte(i)}, valueBytes)})
	}
	s.Sweep()
	if kept := len(bytes.Join(values.all, nil)); kept != valueBytes {
		t.Errorf("%d bytes are kept", kept)
	}
}

// Nobody calls Sweep here, so all changes belong to one command.
func TestOneCommandKeepsOnlyTheLeavesThatItNeeds(t *testing.T) {
	slow.Test(t)
	t.Run("Copy", func(t *testing.T) { checkLeavesOfCommand(t, (*Space).Copy) })
	t.Run("DeepCopy", func(t *testing.T) { checkLeavesOfCommand(t, (*Space).DeepCopy) })
}

func checkLeavesOfCommand(t *testing.T, copyOf func(*Space, *Record) Record) {
	const fields, fieldBytes = 300, 200
	s, values := spilling(Budget{PoolBytes: 1, CommandBytes: 8000})
	values.sweepBytes = 1
	change := func() (r Record) {
		place, _ := s.Find(0, []byte("k"), &r)
		r.Key = []byte("k")
		items := s.EditItems(&r, Hash)
		for i := range 4 * fields {
			items.Put(&Record{Kind: String, Key: fmt.Append(nil, i%fields), Short: bytes.Repeat([]byte{byte(i)}, fieldBytes)})
		}
		s.Put(0, place, &r)
		return r
	}
	savepointOf(s)
	r := change()
	if kept := len(bytes.Join(values.all, nil)); kept > 2*fields*fieldBytes {
		t.Errorf("%d bytes are kept", kept)
	}
	putKey(s, "copy", copyOf(s, &r))
	before, p := contentOfSpace(t, s), savepointOf(s)
	change()
	s.RollBack(&p)
	if contentOfSpace(t, s) != before {
		t.Error("RollBack has not restored the content")
	}
}

// A large disk asks for no sweep.
func TestTheListOfACommandGrowsOnlyWithItsData(t *testing.T) {
	const fields, changes = 300, 10_000
	s, values := spilling(Budget{PoolBytes: 1, CommandBytes: 8000})
	savepointOf(s)
	items := s.EditItems(&Record{Key: []byte("k")}, Hash)
	for i := range changes {
		items.Put(&Record{Kind: String, Key: fmt.Append(nil, i%fields), Short: bytes.Repeat([]byte{byte(i)}, 200)})
	}
	if listed := len(s.disk.appended.command.values); listed > fields || len(values.all) < 4*fields {
		t.Errorf("%d of %d addresses are listed", listed, len(values.all))
	}
}

// The undo of the script gives the key a new stub, although the transaction has not saved that key.
func TestAKeyIsSavedAfterAnUndoHasSpilledIt(t *testing.T) {
	s, values := spilling(Budget{})
	set := func(key, value string) { putKey(s, key, Record{Kind: String, Short: []byte(value)}) }
	set("k", "first")
	s.UseValues(values, spillsAll)
	before, transaction := contentOfSpace(t, s), savepointOf(s)
	set("other", "value")
	script := savepointOf(s)
	set("k", "second")
	s.RollBack(&script)
	set("k", "third")
	s.RollBack(&transaction)
	if contentOfSpace(t, s) != before {
		t.Error("RollBack has not restored the content")
	}
}

// A node gives up its state in the middle of an entry if its disk is full. Then it needs that room for a snapshot.
func TestAnInterruptedChangeHoldsNoValues(t *testing.T) {
	s, values := spilling(spillsAll)
	values.isFull = true
	savepointOf(s)
	for i := range 100 {
		putKey(s, fmt.Sprint(i), Record{Kind: String, Short: []byte("v")})
	}
	held := values.holds
	s.LetGo()
	if held != 1 || values.holds != 0 {
		t.Errorf("the journal held the values %d times, and now %d times", held, values.holds)
	}
}
