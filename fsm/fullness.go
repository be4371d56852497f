package fsm

import "redoubt/resp"

// Fullness says how near the data are to the limit that binds. Everything that shows this to users takes it from here.
// It is the same on all nodes.
type Fullness struct {
	UsedBytes int64 // the estimated memory of the data
	// LimitBytes is maxmemory, or the size at which data of the present shape reach the limit for pinned data if that
	// is lower. 0: there is no limit.
	LimitBytes int64
	IsByPinned bool // the limit for pinned data binds, so a higher maxmemory does not help
	IsFull     bool // see Store.MemoryIsFull; UsedBytes is above LimitBytes then
}

// Fullness returns how full the Store is.
func (s *executor) Fullness() Fullness {
	f := Fullness{UsedBytes: s.MemoryBytes(), LimitBytes: s.limitBytes()}
	f.IsByPinned = f.LimitBytes != s.settings.MaxMemoryBytes()
	f.IsFull = f.UsedBytes > f.LimitBytes && s.MemoryIsFull()
	return f
}

// Refusal returns the error for a command that needs memory when there is none.
func (f Fullness) Refusal() string {
	if f.IsByPinned {
		return resp.ErrOOMByPinned
	}
	return resp.ErrOOM
}

// memoryRefusal is Fullness.Refusal for a command in the log. A script can store the text.
func (s *executor) memoryRefusal() string {
	return s.Fullness().Refusal()
}
