package probe

import (
	"math"
	"sync"
	"time"
)

// Verb is the kind of an operation.
type Verb string

// There are four families of keys. Registers have SET, GETSET, SWAP and GET. Growing strings have APPEND
// and GET. Counters have INCR and GET. Pairs of counters, which always change together, have PAIR and BOTH.
const (
	Set    Verb = "SET"
	GetSet Verb = "GETSET"
	Swap   Verb = "SWAP" // WATCH, GET, MULTI, SET, EXEC: Old becomes Arg
	Get    Verb = "GET"
	Append Verb = "APPEND"
	Incr   Verb = "INCR"
	Pair   Verb = "PAIR" // MULTI, INCR, INCR, EXEC
	Both   Verb = "BOTH" // MULTI, GET, GET, EXEC
)

// Reads reports whether the operation only reads.
func (v Verb) Reads() bool { return v == Get || v == Both }

// Forever is the return time of an operation of unknown outcome. The operation may be executed at
// any time after its call.
const Forever = math.MaxInt64

// Operation is an operation as one client saw it. The history does not contain operations that were
// certainly not executed. If one of them was executed after all, a reply has a value that no
// operation explains, because all values are unique.
type Operation struct {
	Client int    `json:"client"` // number of the client; not used again after an unknown outcome
	Node   string `json:"node"`
	Verb   Verb   `json:"verb"`
	Key    string `json:"key"`
	Arg    string `json:"arg,omitempty"`
	Old    string `json:"old,omitempty"`
	// Reply is a number, a value, or "" for none. Two replies are separated by a space.
	Reply string `json:"reply"`
	// Known is false if the outcome is unknown: the reply was -UNCERTAIN, or there was none. Return is
	// then Forever.
	Known  bool  `json:"known"`
	Call   int64 `json:"call_ns"` // time since the start of the run, by the monotonic clock
	Return int64 `json:"return_ns"`
}

// Recorder collects the operations of several clients.
type Recorder struct {
	began time.Time

	mu         sync.Mutex
	ops        []Operation
	lastClient int
}

// NewRecorder returns a Recorder whose clock starts now.
func NewRecorder() *Recorder { return &Recorder{began: time.Now()} }

// Now returns the time since the start of the clock in nanoseconds.
func (r *Recorder) Now() int64 { return int64(time.Since(r.began)) }

// NewClient returns a new client number.
func (r *Recorder) NewClient() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lastClient++
	return r.lastClient
}

// Add adds an operation.
func (r *Recorder) Add(op Operation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ops = append(r.ops, op)
}

// Take returns the operations that were added since the last Take.
func (r *Recorder) Take() []Operation {
	r.mu.Lock()
	defer r.mu.Unlock()
	ops := r.ops
	r.ops = nil
	return ops
}
