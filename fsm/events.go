package fsm

import (
	"strconv"

	"redoubt/fsm/keyspace"
)

// How changes are reported to the listener. A command names the event when it completes a
// change (edit.done). Each change is also reported as a plain command. This is the command of
// the client, unless the code has called outcome before.

// outcome sets the plain command for the next change. A command must call it if its own
// arguments would not have the same effect elsewhere or later. This is so if the effect depends
// on the time or on random numbers, or if the command changes several keys. plainCommand.add
// defines the valid types of args.
func (c *call) outcome(name string, args ...any) {
	c.countOutcome(plainBytes(name, args))
	c.store.observer.outcome(name, args...)
}

// extendOutcome appends a copy of a word to the plain command of the last outcome.
func (c *call) extendOutcome(word []byte) {
	c.countOutcome(wordBytes(word))
	c.store.observer.extendOutcome(word)
}

// plainCommand builds a command. It reuses its memory.
type plainCommand struct {
	words [][]byte
	text  []byte // memory of the words that had to be formatted
}

// maxIdleWords bounds the memory that a plainCommand keeps.
const maxIdleWords = 1 << 10

// of returns a command. It is valid until the next call of of.
func (p *plainCommand) of(name string, args ...any) [][]byte {
	if cap(p.words) > maxIdleWords {
		p.words, p.text = nil, nil
	}
	p.words, p.text = p.words[:0], p.text[:0]
	p.add(name)
	for _, arg := range args {
		p.add(arg)
	}
	return p.words
}

func (p *plainCommand) add(arg any) {
	start := len(p.text)
	switch arg := arg.(type) {
	case []byte:
		p.words = append(p.words, arg)
		return
	case *keyspace.Record:
		p.words = append(p.words, arg.Bytes())
		return
	case [][]byte:
		p.words = append(p.words, arg...)
		return
	case []streamID:
		for _, id := range arg {
			p.add(id)
		}
		return
	case string:
		p.text = append(p.text, arg...)
	case streamID:
		p.text = append(p.text, arg.String()...)
	case int:
		p.text = strconv.AppendInt(p.text, int64(arg), 10)
	case int64:
		p.text = strconv.AppendInt(p.text, arg, 10)
	default:
		panic("fsm: a word of an unknown type in a command")
	}
	p.words = append(p.words, p.text[start:])
}

// report reports an event for a change that was made.
func (e *edit) report(event string) { e.call.changed(e.db, event, e.Key) }

// changed reports an event. For key see Change.Key.
func (c *call) changed(db int, event string, key []byte) {
	c.countChange(key)
	c.store.observer.changed(db, event, key, !c.isServed())
}
