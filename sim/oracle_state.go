package sim

import (
	"bytes"
	"slices"
	"strings"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/sim/model"
)

// watchID identifies the result of a WATCH in package fsm.
type watchID struct {
	db      int
	key     string
	version uint64
}

// modelAt returns the model of the state at a snapshot.
func (o *oracle) modelAt(n *node, index uint64) *model.Model {
	if index == 0 {
		return model.New(databases)
	}
	m := o.models[index]
	if m == nil {
		o.w.fail("state machine safety", "%s starts from a snapshot at index %d that no node has written", n.id, index)
		return model.New(databases)
	}
	return m.Clone()
}

// snapshotBegins stores the state that the snapshot must contain.
func (o *oracle) snapshotBegins(n *node, index uint64) {
	if o.models[index] == nil {
		o.models[index] = n.model.Clone()
	}
	o.snapshotMarks(n)
}

// applied compares the work of the applier with the model and with other nodes.
func (o *oracle) applied(n *node, item replica.ApplyItem) {
	store := n.applier.Store()
	switch it := item.(type) {
	case *replica.ApplyEntry:
		o.appliedEntry(n, store, &it.Entry, it.Batch)
	case *replica.ConfirmedReads:
		o.appliedReads(n, store, it.Batches...)
	case replica.LocalRead:
		o.appliedReads(n, store, it.Batch)
	case replica.InstallSnapshot:
		o.w.mark(MarkSnapshotInstalled)
		n.model = o.modelAt(n, it.Meta.Index)
		o.sameState(n, it.Meta.Index, store)
	}
}

func (o *oracle) appliedReads(n *node, store *fsm.Store, batches ...*replica.Batch) {
	for _, b := range batches {
		if o.w.tracing() {
			o.w.tracef("%s reads at index %d:%s -> %.100q", n.id, store.Index(), describeCommands(b.Commands), b.Reply)
		}
		o.replayed(n, b, o.replay(n, readTime, b.Commands, b.Reply), store.Index())
	}
}

func (o *oracle) appliedEntry(n *node, store *fsm.Store, e *raft.Entry, b *replica.Batch) {
	if o.w.tracing() && (e.Index >= uint64(len(o.states)) || o.states[e.Index] == 0) {
		_, commands, _ := fsm.DecodeEntry(e.Data, databases)
		o.w.tracef("%s is the first to apply entry %d of term %d:%s", n.id, e.Index, e.Term, describeCommands(commands))
	}
	switch {
	case e.Type != raft.EntryCommand:
	case isLevel(e):
	case store.Index() != e.Index:
		o.w.mark(MarkCheckpointCompared)
	default:
		timeMs, commands, err := o.decode(e)
		if err != nil {
			o.w.fail("state machine safety", "entry %d cannot be decoded: %v", e.Index, err)
			return
		}
		n.model.AheadMs = store.AheadMs()
		timeMs += store.AheadMs()
		if b != nil {
			o.queues.applied(o.w, e.Index, commands, b.Reply)
			o.replayed(n, b, o.replay(n, store.Now(), b.Commands, b.Reply), e.Index)
		} else {
			real := n.applier.Reply()
			if e.Index == n.alteration.index {
				real = bytes.TrimSuffix(real, []byte(alteredReply))
			}
			o.queues.applied(o.w, e.Index, commands, real)
			if got := o.replay(n, timeMs, commands, real); !bytes.Equal(got, real) {
				o.w.fail("model", "%s entry %d %s: replies %.200q, the model says %.200q", n.id, e.Index, describeCommands(commands), real, got)
			}
		}
		n.model.Learn(func(db int, args ...string) []byte { return o.reader.read(store, db, args...) })
	}
	o.sameState(n, e.Index, store)
}

// decodedEntry is the result of fsm.DecodeEntry for data.
type decodedEntry struct {
	data     []byte
	timeMs   int64
	commands []fsm.Command
}

// decode decodes an entry only once, although each node applies it, and again after each restart.
// The commands are read-only.
func (o *oracle) decode(e *raft.Entry) (timeMs int64, commands []fsm.Command, err error) {
	id := entryID{e.Index, e.Term}
	d, known := o.decoded[id]
	if !known || !bytes.Equal(d.data, e.Data) {
		d.data = bytes.Clone(e.Data)
		if d.timeMs, d.commands, err = fsm.DecodeEntry(d.data, databases); err != nil {
			return 0, nil, err
		}
		o.decoded[id] = d
	}
	return d.timeMs, d.commands, nil
}

func isLevel(e *raft.Entry) bool {
	_, ok := fsm.EntryLevel(e.Data)
	return ok
}

// raised checks that a leader raises the command level only if all members support the new one.
func (o *oracle) raised(n *node, w *raft.Write, term uint64) {
	for i := range w.Entries {
		level, ok := fsm.EntryLevel(w.Entries[i].Data)
		if !ok || w.Entries[i].Term != term {
			continue
		}
		o.w.mark(MarkLevelRaised)
		config := n.machine.Core.ConfigAt(w.Entries[i].Index) // nodes that join later see the level and stop
		for _, m := range config.Members {
			if member := o.w.node(m.ID); member.level < level {
				o.w.fail("command level", "%s raises the level to %d, but the highest level of %s is %d", n.id, level, m.ID, member.level)
			}
		}
	}
}

