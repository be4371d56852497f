package fsm

import (
	"slices"
	"strings"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// A blocking command that finds nothing adds a waiter to the replicated state. So clients are
// served in the order of the log, independent of the nodes to which they are connected:
//
//  1. When a later command adds what the client waits for, the client's command runs again,
//     within the same entry. The waiter stores the reply.
//  2. The client's node then sends the command again, with Waiting.Since, and gets the reply.
//  3. If the client or its node no longer exists, the popped items are returned to their key.
//
// Commands such as BLMOVE leave their items in the state, so step 3 returns nothing. Their reply is
// final after step 1, and the node may skip step 2: see Store.FinalReply.

// Waiting allows a blocking command to wait. The command must be the last one of its batch. If
// it waits, it replies nothing, and Store.Wait describes it. Without Waiting, a blocking
// command replies immediately, as in a transaction.
type Waiting struct {
	// Since is the log index at which the client began to wait; 0 means that it begins now.
	// Reads do not wait in the replicated state: for them, any other number means that the
	// client has waited.
	Since uint64
	// Stop ends the waiting. The reply is the stored one. If there is none, nothing is replied.
	Stop bool
}

// MayWait reports whether a command waits if it finds nothing.
func MayWait(s *command.Spec, args [][]byte) bool {
	if s.Class == command.Session || s.Flags&command.FlagBlocking == 0 {
		return false
	}
	isBlock := func(arg []byte) bool { return optionIs(arg, "BLOCK") }
	return !strings.Contains(s.Syntax, "[BLOCK") || slices.ContainsFunc(args, isBlock)
}

// MayHaveRun reports whether a command that is sent again may have an effect even if it is refused now.
// A push may have served it, and nothing undoes these commands.
func (c *Command) MayHaveRun() bool {
	if c.Waiting == nil || c.Waiting.Since == 0 {
		return false
	}
	return c.Spec.ServedForGood
}

// Gone names clients that do not wait any more, because nobody would receive their reply.
type Gone struct {
	Since uint64 // one client, see Waiting
	Boot  uint64 // or all clients of this process, see Origin
}

// Wait describes a waiting client.
type Wait struct {
	Since     uint64         // see Waiting; 0 for a read, which does not wait in the state
	TimeoutMs int64          // from the command; 0 = none
	Entries   []AwaitedEntry // the entries for which a read waits; repeat the read when one of them may exist
	IsTimed   bool           // time alone can serve the client: an entry becomes idle, or a lock expires
}

func (w *waiter) wait(since uint64) *Wait {
	isTimed := w.claim.isOn || w.kind == keyspace.String
	return &Wait{Since: since, TimeoutMs: w.timeoutMs, Entries: w.entries, IsTimed: isTimed}
}

// AwaitedEntry means the next entry of a stream after an id.
type AwaitedEntry struct {
	Key   []byte // in the arguments of the command
	after streamID
}

// MayCome reports whether a change of the key may add the entry. Very many clients may wait for
// one key, and most of its changes add nothing for them.
func (a *AwaitedEntry) MayCome(c *Change) bool {
	switch c.Event {
	case "xadd":
		return c.Command == nil || a.after.less(c.addedEntry())
	case "rename_to", "move_to", "copy_to", "restore": // a whole stream may appear
		return true
	}
	return false
}

// addedEntry returns the id of the entry that XADD has added.
func (c *Change) addedEntry() streamID {
	at := 2
	if string(c.Command[at]) == "MAXLEN" {
		at = 4
	}
	id, _ := parseStreamID(c.Command[at], 0)
	return id
}

// Wait describes the last executed command if it waits; nil: it was answered.
func (s *executor) Wait() *Wait { return s.wait }

// orWait ends a blocking command that has found nothing under its keys. The client then waits
// until one of the keys has a value of this kind. If it cannot wait, orWait calls reply.
func (c *call) orWait(kind keyspace.Kind, keys [][]byte, timeoutMs int64, reply func()) {
	if c.waiter == nil {
		reply()
		return
	}
	w := c.waiter
	w.waits, w.kind, w.keys, w.timeoutMs = true, kind, keys, timeoutMs
}

// setUndo stores the command that undoes a pop. It is needed if the command runs for a
// waiting client.
func (c *call) setUndo(args ...[]byte) {
	if c.isServed() {
		c.waiter.undo = cloneAll(args)
	}
}

// isServed reports whether the command runs again for a client that has waited.
func (c *call) isServed() bool { return c.waiter != nil && c.waiter.since != 0 }

// executeWaiting executes a blocking command that may wait. If the command was sent again, it
// replies the stored result.
func (s *executor) executeWaiting(c *Command, seeds *seeds, logged bool, base int, dst []byte) []byte {
	s.wait = nil
	if since := c.Waiting.Since; since != 0 && logged {
		w := s.waiters.find(since)
		switch {
		case w == nil && c.Waiting.Stop:
			return dst
		case w == nil: // it was removed while its node was not reachable
		case w.isServed():
			s.waiters.remove(w)
			return append(dst, w.reply...)
		case c.Waiting.Stop:
			s.waiters.remove(w)
			return dst
		default:
			s.wait = w.wait(since)
			return dst
		}
	}
	w := &waiter{since: c.Waiting.Since}
	w.command = Command{User: c.User, DB: c.DB, Proto: c.Proto, Spec: c.Spec, Args: c.Args}
	dst = s.run(&w.command, w, seeds, logged, base, dst)
	if !w.waits {
		return dst
	}
	if w.bytes() > maxWaiterBytes {
		return resp.AppendError(dst, resp.ErrWaiterTooLarge)
	}
	if logged && s.waiters.bytes+w.bytes() > maxWaitersBytes {
		return resp.AppendError(dst, resp.ErrWaitersMemory)
	}
	s.wait = w.wait(0)
	if logged {
		w.since, w.boot = s.index, s.entry.origin.Boot
		w.copyArguments()
		s.waiters.add(w)
		s.wait.Since = w.since
	}
	return dst
}

// copyArguments copies the arguments, which are in the memory of the entry. It removes
// duplicate keys.
func (w *waiter) copyArguments() {
	w.command.Args = cloneAll(w.command.Args)
	w.group = slices.Clone(w.group)
	known := make(map[string]struct{}, len(w.keys))
	var keys [][]byte
	for _, key := range w.keys {
		if _, twice := known[string(key)]; !twice {
			known[string(key)] = struct{}{}
			keys = append(keys, slices.Clone(key))
		}
	}
	w.keys = keys
}

func cloneAll(args [][]byte) [][]byte {
	clone := make([][]byte, len(args))
	for i, arg := range args {
		clone[i] = append([]byte{}, arg...)
	}
	return clone
}

// serveWaiters runs the commands of clients that wait for changed keys, in the order in which
// they began to wait. These commands can change other keys, whose waiters are served, too.
func (s *executor) serveWaiters(seeds *seeds) {
	if len(s.waiters.changed) > 1 {
		s.waiters.dropRepeatedChanges()
	}
	for len(s.waiters.changed) > 0 {
		key := s.waiters.changed[0]
		s.waiters.changed = s.waiters.changed[1:]
		for _, kind := range waitedKinds {
			key.kind = kind
			for i := 0; i < len(s.waiters.byKey[key]) && s.mayServe(key); {
				if line := s.waiters.byKey[key][i].waiters; !s.serve(line[0], seeds) && !s.serveClaim(line, seeds) {
					i++ // there is nothing for the others in this line either
				}
			}
		}
	}
}

// mayServe reports whether the clients that wait for a key must be examined. Clients of a
// consumer group also get a reply if their stream is deleted. Clients that wait for a lock wait
// until its key is deleted.
func (s *executor) mayServe(key waitedKey) bool {
	var r keyspace.Record
	name := []byte(key.name)
	return key.kind == keyspace.Stream || key.kind == keyspace.String ||
		s.space.Get(key.db, s.space.Place(name), name, &r) && !r.Expired(s.expiryCutoff()) && r.Kind == key.kind
}

// serve runs the command of a waiter again. It returns false if the client must continue to
// wait.
func (s *executor) serve(w *waiter, seeds *seeds) bool {
	served := *w // a copy, because views may be reading w
	served.waits, served.undo = false, nil
	var reply []byte
	if d := s.denied(&served.command); d.Reason != acl.Allowed { // the permissions have changed
		reply = resp.AppendError(reply, NoPermission(d, served.command.Spec))
	} else {
		var errText string
		reply, errText = s.withinLimits(&s.meters.waiters, &w.command, func() []byte {
			return s.run(&served.command, &served, seeds, true, 0, nil)
		})
		if errText != "" { // the client's node sends the command again, in an entry of its own
			s.cancelWaiters(&Gone{Since: w.since}, seeds)
			return true
		}
	}
	if served.waits {
		s.waiters.setDue(w, served.claim.dueMs)
		return false
	}
	served.reply = reply
	s.waiters.serve(w, &served)
	return true
}

// undoServed returns the items that the command of a waiter has popped.
func (s *executor) undoServed(w *waiter, seeds *seeds) {
	if w.undo != nil && !s.hasLostLock(w) {
		spec, _ := command.Resolve(w.undo)
		undo := Command{DB: w.command.DB, Proto: w.command.Proto, Spec: spec, Args: w.undo}
		s.withoutLimits(func() { s.run(&undo, nil, seeds, true, 0, nil) })
	}
}

// cancelWaiters removes clients that no longer exist.
func (s *executor) cancelWaiters(g *Gone, seeds *seeds) {
	var gone []*waiter
	if w := s.waiters.find(g.Since); w != nil {
		gone = append(gone, w)
	}
	if g.Boot != 0 {
		for _, w := range s.waiters.all {
			if w.boot == g.Boot {
				gone = append(gone, w)
			}
		}
	}
	for _, w := range gone {
		s.waiters.remove(w)
		s.waiters.woken = append(s.waiters.woken, w.since) // if the client still exists, it starts to wait again
	}
	for _, w := range slices.Backward(gone) { // in reverse, so that the elements get their old order
		s.undoServed(w, seeds)
	}
}
