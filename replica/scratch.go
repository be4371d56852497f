package replica

import (
	"io"

	"redoubt/fsm"
	"redoubt/internal/heap"
	"redoubt/raft"
	"redoubt/replica/cold"
	"redoubt/replica/memory"
	"redoubt/replica/valuefile"
	"redoubt/wal"
)

// Scratch has the cold values of a state that a program builds without a node.
type Scratch struct {
	*valuefile.Files
	cleaned valuefile.Stats // after the last cleaning
}

// NewScratch lets the state of c be larger than the heap. Its pages and its cache have fixed shares, so the caller may
// use the rest. See cold.Scratch for the directory.
func NewScratch(directory string, heapBytes int64, c *fsm.Config) *Scratch {
	plan := fsm.PlanMemory(heapBytes)
	values := cold.Scratch(directory, cold.Options{CacheBytes: plan.InFlightBytes})
	c.Values, c.Budget = values.Values(), plan.Budget()
	return &Scratch{Files: values.Files}
}

// NewReplayScratch is NewScratch for a state that applies the log of a node. As there, values give way to commands.
func NewReplayScratch(directory string, c *fsm.Config) *Scratch {
	h := processHeap()
	values := cold.Scratch(directory, valueOptions(h))
	c.Values = values.Values()
	h.UseCache(c, values)
	return &Scratch{Files: values.Files}
}

// processHeap returns the heap of a program that has only one state.
func processHeap() *memory.Heap { return memory.NewHeap(heap.LimitBytes(), heap.Runtime{}) }

// CleanIfDue keeps the files from growing with the number of changes. Call it between entries. It fails if the files
// have no room, because the values would fill the memory then.
func (s *Scratch) CleanIfDue(state *fsm.Store) error {
	hasGrown := s.NeedsCleaning(max(state.ColdBytes(), s.cleaned.FileBytes) * 3 / 4)
	isDiskShort := s.IsFull() || s.NeedsSweep(s.Stats().WrittenBytes-s.cleaned.WrittenBytes)
	if !hasGrown && !isDiskShort {
		return nil
	}
	state.EndView(state.View()) // the store forgets the addresses of its dry runs
	if err := s.SweepFrom(0, ValuesOf(state)); err != nil {
		return err
	}
	s.cleaned = s.Stats()
	return s.Flush()
}

// WriteSnapshot moves the files into a new data directory, and writes a thin snapshot there. So the disk never has all
// values twice. The state is unusable afterwards. progress gets the bytes of the files.
func (s *Scratch) WriteSnapshot(dir wal.Dir, meta raft.SnapshotMeta, state *fsm.Store, progress io.Writer) error {
	files, err := s.MoveTo(dir, progress)
	if err != nil {
		return err
	}
	defer files.Close()
	return WriteThinSnapshot(dir, files, meta, state)
}