// sameState checks that the same log gives the same state.
func (o *oracle) sameState(n *node, index uint64, store *fsm.Store) {
	if n.alteration.index > 0 {
		return
	}
	for uint64(len(o.states)) <= index {
		o.states = append(o.states, 0)
	}
	hash := store.Hash() | 1
	if known := o.states[index]; known == 0 {
		o.states[index] = hash
	} else if known != hash {
		o.w.fail("equal states", "%s has another state at index %d", n.id, index)
	}
}

// stamp is the log time of an entry and the real time at which the leader appended it.
type stamp struct {
	term         uint64
	logMs, nowMs int64
}

// stamped checks that log time advances with at least nine tenths of the speed of real time while a
// node leads, even if its clock jumps. So keys expire approximately on time.
func (o *oracle) stamped(n *node, v *view, w *raft.Write, term uint64) {
	for i := range w.Entries {
		e := &w.Entries[i]
		ms, ok := fsm.EntryTime(e.Data)
		if e.Term != term || e.Type != raft.EntryCommand || !ok {
			continue
		}
		last, now := v.stamp, stamp{term, ms, o.w.nowUs / 1000}
		o.rightTime(n, ms)
		setsBack := now.nowMs == last.nowMs && ms < last.logMs-fsm.ClockStepMs // the state adds the difference
		if least := last.logMs + (now.nowMs-last.nowMs)*9/10; last.term == term && now.logMs < least-1 && !setsBack {
			o.w.fail("log time goes on", "%s leads term %d and moves log time by %d ms in %d ms", n.id, term, now.logMs-last.logMs, now.nowMs-last.nowMs)
		}
		v.stamp = now
	}
}

// readTime is used for reads, which have no time of their own: they use the time of the state.
const readTime = -1

// replay runs commands in the node's model and returns the replies.
func (o *oracle) replay(n *node, nowMs int64, commands []fsm.Command, real []byte) []byte {
	groups := slices.Grow(o.groups[:0], len(commands))[:len(commands)]
	o.groups, o.commands = groups, o.commands[:0]
	seen := map[*[]fsm.Watch]int{} // number of watches of these commands, by list
	for i := range commands {
		if w := commands[i].Watched; w != nil {
			seen[w] += len(commands[i].Args) - 1
		}
	}
	collected := make([][]model.Watch, len(commands))
	for i := range commands {
		groups[i] = o.group(&commands[i])
		if commands[i].Watched != nil {
			groups[i].Commands[0].Watched = &collected[i]
		}
	}
	var replies []byte
	if o.w.plan.Queues { // the model does not support waiting clients
		return real
	}
	if nowMs == readTime {
		replies = n.model.Read(groups, real, nil)
	} else {
		replies = n.model.Entry(nowMs, groups, real, nil)
	}
	for i := range commands {
		list := commands[i].Watched
		if list == nil {
			continue
		}
		start := len(*list) - seen[list]
		for j, w := range (*list)[start : start+len(collected[i])] {
			id := watchID{w.DB, string(w.Key), w.Version}
			if _, known := o.watches[id]; !known {
				o.watches[id] = collected[i][j]
				_, o.watchTerms[id] = n.machine.Core.Leader()
			}
		}
		seen[list] -= len(collected[i])
	}
	return replies
}

// group converts a command for the model. The result is valid until the next replay.
func (o *oracle) group(c *fsm.Command) model.Group {
	first := len(o.commands)
	if c.Exec == nil {
		o.commands = append(o.commands, modelCommand(c))
		return model.Group{Proto: c.Proto, Commands: o.commands[first:]}
	}
	for i := range c.Exec.Commands {
		o.commands = append(o.commands, modelCommand(&c.Exec.Commands[i]))
	}
	g := model.Group{Proto: c.Proto, Multi: true, Commands: o.commands[first:]}
	for _, w := range c.Exec.Watches {
		seen, ok := o.watches[watchID{w.DB, string(w.Key), w.Version}]
		if !ok {
			o.w.fail("model", "EXEC with a watch on %q for which there was no WATCH", w.Key)
		}
		g.Watches = append(g.Watches, seen)
	}
	return g
}

func modelCommand(c *fsm.Command) model.Command {
	return model.Command{DB: c.DB, Args: c.Args, Literal: c.Literal, Writes: c.Class() == fsm.Write}
}

// storeReader runs the many reads of the oracles, and reuses their memory.
type storeReader struct {
	batch       [1]fsm.Command
	text, reply []byte
}

// read runs a read command. The reply is valid until the next one.
func (r *storeReader) read(s *fsm.Store, db int, args ...string) []byte {
	c := &r.batch[0]
	last := c.Spec
	*c, r.text = fsm.Command{DB: db, Proto: 2, Args: c.Args[:0]}, r.text[:0]
	for _, arg := range args {
		r.text = append(r.text, arg...)
		c.Args = append(c.Args, r.text[len(r.text)-len(arg):])
	}
	if c.Spec = last; last == nil || !strings.EqualFold(last.Name, args[0]) {
		c.Spec, _ = fsm.Resolve(c.Args)
	}
	r.reply = s.ReadBatch(r.batch[:], 1, r.reply[:0])
	return r.reply
}

// replayed compares the replies to a client's batch with those of the model.
func (o *oracle) replayed(n *node, b *replica.Batch, want []byte, index uint64) {
	if !bytes.Equal(b.Reply, want) {
		o.w.fail("model", "%s at index %d %s: replies %.200q, the model says %.200q", n.id, index, describeCommands(b.Commands), b.Reply, want)
	}
	if c := o.calls[b]; c != nil {
		c.point = index
	}
}
