package raft

import (
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unsafe"
)

// cloneCore returns an independent copy of a core. Data that the core never changes in place is
// shared: bytes of entries, entries (an append to the clipped slice allocates), decoded
// configurations and metadata of snapshots. Rand is shared too and must be constant.
func cloneCore(c *Core) *Core {
	d := *c
	d.log.entries = slices.Clip(c.log.entries)
	d.log.writes = slices.Clone(c.log.writes)
	d.log.runs = slices.Clone(c.log.runs)
	d.own.entries = slices.Clone(c.own.entries)
	d.fetches = slices.Clone(c.fetches)
	d.configs = slices.Clone(c.configs)
	d.votes = maps.Clone(c.votes)
	d.heard = maps.Clone(c.heard)
	d.forwarded = slices.Clone(c.forwarded)
	d.sends = slices.Clone(c.sends)
	d.reads = slices.Clone(c.reads)
	d.failed = slices.Clone(c.failed)
	if c.ack != nil {
		ack := *c.ack
		d.ack = &ack
	}
	if c.lead != nil {
		lead := *c.lead
		lead.progress = make(map[NodeID]*progress, len(c.lead.progress))
		for id, p := range c.lead.progress {
			q := *p
			q.window = slices.Clone(p.window)
			q.fetchBuffer.entries = slices.Clone(p.fetchBuffer.entries)
			lead.progress[id] = &q
		}
		lead.reads.open = slices.Clone(c.lead.reads.open)
		lead.reads.asked = slices.Clone(c.lead.reads.asked)
		lead.reads.waiting = slices.Clone(c.lead.reads.waiting)
		lead.snapshotTo = slices.Clone(c.lead.snapshotTo)
		d.lead = &lead
	}
	return &d
}

// fingerprint collects the canonical bytes of a state.
type fingerprint []byte

func (f *fingerprint) number(v uint64) { *f = binary.AppendUvarint(*f, v) }

func (f *fingerprint) flag(b bool) { f.number(uint64(count(b))) }

func (f *fingerprint) text(s string) { *f = appendString(*f, s) }

func (f *fingerprint) entries(entries []Entry) {
	f.number(uint64(len(entries)))
	for i := range entries {
		e := &entries[i]
		f.number(e.Index)
		f.number(e.Term)
		f.number(uint64(e.Type))
		f.text(string(e.Data))
	}
}

func (f *fingerprint) hardState(h HardState) {
	f.number(h.Term)
	f.text(string(h.Vote))
	f.number(h.Commit)
}

func (f *fingerprint) snapshot(s *SnapshotMeta) {
	f.flag(s != nil)
	if s != nil {
		f.number(s.Index)
		f.number(s.Term)
		*f = s.Config.Append(*f)
	}
}

func (f *fingerprint) message(m *Message) {
	f.number(uint64(m.Type))
	f.text(string(m.From))
	f.text(string(m.To))
	for _, v := range []uint64{m.Incarnation, m.Term, m.LogIndex, m.LogTerm, m.Commit, m.Round, m.Durable, m.PromiseMicros, m.Nonce, m.Index, m.ID} {
		f.number(v)
	}
	f.flag(m.Reject)
	f.flag(m.Force)
	f.flag(m.LowDisk)
	f.entries(m.Entries)
	f.snapshot(m.Snapshot)
}

