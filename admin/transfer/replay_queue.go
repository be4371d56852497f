package transfer

import (
	"bytes"
	"fmt"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/rdb"
	"redoubt/fsm/registry"
	"redoubt/fsm/search"
	"redoubt/resp"
)

// An entry costs about as much as a short command, and the store looks up the keys of an entry side by side. So the
// short commands of a file wait in a queue, and share entries. Any error of such a command ends the replay.

const (
	maxQueuedCommands = 64
	// maxQueuedBytes limits the queue, and a command in it. No limit of the memory counts them.
	maxQueuedBytes = 64 << 10
)

// commandQueue uses its memory again after each flush.
type commandQueue struct {
	commands []fsm.Command
	notes    []commandNote // one for each command
	args     [][]byte
	bytes    []byte
}

// commandNote is what a file says about a command, besides its arguments.
type commandNote struct {
	offset                 int64 // in an AOF; -1: the command restores a key of an RDB file
	idleSeconds, frequency int64 // of that key, as in rdb.Entry
}

// appendQueued copies an argument into the memory of the queue.
func appendQueued[T string | []byte](q *commandQueue, arg T) {
	from := len(q.bytes)
	q.bytes = append(q.bytes, arg...)
	q.args = append(q.args, q.bytes[from:len(q.bytes):len(q.bytes)])
}

// queueRestore queues a key of an RDB file. Its value must not be long.
func (r *replay) queueRestore(e *rdb.Entry) error {
	q, first := &r.queue, len(r.queue.args)
	appendQueued(q, "RESTORE")
	appendQueued(q, e.Key)
	appendQueued(q, decimal(e.ExpireAt))
	appendQueued(q, e.Payload)
	appendQueued(q, "ABSTTL")
	args := q.args[first:]
	return r.enqueue(e.DB, registry.Commands.LookupArgs(args), args, commandNote{-1, e.IdleSeconds, e.Frequency})
}

// queueOrExecute takes a command at an offset of an AOF.
func (r *replay) queueOrExecute(c dbCommand, offset int64) error {
	if q := &r.queue; c.bytes() <= maxQueuedBytes && c.db < r.databases {
		first := len(q.args)
		for _, arg := range c.args {
			appendQueued(q, arg)
		}
		args := q.args[first:]
		if spec, _ := registry.Commands.Resolve(args); spec != nil && isPlainWrite(spec) {
			return r.enqueue(c.db, spec, args, commandNote{offset: offset})
		}
	}
	if err := r.flush(); err != nil {
		return err
	}
	return atOffset(offset, r.executeOfFile(c))
}

// isPlainWrite reports whether executeOfFile has no rule of its own for a command or its errors.
func isPlainWrite(spec *command.Spec) bool {
	switch {
	case spec.Group == "scripting", spec.Group == search.Group, spec.Group == "server":
		return false
	case spec.Name == "xsetid", spec.Name == "pfdebug":
		return false
	}
	return writesOnlyData(spec) && !changesNoData(spec)
}

func (r *replay) enqueue(db int, spec *command.Spec, args [][]byte, note commandNote) error {
	q := &r.queue
	q.commands = append(q.commands, fsm.Command{User: acl.Node, DB: db, Proto: 2, Spec: spec, Args: args})
	q.notes = append(q.notes, note)
	if len(q.commands) < maxQueuedCommands && len(q.bytes) < maxQueuedBytes {
		return nil
	}
	return r.flush()
}

// flush executes the queued commands. The store postpones the rest of an entry that has done much, so the memory is
// checked as often as it would be with an entry for each command.
func (r *replay) flush() error {
	q := &r.queue
	for next := 0; next < len(q.commands); {
		r.limitCommands()
		end := len(q.commands) - r.applyEntry(q.commands[next:]...)
		for replies := r.reply; next < end; next++ {
			var reply []byte
			reply, replies, _ = resp.CutReply(replies)
			if err := r.finishQueued(&q.commands[next], q.notes[next], reply); err != nil {
				return err
			}
		}
		if err := r.makeRoom(); err != nil {
			return atOffset(q.notes[end-1].offset, err)
		}
	}
	*q = commandQueue{q.commands[:0], q.notes[:0], q.args[:0], q.bytes[:0]}
	return nil
}

func (r *replay) finishQueued(c *fsm.Command, note commandNote, reply []byte) error {
	if text, isError := bytes.CutPrefix(reply, []byte("-")); isError {
		named := in(c.DB)
		for _, arg := range c.Args {
			named.args = append(named.args, string(arg))
		}
		return atOffset(note.offset, refusal(named, resp.ErrorReply(bytes.TrimSpace(text))))
	}
	if note.offset < 0 {
		r.importAccess(c.DB, c.Args[1], note.idleSeconds, note.frequency)
	}
	return nil
}

// atOffset adds the offset of a commandNote to an error, which may be nil.
func atOffset(offset int64, err error) error {
	if err == nil || offset < 0 {
		return err
	}
	return fmt.Errorf("byte %d: %w", offset, err)
}
