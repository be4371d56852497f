package fsm

import (
	"math"
	"slices"

	"redoubt/resp"
)

// meters bound the time and the memory of one entry or batch. Store.meter is a copy of the one
// that counts at the moment.
type meters struct {
	writes  meter // the logged commands
	waiters meter // the commands of waiting clients that the entry serves
	reads   meter // the commands that only this node executes; it never influences the others
}

const (
	// entryFreeBytes is the memory that the writes of an entry may always take. So a client can
	// delete data however full the memory is.
	entryFreeBytes = 64 << 10
	// minSpareBytes is the least memory beyond maxmemory that commands and replies may take.
	minSpareBytes = 64 << 20
	// longReadFactor is how many times more steps than an entry a batch of reads may take. It
	// runs on a view and delays no writes.
	longReadFactor = 10
)

// newMeter returns a meter with the limits of one entry. They depend only on settings in the log.
func (s *Store) newMeter() meter {
	m := meter{
		isOn: true, space: s.space, freeBytes: entryFreeBytes, maxBytes: math.MaxInt64, replyBytes: int64(s.maxReplyBytes),
		steps: int64(max(s.settings[commandMaxSteps], 2*s.settings[scriptMaxSteps])),
	}
	if limit := s.settings.MaxMemoryBytes(); limit > 0 {
		limit = min(max(limit, s.settings.MaxMemoryOfNodes()), math.MaxInt64/2)
		spare := max(limit/2, minSpareBytes)
		m.maxBytes, m.replyBytes = limit+spare, min(m.replyBytes, spare)
	}
	return m
}

// resetMeters gives a new entry its limits.
func (s *Store) resetMeters() {
	m := s.newMeter()
	s.meters = meters{m, m, m}
	s.meters.waiters.replyBytes -= int64(s.waiters.replyBytes)
	s.meters.reads.freeBytes = minSpareBytes
}

// metered calls work while m counts. If work passes a limit, metered returns the text of an error.
// Then the caller must undo the changes of work.
func (s *Store) metered(m *meter, work func()) (errText string) {
	outer, within := s.meter, s.within
	s.meter = *m
	s.meter.commandBytes = 0
	s.space.SetMeter(&s.meter)
	defer func() {
		*m, s.meter, s.within = s.meter, outer, within
		switch p := recover().(type) {
		case nil:
		case overLimit:
			errText = string(p)
		default:
			panic(p)
		}
	}()
	work()
	return ""
}

// read calls execute, which appends the reply of c to dst. The work and the reply concern only
// this node.
func (s *Store) read(c *Command, dst []byte, execute func() []byte) (out []byte) {
	first := s.stopwatch.count()
	errText := s.metered(&s.meters.reads, func() { out = execute() })
	if errText == "" {
		return out
	}
	s.stopwatch.ended(c, first)
	return resp.AppendError(dst, errText)
}

// withinLimits calls execute, which executes the logged command c and returns the replies. If c
// passes a limit of m, it has no effect, and withinLimits returns the text of an error.
func (s *Store) withinLimits(m *meter, c *Command, execute func() []byte) (out []byte, errText string) {
	switch {
	case s.level < Level2 || c.Gone != nil:
		return execute(), ""
	case m.isUsedUp():
		return nil, resp.ErrPipelineOverLimit
	}
	if m.onlyCounts = c.isBounded() && s.space.Bytes() < m.maxBytes; m.onlyCounts {
		s.metered(m, func() { out = execute() })
		return out, ""
	}
	before := s.savepoint()
	if errText = s.metered(m, func() { out = execute() }); errText != "" {
		s.rollBack(&before)
		return nil, errText
	}
	return s.commit(&before, out), ""
}

// isBounded reports whether a logged command can always run to its end: its work is at most
// linear in short arguments and in its keys, and it replies at most what it removes. Such a
// command needs no savepoint, which would cost more than the command. So this is only a list of
// frequent commands. It belongs to the command level.
func (c *Command) isBounded() bool {
	const maxCommands, maxBytes = 16, 64 << 10
	if c.Exec != nil {
		return len(c.Exec.Commands) <= maxCommands && !slices.ContainsFunc(c.Exec.Commands, func(queued Command) bool {
			return queued.Spec != nil && !queued.isLocalRead() && (bytesOf(queued.Args) > maxBytes || !queued.isSimple())
		})
	}
	switch c.Spec.Name {
	case "eval", "evalsha", "fcall": // they have their own limits
		return true
	case "lmove", "blmove", "rpoplpush", "brpoplpush": // a transaction could reply an element many times
		return true
	}
	return bytesOf(c.Args) <= maxBytes && c.isSimple()
}

func (c *Command) isSimple() bool {
	switch c.Spec.Name {
	case "set":
		return !slices.ContainsFunc(c.Args[3:], func(arg []byte) bool { return optionIs(arg, "GET") })
	case "setex", "psetex", "setnx", "mset", "incr", "incrby", "decr", "decrby", "append", "setrange", "setbit", "bitfield",
		"del", "unlink", "expire", "pexpire", "expireat", "pexpireat", "persist", "publish", "spublish",
		"lpush", "rpush", "lpop", "rpop", "blpop", "brpop", "lset", "lrem", "ltrim",
		"hset", "hmset", "hsetnx", "hdel", "hincrby", "sadd", "srem", "spop", "xadd", "xack", "xdel", "xtrim", "geoadd",
		"zadd", "zincrby", "zrem", "zpopmin", "zpopmax", "bzpopmin", "bzpopmax", "zremrangebyscore", "zremrangebyrank":
		return true
	}
	return false
}

// isLocalRead reports whether a command of a transaction has no influence on the others. A script
// that only reads has: it shares its limit with the other scripts.
func (c *Command) isLocalRead() bool { return c.Class() == Read && !c.RunsScripts() }

// hasLocalReads reports whether the reads of a logged transaction concern only the node of its
// client. At level 1, what SORT stores depends on the length of the replies before it.
func (s *Store) hasLocalReads(x *Exec) bool {
	return s.level >= Level2 || !slices.ContainsFunc(x.Commands, func(c Command) bool { return c.Spec != nil && c.Spec.Name == "sort" })
}