// core appends everything that determines the core's future behaviour, and nothing else. Two
// cores with the same fingerprint behave the same from now on. Therefore:
//   - Numbers of writes are relative to the last durable write, because the core only compares
//     them with each other. Durable writes are all equal.
//   - Ticks are stored as ages, limited to the largest age that the core distinguishes.
//   - Sizes and election counters are left out.
func (f *fingerprint) core(c *Core) {
	f.text(string(c.cfg.ID))
	f.number(c.cfg.Incarnation)
	f.number(c.term)
	f.text(string(c.vote))
	f.number(uint64(c.role))
	f.text(string(c.leader))
	f.number(c.seenRound)
	f.number(c.leaderDurable)
	f.flag(c.isFar)
	f.coreLog(c)
	f.number(uint64(len(c.configs)))
	for _, p := range c.configs {
		f.number(p.index)
		*f = p.config.Append(*f)
	}
	f.flag(c.removed)
	f.votes(c.votes)
	f.number(uint64(len(c.heard)))
	for _, id := range slices.Sorted(maps.Keys(c.heard)) {
		f.text(string(id))
		f.number(c.heard[id])
	}
	if c.role != Leader { // a leader does not use its election timer
		f.number(uint64(c.elapsedTicks))
	}
	f.number(uint64(c.timeoutTicks))
	f.number(uint64(c.extraTicks))
	f.number(uint64(c.graceTicks))
	f.number(c.nowMicros)
	f.number(c.promiseEndMicros)
	f.number(c.nonce)
	f.flag(c.lowDisk)
	f.flag(c.lacksState)
	f.number(uint64(len(c.forwarded)))
	for _, a := range c.forwarded {
		f.number(a.id)
		f.number(a.index)
		f.number(min(c.ticks-a.tick, uint64(c.cfg.ElectionTicks)))
	}
	f.number(c.seq - c.persistedSeq)
	f.number(sinceDurable(c, c.hardSeq))
	f.hardState(c.writtenHard)
	f.snapshot(c.snapshot)
	f.coreOutput(c)
	f.flag(c.lead != nil)
	if c.lead != nil {
		f.leadership(c)
	}
}

func sinceDurable(c *Core, seq uint64) uint64 { return max(seq, c.persistedSeq) - c.persistedSeq }

func (f *fingerprint) coreLog(c *Core) {
	l := &c.log
	for _, v := range []uint64{l.evicted, l.commit, l.delivered, l.applied, l.written, l.durable} {
		f.number(v)
	}
	f.entries(l.entries)
	for _, r := range l.runs {
		f.number(r.first)
		f.number(r.term)
	}
	f.fetchBuffer(&c.own)
	f.number(uint64(len(l.writes)))
	for _, w := range l.writes {
		f.number(w.seq - c.persistedSeq)
		f.number(w.last)
		f.number(min(c.ticks-w.tick, uint64(c.cfg.DiskStallTicks+1)))
	}
}

func (f *fingerprint) fetchBuffer(d *fetchBuffer) {
	f.flag(d.asked)
	f.entries(d.entries)
}

func (f *fingerprint) votes(votes map[NodeID]bool) {
	f.number(uint64(len(votes)))
	for _, id := range slices.Sorted(maps.Keys(votes)) {
		f.text(string(id))
		f.flag(votes[id])
	}
}

// coreOutput appends what the next Flush returns.
func (f *fingerprint) coreOutput(c *Core) {
	f.flag(c.ack != nil)
	if c.ack != nil {
		f.text(string(c.ack.to))
		f.number(c.ack.index)
	}
	f.number(uint64(len(c.sends)))
	for i := range c.sends {
		f.number(sinceDurable(c, c.sends[i].After))
		f.message(&c.sends[i].Msg)
	}
	f.number(uint64(len(c.reads)))
	for _, r := range c.reads {
		f.number(r.ID)
		f.number(r.Index)
	}
	f.number(uint64(len(c.fetches)))
	for _, fetch := range c.fetches {
		f.text(string(fetch.For))
		f.number(fetch.After)
	}
	f.number(uint64(len(c.failed)))
	for _, id := range c.failed {
		f.number(id)
	}
}

func (f *fingerprint) leadership(c *Core) {
	ld := c.lead
	f.number(ld.noOp)
	f.number(ld.announced)
	f.number(uint64(ld.beatTicks))
	f.flag(ld.beatDue)
	f.number(ld.reads.round)
	f.flag(ld.reads.ticked)
	for _, r := range ld.reads.asked {
		f.number(r.round)
	}
	for _, reads := range [][]read{ld.reads.open, ld.reads.asked, ld.reads.waiting} {
		f.number(uint64(len(reads)))
		for _, r := range reads {
			f.number(r.id)
			f.number(r.nonce)
			f.text(string(r.from))
			f.number(r.index)
			f.number(r.announced)
		}
	}
	f.text(string(ld.transferee))
	f.number(uint64(ld.transferTicks))
	f.flag(ld.timeoutSent)
	f.flag(ld.handedOver && c.cfg.PromiseMicros > 0)
	f.flag(ld.transferTried)
	f.number(max(ld.stallTick, c.ticks) - c.ticks)
	f.number(uint64(len(ld.snapshotTo)))
	for _, id := range ld.snapshotTo {
		f.text(string(id))
	}
	f.number(uint64(len(ld.progress)))
	for _, id := range slices.Sorted(maps.Keys(ld.progress)) {
		f.text(string(id))
		f.progress(c, ld.progress[id])
	}
}

