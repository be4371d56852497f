package fsm

import (
	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
)

// observer is what this node records about the commands: counters, and reports for its listener.
// The executor only calls methods that return nothing. So it cannot find out whether somebody
// listens. The reports wait until the command has ended, because it may be undone.
type observer struct {
	state *state
	counters
	onFailure func(Failure) // see Store.OnFailure
	// readScripts are the scripts of EVAL_RO, which cannot store them in the state.
	readScripts *keyspace.Space

	listener     Listener // nil: none
	hearsChanges bool     // see Listener.HearsChanges
	reports      reports
	marks        []reportsMark // one for each open savepoint
	effect       [][]byte      // Change.Command of the next change, see call.outcome
	plain        plainCommand
	change       Change // the last one that the listener got
}

type counters struct{ hits, misses, commands uint64 }

func (o *observer) hit()  { o.hits++ }
func (o *observer) miss() { o.misses++ }

// begins is called before each command.
func (o *observer) begins(args [][]byte) {
	o.commands++
	o.effect = args
}

// failed is called during a panic.
func (o *observer) failed(spec *command.Spec, cause any) {
	if o.onFailure == nil {
		panic(cause)
	}
	f := Failure{Index: o.state.index, Cause: cause}
	if spec != nil {
		f.Command = spec.Name
	}
	o.onFailure(f)
}

func (o *observer) scriptsFlushed() { o.readScripts.Flush(0) }

func (o *observer) save(depth int)     { o.marks = append(o.marks[:depth], o.reports.mark()) }
func (o *observer) rollBack(depth int) { o.reports.cut(o.marks[depth]) }

// wantsChanges reports whether changes must be described. Without that they cost nothing.
func (o *observer) wantsChanges() bool {
	isHeard := o.hearsChanges || o.listener != nil && o.state.settings[notifyEvents] != 0
	return isHeard && !o.reports.areLost
}

// outcome implements call.outcome.
func (o *observer) outcome(name string, args ...any) {
	if o.wantsChanges() {
		o.effect = o.plain.of(name, args...)
	}
}

// extendOutcome appends a copy of a word to the command of the last outcome.
func (o *observer) extendOutcome(word []byte) {
	if o.wantsChanges() {
		o.plain.add(string(word))
		o.effect = o.plain.words
	}
}

// computeOutcome calls compute, which reads the state and calls outcome, if changes are wanted.
// compute gets an executor of its own. So its work does not count for the command, and its failure
// does not end the command.
func (o *observer) computeOutcome(compute func(c *call)) {
	if !o.wantsChanges() {
		return
	}
	beside := &executor{state: *o.state, maxReplyBytes: MaxReplyBytes, meter: unmetered(), observer: o}
	beside.space = o.state.space.Unmetered()
	defer func() {
		if cause := recover(); cause != nil {
			o.reports.areLost = true
			o.failed(nil, cause)
		}
	}()
	compute(&call{store: beside, now: beside.now})
}

// changed records a change that a command has made. Only its first change carries the plain
// command, which repeats all of them.
func (o *observer) changed(db int, event string, key []byte, own bool) {
	if o.wantsChanges() {
		o.changedBy(o.effect, db, event, key, own)
		o.effect = nil
	}
}

// changedBy records a change together with its plain command.
func (o *observer) changedBy(command [][]byte, db int, event string, key []byte, own bool) {
	if !o.wantsChanges() {
		return
	}
	kind := otherChange
	if own {
		kind = ownChange
	}
	o.record(kind, db, event, key, command)
	o.notify(db, event, key)
}

// published records a message. If replyEnd is not 0, the reply that ends there must show the
// number of receivers.
func (o *observer) published(kind reportKind, channelAndText [][]byte, replyEnd int) {
	o.record(kind, replyEnd, "", nil, channelAndText)
}

// record adds a report. reportMeter bounds their memory.
func (o *observer) record(kind reportKind, number int, event string, key []byte, words [][]byte) {
	if o.listener != nil && !o.reports.areLost {
		o.reports.add(kind, number, event, key, words)
	}
}
