package server

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"net"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/replica/batch"
	"redoubt/resp"
	"redoubt/server/config"
)

// The server itself executes some commands, because other commands need them.

// commandOf returns a command, which must exist. No user is checked, because the client had the
// right to the command that needs this one.
func commandOf(db int, name string, args ...[]byte) fsm.Command {
	args = append([][]byte{[]byte(name)}, args...)
	spec, _ := registry.Commands.Resolve(args)
	return fsm.Command{User: acl.Node, DB: db, Proto: 2, Spec: spec, Args: args}
}

// execute executes commands as one batch and returns their replies.
func (s *Server) execute(commands ...fsm.Command) (replies []byte) {
	b := batch.New()
	b.Commands = commands
	return s.repliesTo(b)
}

// read is execute for the reads of a client. A busy node drops them after ctx has ended, so that a client that has
// left frees its memory. Replies above maxBytes are incomplete; 0 = the default limit.
func (s *Server) read(ctx context.Context, maxBytes int, commands ...fsm.Command) (replies []byte) {
	b := batch.New()
	b.Commands, b.MaxReplyBytes = commands, maxBytes
	b.IsAbandoned = func() bool { return ctx.Err() != nil }
	return s.repliesTo(b)
}

var errStopped = resp.ErrorReply(resp.Uncertain("the node has stopped"))

// repliesTo executes a batch. If the node has stopped, the only reply is errStopped.
func (s *Server) repliesTo(b *batch.Batch) []byte {
	if s.executeParts(b) != nil {
		return resp.AppendError(nil, string(errStopped))
	}
	return b.Reply
}

// executeParts executes all parts of a batch, unless their replies pass b.MaxReplyBytes.
func (s *Server) executeParts(b *batch.Batch) error {
	maxBytes := cmp.Or(b.MaxReplyBytes, fsm.MaxReplyBytes)
	for {
		if err := s.node.Execute(b); err != nil {
			return err
		}
		if len(b.Reply) > maxBytes && !b.IsNextSettled() || !b.Next() {
			return nil
		}
	}
}

// view calls look with one state of the data, and returns the index of its newest entry. The error
// is a resp.ErrorReply. isAbandoned is that of batch.Batch.
func (s *Server) view(
	reads batch.Consistency, isAbandoned func() bool, look func(b *batch.Batch, state *fsm.Store),
) (index uint64, err error) {
	b := batch.New()
	b.Commands, b.Reads = []fsm.Command{commandOf(0, "DBSIZE")}, reads
	b.IsAbandoned = isAbandoned
	b.View = func(state *fsm.Store) { look(b, state) }
	if err := errorOf(s.repliesTo(b)); err != nil {
		return 0, err
	}
	return b.Index, nil
}

// errorText returns the text of the first reply if that is an error, and "" otherwise.
func errorText(replies []byte) string {
	if len(replies) == 0 || replies[0] != '-' {
		return ""
	}
	first, _, _ := resp.CutReply(replies)
	return string(first[1 : len(first)-2])
}

// errorOf is errorText as a resp.ErrorReply, or nil.
func errorOf(replies []byte) error {
	if text := errorText(replies); text != "" {
		return resp.ErrorReply(text)
	}
	return nil
}

// Execute executes a batch for a client that does not use RESP, such as the REST interface of
// package web. The same rules apply: maxmemory, CLIENT PAUSE, the statistics, and Shutdown waits
// for a batch that has begun.
//
// After ErrClosed and after an error of ctx, nothing was executed. After any other error the node
// has stopped: reads were not executed, writes may have been.
func (s *Server) Execute(ctx context.Context, b *batch.Batch) error {
	if !s.enter() {
		return ErrClosed
	}
	defer s.work.Done()
	commands, flags, level := s.commandsOf(b)
	var writers int64
	if flags&command.FlagWrite != 0 {
		writers = 1
	}
	if err := s.waitForPause(ctx, writers); err != nil {
		return err
	}
	defer s.writers.Add(-writers)
	began := time.Now()
	refused := ""
	switch {
	case s.isStarting():
		refused = resp.ErrLoading
	case s.isBelowLevel(level):
		refused = resp.ErrLevel
	case flags&command.FlagDenyOOM != 0 && s.isSurelyFull():
		refused = s.node.Fullness().Refusal()
	}
	if refused != "" {
		for range b.Commands {
			b.Reply = resp.AppendError(b.Reply, refused)
		}
	} else if err := s.executeParts(b); err != nil {
		return err
	}
	s.account(b, commands, time.Since(began))
	return nil
}

// enter makes Shutdown wait for s.work.Done. It returns false if Shutdown has begun.
func (s *Server) enter() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosing() {
		return false
	}
	s.work.Add(1)
	return true
}

// commandsOf returns the commands of a batch, all their flags and their highest level, also of those in transactions.
func (s *Server) commandsOf(b *batch.Batch) (rows []*servedCommand, flags command.Flags, level uint64) {
	for i := range b.Commands {
		c := &b.Commands[i]
		if c.Exec == nil {
			rows = append(rows, s.commands.of(c.Spec))
			flags, level = flags|c.Spec.Flags, max(level, c.Spec.Level)
			continue
		}
		rows = append(rows, s.commands.of(registry.Commands.Lookup([]byte("exec"))))
		for _, q := range c.Exec.Commands {
			level = max(level, q.Spec.Level)
			if q.Spec.Name != "redoubt|once" || len(q.Args) > 3 {
				// An id alone must not stop a DEL when the memory is full.
				flags |= q.Spec.Flags
			}
		}
	}
	return rows, flags, level
}

// waitForPause waits while CLIENT PAUSE stops a batch. writers is 1 for a batch with writes, and 0
// otherwise. Unless there is an error, it was added to s.writers.
func (s *Server) waitForPause(ctx context.Context, writers int64) error {
	for {
		s.writers.Add(writers)
		p := s.pause.Load()
		if p == nil || !p.all && writers == 0 {
			return nil
		}
		left := time.Until(p.until)
		if left <= 0 {
			return nil
		}
		s.writers.Add(-writers)
		select {
		case <-time.After(left):
		case <-p.over:
		case <-ctx.Done():
			return ctx.Err()
		case <-s.closing:
			return ErrClosed
		}
	}
}

// Authenticate checks a password of a client that does not use RESP. It returns the ID of the user,
// for fsm.Command.User, or ErrWrongSecret or ErrLoginThrottled. It waits if the address has sent many
// wrong passwords. ctx must end when the client leaves.
func (s *Server) Authenticate(ctx context.Context, name, pass string, from net.Addr) (user uint64, err error) {
	err = s.checkPassword(from, []byte(name), []byte(pass), func() bool {
		u := s.login([]byte(name), []byte(pass))
		if u != nil {
			user = u.ID
		}
		return u != nil
	}, func(wait func(context.Context)) { wait(ctx) })
	return user, err
}

// CheckToken is like Authenticate, for a secret that belongs to no user.
func (s *Server) CheckToken(ctx context.Context, given, token string, from net.Addr) error {
	have, want := sha256.Sum256([]byte(given)), sha256.Sum256([]byte(token))
	right := subtle.ConstantTimeCompare(have[:], want[:]) == 1
	confirm := func() bool { return right }
	await := func(wait func(context.Context)) { wait(ctx) }
	return s.throttleLogin(from, secret{isToken: true, text: given}, right, confirm, await)
}

// Settings returns the current settings.
func (s *Server) Settings() config.Settings { return s.settings.Current() }

// RedisVersion returns the present value of the setting redis-version.
func (s *Server) RedisVersion() string { return string(s.settings.load().RedisVersion) }
