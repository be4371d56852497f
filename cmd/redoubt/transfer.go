package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"redoubt/admin/transfer"
	"redoubt/fsm"
	"redoubt/internal/heap"
	"redoubt/replica"
)

// liveFlags are the flags that import --from and follow share.
type liveFlags struct {
	Match             transfer.Patterns `placeholder:"PATTERN" repeats:"" sep:"none" nonempty:"" help:"Copy only the keys that match, as in KEYS, and the indexes that may cover them. It may be given several times. A command that carries data from one side to the other stops the copy. Scripts are copied by their effects."`
	CutOver           bool              `help:"Compare all contents, hold back the writes of the source for the last ones, and end when the clients can move."`
	Pause             time.Duration     `placeholder:"DURATION" default:"1m" help:"How long the source holds back writes, so that the clients can move. 0 means that no client writes to it any more."`
	Replace           replaceFlag       `nonempty:"" help:"As --replace=NAME: delete the data of the target and copy everything. The refusal without this flag shows the NAME of the data. In a terminal, --replace alone asks."`
	IgnoreDifferences bool              `help:"Name keys that differ, but go on."`
}

// redisURLUsage explains the URL in help texts.
const redisURLUsage = "" +
	`With rediss:// the URL can name files, as in rediss://HOST?cacert=ca.crt&cert=own.crt&key=own.key.
Without cacert, the authorities of the system are used.
`

func (l *liveFlags) check() error {
	if l.Pause != 0 && l.Pause < transfer.MinPause {
		return wrongUsage("--pause must be 0, or %s or more", transfer.MinPause)
	}
	return nil
}

// replaceFlag is --replace or --replace=NAME.
type replaceFlag struct {
	isSet bool
	name  string
}

func (r *replaceFlag) UnmarshalText(value []byte) error {
	text := string(value)
	r.isSet, r.name = text != "false", text
	if text == "true" || text == "false" {
		r.name = ""
	}
	return nil
}

// options returns the options without the servers. With enterCutsOver, the Enter key of a terminal
// begins the cut-over.
func (l *liveFlags) options(
	ctx context.Context, enterCutsOver bool, stdout, stderr io.Writer,
) (transfer.Options, *transferOutput) {
	out := &transferOutput{stdout: stdout, stderr: stderr, terminal: isTerminal(stderr), written: time.Now()}
	o := transfer.Options{
		UseDisk: func(store *fsm.Config) func(*fsm.Store) error {
			return replica.NewScratch("", heap.LimitBytes(), store).CleanIfDue
		},
		World: transfer.System{}, Output: out,
		Match: l.Match, Pause: l.Pause, Replace: l.Replace.name, IgnoreDifferences: l.IgnoreDifferences,
	}
	var typed <-chan string
	if isTerminal(os.Stdin) && (enterCutsOver || l.Replace.isSet) {
		typed = linesOf(os.Stdin)
	}
	if typed != nil && l.Replace.isSet {
		o.Confirm = func(prompt string) bool {
			out.Say(prompt + " Type yes:")
			return isAnswer(ctx, typed, "yes")
		}
	}
	switch {
	case l.CutOver:
		o.CutOver = func() bool { return true }
	case typed != nil && enterCutsOver:
		out.hint = ". Enter: compare and move over"
		o.CutOver = func() bool {
			if len(typed) > 0 {
				out.hint = ""
			}
			return out.hint == ""
		}
	}
	return o, out
}

func linesOf(r io.Reader) <-chan string {
	lines := make(chan string, 1)
	go func() {
		defer close(lines)
		for in := bufio.NewScanner(r); in.Scan(); {
			lines <- strings.TrimSpace(in.Text())
		}
	}()
	return lines
}

// isAnswer reports whether the next line is the wanted one. Ctrl-C means no, though it does not end
// a read from the terminal.
func isAnswer(ctx context.Context, typed <-chan string, want string) bool {
	select {
	case line := <-typed:
		return line == want && ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}

// transferOutput shows the progress on a terminal in one line that changes. Otherwise it writes a
// line every ten seconds while something happens.
type transferOutput struct {
	stdout, stderr io.Writer
	terminal       bool
	hint           string // follows the progress of changes
	shown          string
	written        time.Time
}

func (o *transferOutput) Show(line string) {
	if strings.HasSuffix(line, "behind") {
		line += o.hint
	}
	switch {
	case o.terminal:
		fmt.Fprintf(o.stderr, "\r\x1b[K%s", line)
	case line != o.shown && time.Since(o.written) >= 10*time.Second:
		o.Say(line)
		o.shown = line
	}
}

func (o *transferOutput) Say(line string)    { o.write(o.stderr, line) }
func (o *transferOutput) Result(line string) { o.write(o.stdout, line) }

func (o *transferOutput) write(w io.Writer, line string) {
	o.written = time.Now()
	if o.terminal {
		fmt.Fprint(o.stderr, "\r\x1b[K")
	}
	fmt.Fprintln(w, line)
}

// exit prints an error in place of the progress.
func (o *transferOutput) exit(ctx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil && errors.As(err, new(*transfer.Refusal)):
		o.Say("redoubt: interrupted: " + err.Error())
	case ctx.Err() != nil:
		o.Say("redoubt: interrupted")
	default:
		o.Say("redoubt: " + err.Error())
	}
	return failure{code: exitError}
}
