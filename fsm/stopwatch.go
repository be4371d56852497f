package fsm

import (
	"redoubt/fsm/command"
)

// Stopwatch finds the slow commands of a batch. It measures only the execution, not the time in
// which a command waits for the log, for other nodes or for other commands.
//
// This package has no clock, so the caller provides one. Reading the clock takes a fifth of the
// time of a GET. So commands that have done little work are measured together, and the time is
// divided among them.
type Stopwatch struct {
	NowNs   func() int64 // a clock that never goes back
	LeastNs int64        // faster commands are not recorded
	// Scripts, if not nil, receives the commands that scripts call. The key is the number of
	// the script in the current batch.
	Scripts map[int][]ScriptedCommand

	slow     []slowCommand // of the newest batch, in order
	lookedNs int64         // the last time that was read from the clock
	timed    int           // the number of commands executed at that time
	done     int           // the number of commands executed now
	execEnd  int           // done at the end of the newest transaction

	scriptedBytes int // the memory of Scripts
}

// slowCommand is the number of a command and its execution time. The commands of a transaction
// have their own numbers. The transaction itself has none.
type slowCommand struct {
	number int
	tookNs int64
}

// ScriptedCommand is a command that a script has called.
type ScriptedCommand struct {
	DB   int
	Args [][]byte
}

const (
	// maxScripted bounds the number of recorded commands of one script.
	maxScripted = 1000
	// maxScriptedBytes bounds the memory of the recorded commands of one batch.
	maxScriptedBytes = 1 << 20
	// sliceBytes is the size of a slice without its content.
	sliceBytes = 24
)

// called records a command of the running script.
func (w *Stopwatch) called(db int, args [][]byte) {
	if w == nil || w.Scripts == nil || len(w.Scripts[w.done]) == maxScripted {
		return
	}
	if bytes := w.scriptedBytes + bytesOf(args); bytes <= maxScriptedBytes {
		w.scriptedBytes = bytes
		w.Scripts[w.done] = append(w.Scripts[w.done], ScriptedCommand{db, cloneAll(args)})
	}
}

// bytesOf returns the memory of a copy of args.
func bytesOf(args [][]byte) (n int) {
	for _, arg := range args {
		n += sliceBytes + len(arg)
	}
	return n
}

const (
	// Within these limits a command takes a few microseconds.
	quickArgs       = 8
	quickSteps      = 64
	quickReplyBytes = 4 << 10
	// quickTogether is the maximum number of commands that are measured together.
	quickTogether = 16
)

// wasQuick reports whether a command that has taken these steps of the meter has done little work.
// The meter counts the work on keys. Scripts and commands without keys may do more than that.
func (c *Command) wasQuick(steps int64, replyBytes int) bool {
	return steps <= quickSteps && replyBytes <= quickReplyBytes && len(c.Args) <= quickArgs &&
		c.Spec.FirstKey > 0 && c.Spec.Flags&command.FlagMovableKeys == 0
}

// Time makes w measure all later batches; nil stops the measurement.
func (s *Store) Time(w *Stopwatch) { s.stopwatch = w }

func (w *Stopwatch) start() {
	if w != nil {
		w.slow, w.timed, w.done, w.scriptedBytes = nil, 0, 0, 0
		clear(w.Scripts)
		w.lookedNs = w.NowNs()
	}
}

func (w *Stopwatch) stop() {
	if w != nil && w.done > w.timed {
		w.readClock(w.timed)
	}
}

// executed is called after each command.
func (w *Stopwatch) executed(wasQuick bool) {
	if w == nil {
		return
	}
	w.done++
	switch {
	case !wasQuick:
		w.readClock(w.done - 1) // the earlier ones took almost no time
	case w.done-w.timed == quickTogether:
		w.readClock(w.timed)
	}
}

// begins is called before a command or transaction.
func (w *Stopwatch) begins(c *Command) {
	if w != nil && c.Exec != nil {
		w.execEnd = w.done + len(c.Exec.Commands)
	}
}

