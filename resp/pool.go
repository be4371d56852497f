package resp

import "sync"

// Pool has the memory of pipelines that have ended, for the next ones. Readers share it, so an idle
// connection keeps none of it. It is safe for concurrent use.
type Pool struct{ small, large sync.Pool }

// memory is what the commands of one pipeline consist of.
type memory struct {
	bytes    []byte
	args     [][]byte
	commands [][][]byte
	home     *sync.Pool
}

const (
	// Larger pipelines get new memory.
	maxPooledBytes = 16 << 10
	maxPooledArgs  = 256
	// A short command may wait for long. It must not do so in the memory of a large pipeline.
	maxSmallBytes = 1 << 10
	maxSmallArgs  = 32
)

// get returns memory for a pipeline, or nil if the pipeline gets none from the pool.
func (p *Pool) get(bytes, args int) *memory {
	if p == nil || bytes > maxPooledBytes || args > maxPooledArgs {
		return nil
	}
	home := &p.large
	if bytes <= maxSmallBytes && args <= maxSmallArgs {
		home = &p.small
	}
	if m, ok := home.Get().(*memory); ok {
		return m
	}
	return &memory{home: home}
}

// sized returns a slice of length n, in the memory of s if that is large enough.
func sized[T any](s []T, n int) []T {
	if n > cap(s) {
		return make([]T, n)
	}
	return s[:n]
}

// UsePool makes the Reader take memory from p. The caller must then call Done after each pipeline.
func (r *Reader) UsePool(p *Pool) { r.pool = p }

// Done ends the newest pipeline. If isUnused is true, nothing refers to its commands any more, and
// other pipelines will overwrite them. Otherwise they still belong to the caller.
func (r *Reader) Done(isUnused bool) {
	if r.lent != nil && isUnused {
		r.lent.home.Put(r.lent)
	}
	if isUnused {
		r.guard.keepSpare(r.taken)
	}
	r.lent, r.taken, r.pipelineBytes = nil, nil, 0
}
