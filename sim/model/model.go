package model

import (
	"cmp"
	"slices"
)

// Command is one command of a client.
type Command struct {
	DB   int
	Args [][]byte
	// Literal, if not nil, is a reply that was created elsewhere. It is copied to the output,
	// and Args is ignored.
	Literal []byte
	// Watched receives the watches of a WATCH. It may be nil.
	Watched *[]Watch
	// Writes reports whether the command may change keys.
	Writes bool
}

// Group is a unit that a client sends: one command or, with Multi, a transaction.
type Group struct {
	Proto    int // RESP version of the replies, 2 or 3
	Multi    bool
	Watches  []Watch   // of a transaction
	Commands []Command // exactly one if Multi is false
}

// Model is the keyspace. It is not safe for concurrent use.
type Model struct {
	// Verdicts counts the transactions with watches by Verdict. Spurious counts those that
	// might abort and did.
	Verdicts [4]int
	Spurious int
	// AheadMs is how far log time is ahead of the dates in commands and replies.
	AheadMs int64

	now       int64 // log time in ms
	databases []database
	changes   uint64 // number of changes and removals of keys
	soonest   int64  // no key has an earlier deadline

	// unsure contains names that may be keys with unknown values, in any database. After an
	// entry, Learn reads them. unclear maps every name to the number of its last such change.
	unsure  map[string]bool
	unclear map[string]uint64

	answered map[string]string // replies to requests that are executed once
}

type database struct {
	keys map[string]*value
	// touched maps every key that was ever written to the number of its last change.
	touched map[string]uint64
	// hidden is the number of expired keys that are not in keys. DBSIZE counts them until the
	// next entry removes them. See Learn.
	hidden int64
}

// value is the value of a key. The Go type of data determines the Redis type. A value is never
// changed, only replaced.
type value struct {
	data     any   // string, or other
	deadline int64 // in ms of log time; 0: none
}

const never = 1<<63 - 1

// New returns an empty keyspace with the given number of databases.
func New(databases int) *Model {
	m := &Model{databases: make([]database, databases), soonest: never, unsure: map[string]bool{}, unclear: map[string]uint64{}, answered: map[string]string{}}
	for i := range m.databases {
		m.databases[i] = database{keys: map[string]*value{}, touched: map[string]uint64{}}
	}
	return m
}

// Now returns log time in ms.
func (m *Model) Now() int64 { return m.now }

// logTime converts a date.
func (m *Model) logTime(dateMs int64) int64 {
	if dateMs <= 0 {
		return 0
	}
	return min(dateMs, never-m.AheadMs) + m.AheadMs
}

// Entry applies one committed log entry and appends the replies to dst. batch contains the
// commands of the entry in order: its writes and, if known, the reads and literals between
// them. real are redoubt's replies to batch. They are used for transactions that may abort and
// for replies that the model does not know.
func (m *Model) Entry(nowMs int64, batch []Group, real, dst []byte) []byte {
	m.now = max(m.now, nowMs)
	for db := range m.databases {
		m.databases[db].hidden = 0
	}
	m.removeExpired()
	return m.run(batch, real, dst)
}

// Read executes a batch without writes on the present state. See Entry.
func (m *Model) Read(batch []Group, real, dst []byte) []byte { return m.run(batch, real, dst) }

func (m *Model) run(batch []Group, real, dst []byte) []byte {
	start := len(dst)
	rest := func() []byte { return real[min(len(dst)-start, len(real)):] }
	for i := range batch {
		g := &batch[i]
		if !g.Multi {
			dst = m.execute(&g.Commands[0], g.Proto, rest(), dst)
			continue
		}
		if len(g.Commands) > 0 && g.Commands[0].isOnce() && len(g.Commands[0].Args) == 3 {
			dst = m.onceAll(g, rest(), dst)
			continue
		}
		if m.aborts(g.Watches, rest()) {
			dst = appendNull(dst, g.Proto, '*')
			continue
		}
		dst = appendHead(dst, '*', int64(len(g.Commands)))
		for j := range g.Commands {
			dst = m.execute(&g.Commands[j], g.Proto, rest(), dst)
		}
	}
	return dst
}