// ended is called for a command or transaction that has failed or passed a limit.
func (w *Stopwatch) ended(c *Command) {
	if w == nil {
		return
	}
	end := w.done + 1
	if c.Exec != nil {
		end = w.execEnd
	}
	if w.done < end {
		w.done++
		w.readClock(w.done - 1)
		w.skip(end - w.done)
	}
}

// skip counts commands that were not executed.
func (w *Stopwatch) skip(commands int) {
	if w != nil {
		w.stop()
		w.done += commands
		w.timed = w.done
	}
}

// readClock reads the clock. It divides the time since the last look among the commands from number
// first on.
func (w *Stopwatch) readClock(first int) {
	nowNs := w.NowNs()
	tookNs := nowNs - w.lookedNs
	if tookNs >= w.LeastNs {
		shareNs := tookNs / int64(w.done-first)
		for n := w.timed; n < w.done; n++ {
			aloneNs := int64(0)
			if n >= first {
				aloneNs = shareNs
			}
			if aloneNs >= w.LeastNs {
				w.slow = append(w.slow, slowCommand{n, aloneNs})
			}
		}
	}
	w.lookedNs, w.timed = nowNs, w.done
}

// timing is what was measured of one write or transaction. Its numbers begin at 0.
type timing struct {
	slow    []slowCommand
	scripts [][]ScriptedCommand
}

// numbers returns how many numbers the Stopwatch gives to c.
func (c *Command) numbers() int {
	if c.Exec != nil {
		return len(c.Exec.Commands)
	}
	return 1
}

// timingOf returns the timing of c, which was executed last.
func (w *Stopwatch) timingOf(c *Command) (t timing) {
	if w == nil {
		return t
	}
	w.stop()
	first := w.done - c.numbers()
	for _, slow := range w.slow {
		if slow.number >= first {
			t.slow = append(t.slow, slowCommand{slow.number - first, slow.tookNs})
		}
	}
	for n := first; n < w.done && w.Scripts != nil; n++ {
		t.scripts = append(t.scripts, w.Scripts[n])
	}
	return t
}

// add counts c with the timing that it had in an earlier batch, or on another node.
func (w *Stopwatch) add(c *Command, t timing) {
	if w == nil {
		return
	}
	w.stop()
	for _, slow := range t.slow {
		isInOrder := len(w.slow) == 0 || w.slow[len(w.slow)-1].number < w.done+slow.number
		if slow.tookNs >= w.LeastNs && isInOrder {
			w.slow = append(w.slow, slowCommand{w.done + slow.number, slow.tookNs})
		}
	}
	for i := 0; i < len(t.scripts) && w.Scripts != nil; i++ {
		w.Scripts[w.done+i] = t.scripts[i]
	}
	w.skip(c.numbers())
	w.lookedNs = w.NowNs()
}

// CopySlow gives another Stopwatch what was found for a part of the batch. before has the commands before that part.
func (w *Stopwatch) CopySlow(to *Stopwatch, before, part []Command) {
	if len(w.slow) == 0 {
		return
	}
	first, length := numbersOf(before), numbersOf(part)
	for _, slow := range w.slow {
		if number := slow.number - first; 0 <= number && number < length {
			to.slow = append(to.slow, slowCommand{number, slow.tookNs})
		}
	}
}

func numbersOf(commands []Command) (n int) {
	for i := range commands {
		n += commands[i].numbers()
	}
	return n
}

// Take calls slow for each slow command and then forgets them. batch must be the batch that was
// measured.
func (w *Stopwatch) Take(batch []Command, slow func(c *Command, tookNs int64)) {
	found, first := w.slow, 0
	for i := 0; i < len(batch) && len(found) > 0; i++ {
		commands := batch[i : i+1]
		if exec := batch[i].Exec; exec != nil {
			commands = exec.Commands
		}
		for len(found) > 0 && found[0].number < first+len(commands) {
			slow(&commands[found[0].number-first], found[0].tookNs)
			found = found[1:]
		}
		first += len(commands)
	}
	w.slow = nil
}