func (f *fingerprint) progress(c *Core, p *progress) {
	f.text(p.state)
	for _, v := range []uint64{p.match, p.next, p.beatMatch, p.commitSent, p.notify, p.round, p.roundSent, p.leaseEndMicros} {
		f.number(v)
	}
	for _, v := range []uint64{p.announced, p.announcedSent, p.durable} {
		f.number(v)
	}
	f.flag(p.probing)
	if p.probing {
		f.number(min(c.ticks-p.probeTick, uint64(c.cfg.HeartbeatTicks)))
	}
	f.fetchBuffer(&p.fetchBuffer)
	f.number(uint64(len(p.window)))
	for _, w := range p.window {
		f.number(w.last)
		f.number(uint64(w.bytes))
		f.number(min(c.ticks-w.tick, uint64(c.cfg.ElectionTicks/2)))
	}
	f.number(min(c.ticks-p.beatTick, uint64(c.cfg.HeartbeatTicks)))
	f.flag(p.verify)
	f.flag(p.throttled)
	f.flag(p.down)
	f.flag(p.lowDisk)
	f.flag(p.behind)
	f.flag(p.eager)
	f.number(uint64(p.maxWindowBytes))
	f.number(p.goal)
	if p.goal > 0 {
		f.number(min(c.ticks-p.goalTick, uint64(c.cfg.ElectionTicks)))
	}
	f.number(min(c.ticks-p.heardTick, uint64(c.cfg.ElectionTicks)))
}

// leaves calls f for every value inside v that contains no other value, together with a
// function that sets it. It follows unexported fields, pointers, slices and maps.
func leaves(v reflect.Value, path string, f func(path string, v reflect.Value, set func(reflect.Value))) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			field := v.Field(i)
			leaves(reflect.NewAt(field.Type(), unsafe.Pointer(field.UnsafeAddr())).Elem(), path+"."+v.Type().Field(i).Name, f)
		}
	case reflect.Pointer:
		if v.Type() != reflect.TypeFor[*rand.Rand]() {
			leaves(v.Elem(), path, f)
		}
	case reflect.Slice:
		for i := range v.Len() {
			leaves(v.Index(i), path+"[]", f)
		}
	case reflect.Map:
		for _, key := range v.MapKeys() {
			if elem := v.MapIndex(key); elem.Kind() == reflect.Pointer {
				leaves(elem, path+"[]", f)
			} else {
				f(path+"[]", elem, func(to reflect.Value) { v.SetMapIndex(key, to) })
			}
		}
	default:
		f(path, v, v.Set)
	}
}

// fill puts one element into every slice, map and pointer below v.
func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			field := v.Field(i)
			fill(reflect.NewAt(field.Type(), unsafe.Pointer(field.UnsafeAddr())).Elem())
		}
	case reflect.Pointer:
		if v.Type() != reflect.TypeFor[*rand.Rand]() {
			v.Set(reflect.New(v.Type().Elem()))
			fill(v.Elem())
		}
	case reflect.Slice:
		// Spare capacity: an append by one owner would be visible to the other.
		v.Set(reflect.MakeSlice(v.Type(), 1, 4))
		fill(v.Index(0))
	case reflect.Map:
		elem := reflect.New(v.Type().Elem()).Elem()
		fill(elem)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf(NodeID("7")), elem)
	case reflect.String:
		v.SetString("7")
	case reflect.Bool:
		v.SetBool(true)
	default:
		if v.CanUint() {
			v.SetUint(7)
		} else {
			v.SetInt(7)
		}
	}
}

