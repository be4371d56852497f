package fsm

import (
	"bytes"
	"slices"
	"testing"

	"redoubt/fsm/command"
	"redoubt/resp"
)

// session simulates a connection and the log for two stores. One store is on the node that
// makes the entries. The other one only applies them.
type session struct {
	origin, replica *Store
	proto           int
	user            uint64
	db              int
	now             func() int64 // ms, the leader's clock
	index           uint64
	seed            uint64

	watches  []Watch
	queue    *Exec // between MULTI and EXEC
	queuedDB int   // the database that is selected after EXEC
	refused  bool  // one of the queued commands was refused

	heard [2]*heard // what both listeners have received, see listen

	// There was an EXEC after WATCH of a missing key. If another client created and removed the
	// key in between, Redis aborts the transaction, and redoubt executes it.
	watchedMissing bool
}

func newSession(proto int, now func() int64) *session {
	return &session{origin: newest(Config{}), replica: newest(Config{}), proto: proto, now: now, seed: 1}
}

// run executes commands as one pipeline and returns their raw replies.
func (s *session) run(t *testing.T, pipeline [][][]byte) (replies [][]byte) {
	t.Helper()
	var batch []Command
	for _, args := range pipeline {
		c := s.command(args)
		batch = append(batch, c)
		if c.Watched == nil && c.Exec == nil && c.Waiting == nil {
			continue
		}
		replies = append(replies, s.apply(t, batch)...) // the next command depends on its reply
		batch = nil
		if c.Exec != nil && !bytes.Equal(replies[len(replies)-1], resp.AppendNullArray(nil, s.proto)) {
			s.db = s.queuedDB
		}
	}
	if len(batch) > 0 {
		replies = append(replies, s.apply(t, batch)...)
	}
	return replies
}

// apply puts a batch through the log, even if it only advances the clock.
func (s *session) apply(t *testing.T, batch []Command) [][]byte {
	t.Helper()
	s.index++
	s.seed = s.seed*6364136223846793005 + 1
	entry := AppendEntry(nil, batch)
	Stamp(entry, s.now(), s.seed)
	var replies []byte
	if slices.ContainsFunc(batch, func(c Command) bool { return c.Class() == command.Write }) {
		replies = s.origin.ApplyBatch(s.index, entry, batch, nil)
	} else {
		s.origin.ApplyBatch(s.index, entry, nil, nil)
		replies = s.origin.ReadBatch(batch, s.seed, nil)
	}
	s.replicate(entry)
	if s.origin.Hash() != s.replica.Hash() {
		t.Fatalf("the replica differs after entry %d", s.index)
	}
	if last := len(batch) - 1; last >= 0 && batch[last].Waiting != nil && s.origin.Wait() != nil {
		replies = resp.AppendNullArray(replies, s.proto) // it times out immediately
		if wait := s.origin.Wait(); wait.Since != 0 {
			stop := batch[last]
			stop.Waiting = &Waiting{Since: wait.Since, Stop: true}
			s.index++
			entry := AppendEntry(nil, []Command{stop})
			Stamp(entry, s.now(), s.seed)
			s.origin.Apply(s.index, entry, nil)
			s.replicate(entry)
		}
	}
	return splitReplies(t, replies, len(batch))
}

func (s *session) replicate(entry []byte) {
	s.replica.Apply(s.index, entry, nil)
}

func (s *session) literal(reply []byte) Command { return Command{Literal: reply} }

// command processes a command as a connection does before the execution.
func (s *session) command(args [][]byte) Command {
	spec, errText := command.Resolve(args)
	if errText != "" {
		s.refused = s.queue != nil
		return s.literal(resp.AppendError(nil, errText))
	}
	if spec.Class == command.Session {
		return s.sessionCommand(spec, args)
	}
	db := s.db
	if s.queue != nil {
		db = s.queuedDB
	}
	c := Command{User: s.user, DB: db, Proto: s.proto, Spec: spec, Args: args}
	switch {
	case spec.Name == "watch" && s.queue != nil:
		return s.literal(resp.AppendError(nil, resp.ErrWatchInsideMulti))
	case spec.Name == "watch":
		c.Watched = &s.watches
	case s.queue != nil:
		s.queue.Commands = append(s.queue.Commands, c)
		return s.literal([]byte("+QUEUED\r\n"))
	case blocks(args):
		c.Waiting = &Waiting{}
	}
	return c
}

func (s *session) sessionCommand(spec *command.Spec, args [][]byte) Command {
	reply := resp.AppendOK(nil)
	switch name := spec.Name; {
	case name == "multi" && s.queue != nil:
		reply = resp.AppendError(nil, resp.ErrMultiNested)
	case name == "multi":
		s.queue, s.refused, s.queuedDB = &Exec{}, false, s.db
	case name == "exec":
		return s.exec()
	case name == "discard" && s.queue == nil:
		reply = resp.AppendError(nil, resp.ErrDiscardWithoutMulti)
	case name == "discard":
		s.queue, s.watches = nil, nil
	default:
		reply = s.plainSessionCommand(spec, args)
		if s.queue != nil {
			s.queue.Commands = append(s.queue.Commands, s.literal(reply))
			return s.literal([]byte("+QUEUED\r\n"))
		}
	}
	return s.literal(reply)
}

func (s *session) plainSessionCommand(spec *command.Spec, args [][]byte) []byte {
	switch name := spec.Name; {
	case name == "unwatch":
		if s.queue == nil {
			s.watches = nil
		}
	case name == "select":
		db, ok := resp.ParseInt(args[1])
		switch {
		case !ok:
			return resp.AppendError(nil, resp.ErrNotInteger)
		case db < 0 || db >= DefaultDatabases:
			return resp.AppendError(nil, resp.ErrDBIndex)
		}
		if s.queue != nil {
			s.queuedDB = int(db)
		} else {
			s.db = int(db)
		}
	case bytes.HasPrefix([]byte(name), []byte("command")):
		return AppendCommandReply(nil, s.proto, args)
	}
	return resp.AppendOK(nil)
}

func (s *session) exec() Command {
	queue := s.queue
	if queue == nil {
		return s.literal(resp.AppendError(nil, resp.ErrExecWithoutMulti))
	}
	queue.Watches = s.watches
	s.watchedMissing = s.watchedMissing || slices.ContainsFunc(s.watches, func(w Watch) bool { return w.Version == 0 })
	s.queue, s.watches = nil, nil
	if s.refused {
		return s.literal(resp.AppendError(nil, resp.ErrExecAbort))
	}
	return Command{DB: s.db, Proto: s.proto, Exec: queue}
}