func (m *Model) execute(c *Command, proto int, real, dst []byte) []byte {
	if c.Literal != nil {
		return append(dst, c.Literal...)
	}
	if c.isOnce() && len(c.Args) > 3 {
		return m.once(c, proto, real, dst)
	}
	k := call{Model: m, db: c.DB, proto: proto, args: c.Args, watched: c.Watched, out: dst}
	if command := commands[k.name()]; command != nil {
		if replies, sure := k.run(command); sure {
			return replies
		}
	}
	return m.assumeReply(c, real, dst)
}

// maxRemovedPerEntry is a rule of redoubt: see fsm/doc.go, rule 3.
const maxRemovedPerEntry = 256

func (m *Model) removeExpired() {
	if m.now <= m.soonest {
		return
	}
	type due struct {
		deadline int64
		db       int
		key      string
	}
	var all []due
	m.soonest = never
	for db := range m.databases {
		for key, v := range m.databases[db].keys { // in any order, sorted below
			if m.expired(v) {
				all = append(all, due{v.deadline, db, key})
				continue
			}
			if hash, _ := v.data.(other); hash.fieldsMs != 0 && m.now > hash.fieldsMs {
				m.changes++
				m.unsure[key], m.unclear[key] = true, m.changes
				continue
			}
			m.noteDeadlines(v)
		}
	}
	slices.SortFunc(all, func(a, b due) int {
		return cmp.Or(cmp.Compare(a.deadline, b.deadline), cmp.Compare(a.db, b.db), cmp.Compare(a.key, b.key))
	})
	for i, d := range all {
		if i == maxRemovedPerEntry {
			m.soonest = d.deadline
			break
		}
		m.remove(d.db, d.key)
	}
}

// noteDeadlines makes removeExpired check a value in time.
func (m *Model) noteDeadlines(v *value) {
	hash, _ := v.data.(other)
	for _, ms := range [...]int64{v.deadline, hash.fieldsMs} {
		if ms != 0 {
			m.soonest = min(m.soonest, ms)
		}
	}
}

func (m *Model) expired(v *value) bool { return v.deadline != 0 && m.now > v.deadline }

// live returns the value of a key, or nil if it is missing or expired.
func (m *Model) live(db int, key string) *value {
	if m.unsure[key] {
		panic(unsure{})
	}
	if v := m.databases[db].keys[key]; v != nil && !m.expired(v) {
		return v
	}
	return nil
}

// forWrite is live for commands that write. It removes an expired key.
func (m *Model) forWrite(db int, key string) *value {
	if m.unsure[key] {
		panic(unsure{})
	}
	v := m.databases[db].keys[key]
	if v != nil && m.expired(v) {
		m.remove(db, key)
		return nil
	}
	return v
}

// put sets a key to a new value.
func (m *Model) put(db int, key string, data any, deadline int64) {
	v := &value{data, deadline}
	m.databases[db].keys[key] = v
	m.noteDeadlines(v)
	m.touch(db, key)
}

// delete removes an existing key.
func (m *Model) delete(db int, key string) {
	m.touch(db, key)
	m.remove(db, key)
}

// remove removes a key. For a WATCH, this alone is not a change.
func (m *Model) remove(db int, key string) {
	delete(m.databases[db].keys, key)
}

// touch records that a key has changed.
func (m *Model) touch(db int, key string) {
	m.changes++
	m.databases[db].touched[key] = m.changes
}

// Key is a key in the result of Dump.
type Key struct {
	DB         int
	Key        string
	Type       string // as in the reply of TYPE
	Value      string // for strings only
	DeadlineMs int64  // in ms of log time; 0: none
}

// Dump returns all keys that are not expired, sorted by database and key.
func (m *Model) Dump() []Key {
	var all []Key
	for db := range m.databases {
		for key, v := range m.databases[db].keys { // in any order, sorted below
			if !m.expired(v) {
				text, _ := v.data.(string)
				all = append(all, Key{db, key, typeName(v), text, v.deadline})
			}
		}
	}
	slices.SortFunc(all, func(a, b Key) int {
		return cmp.Or(cmp.Compare(a.DB, b.DB), cmp.Compare(a.Key, b.Key))
	})
	return all
}