// another returns a value of v's type that differs from v.
func another(v reflect.Value) reflect.Value {
	next := reflect.New(v.Type()).Elem()
	switch {
	case v.Kind() == reflect.String:
		next.SetString(v.String() + "x")
	case v.Kind() == reflect.Bool:
		next.SetBool(!v.Bool())
	case v.CanUint():
		next.SetUint(v.Uint() + 1)
	default:
		next.SetInt(v.Int() + 1)
	}
	return next
}

// filledCore returns a core with a value in every field. All ages are below their limits, so
// that a change of each is visible in the fingerprint.
func filledCore() *Core {
	c := new(Core)
	fill(reflect.ValueOf(c).Elem())
	c.role = Follower
	c.ticks, c.persistedSeq, c.lead.stallTick = 100, 1, 200
	c.cfg.ElectionTicks, c.cfg.HeartbeatTicks, c.cfg.DiskStallTicks = 1000, 1000, 1000
	c.cfg.PromiseMicros = 1000
	return c
}

func fingerprintOf(c *Core) string {
	var f fingerprint
	f.core(c)
	return string(f)
}

// TestFingerprintDistinguishesAllStates changes each field of a core in turn. It fails if a new
// field is missing in the fingerprint.
func TestFingerprintDistinguishesAllStates(t *testing.T) {
	same := map[string]string{
		".log.cache.bytes":             "a sum over entries",
		".log.cache.heldBytes":         "sizes only",
		".configs[].totalBytes":        "sizes only",
		".log.cache.end":               "sizes only",
		".log.cache.runs[].at":         "sizes only",
		".log.cache.maxBytes":          "the same in every state of a member",
		".log.uncommitted":             "a sum over entries",
		".log.truncatedTerm":           "it changes no later state",
		".lead.progress[].windowBytes": "a sum over window",
		".lead.reads.open[].round":     "they have none yet",
		".lead.reads.waiting[].round":  "it is over",
		".forwarded[].commit":          "it changes no later state",
		".elections.Won":               "only counted",
		".elections.Lost":              "only counted",
		".elections.PreVoteLost":       "only counted",
	}
	c := filledCore()
	before := fingerprintOf(c)
	seen := 0
	leaves(reflect.ValueOf(c).Elem(), "", func(path string, v reflect.Value, set func(reflect.Value)) {
		if strings.HasPrefix(path, ".cfg.") && path != ".cfg.ID" && path != ".cfg.Incarnation" {
			return // constant while a member runs
		}
		old := reflect.ValueOf(v.Interface())
		set(another(v))
		if _, ok := same[path]; ok == (fingerprintOf(c) != before) {
			t.Errorf("%s: in the fingerprint: %v, wanted otherwise", path, !ok)
		}
		set(old)
		seen++
	})
	if fingerprintOf(c) != before || seen < 100 {
		t.Errorf("%d fields were tried", seen)
	}
}

// TestCloneIsEqualAndIndependent: a clone is equal to its original, and changes of the clone do not
// affect the original.
func TestCloneIsEqualAndIndependent(t *testing.T) {
	shared := []string{".Data", ".config.", ".Config.", ".snapshot.", ".Snapshot.", ".log.cache.entries", ".sends[].Msg.Entries"}
	c, untouched := filledCore(), filledCore()
	d := cloneCore(c)
	if !reflect.DeepEqual(c, d) {
		t.Fatalf("the clone of\n%+v is\n%+v", c, d)
	}
	leaves(reflect.ValueOf(d).Elem(), "", func(path string, v reflect.Value, set func(reflect.Value)) {
		if !slices.ContainsFunc(shared, func(s string) bool { return strings.Contains(path, s) }) {
			set(another(v))
		}
	})
	d.log.append(Entry{Index: d.log.last() + 1, Term: 1 << 20})
	d.configs = append(d.configs[:0], placedConfig{index: 9})
	if spare := c.log.entries[:2]; spare[1].Index != 0 {
		t.Error("the clone appends into the original's log")
	}
	if !reflect.DeepEqual(c, untouched) {
		t.Errorf("the original has changed with its clone:\n%+v, was\n%+v", c, untouched)
	}
}
