package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"redoubt/config"
	"redoubt/transfer"
)

// liveFlags are the flags that import --from and follow share.
type liveFlags struct {
	cutsOver, ignoresDifferences bool
	pause                        time.Duration
	replace                      replaceFlag
}

const liveUsage = `  --cut-over          compare all contents, hold back the writes of the source for the last
                      ones, and end when the clients can move
  --pause DURATION    how long the source holds back writes, so that the clients can move
                      (default 1m0s); 0: no client writes to it any more
  --replace=NAME      delete the data of the target and copy everything. The refusal without
                      this flag shows the NAME of the data. In a terminal, --replace alone asks
  --ignore-differences
                      name keys that differ, but go on
`

// redisURLUsage explains the URL in help texts.
const redisURLUsage = `With rediss:// the URL can name files, as in rediss://HOST?cacert=ca.crt&cert=own.crt&key=own.key.
Without cacert, the authorities of the system are used.
`

const (
	envFromPassword = config.EnvPrefix + "FROM_PASSWORD"
	envFollowTo     = config.EnvPrefix + "FOLLOW_TO"
)

func (l *liveFlags) define(f *flag.FlagSet) {
	f.BoolVar(&l.cutsOver, "cut-over", false, "")
	f.BoolVar(&l.ignoresDifferences, "ignore-differences", false, "")
	f.DurationVar(&l.pause, "pause", time.Minute, "")
	f.Var(&l.replace, "replace", "")
}

func (l *liveFlags) check() error {
	if l.pause != 0 && l.pause < transfer.MinPause {
		return fmt.Errorf("--pause must be 0, or %s or more", transfer.MinPause)
	}
	return nil
}

// replaceFlag is --replace or --replace=NAME.
type replaceFlag struct {
	isSet bool
	name  string
}

func (r *replaceFlag) IsBoolFlag() bool { return true }
func (r *replaceFlag) String() string   { return r.name }

func (r *replaceFlag) Set(text string) error {
	if r.isSet, r.name = text != "false", text; text == "true" || text == "false" {
		r.name = ""
	}
	return nil
}

// options returns the options without the servers. With enterCutsOver, the Enter key of a terminal
// begins the cut-over.
func (l *liveFlags) options(ctx context.Context, enterCutsOver bool, stdout, stderr io.Writer) (transfer.Options, *transferOutput) {
	out := &transferOutput{stdout: stdout, stderr: stderr, terminal: isTerminal(stderr), written: time.Now()}
	o := transfer.Options{
		World: transfer.System{}, Output: out, Pause: l.pause, Replace: l.replace.name, IgnoreDifferences: l.ignoresDifferences,
	}
	var typed <-chan string
	if isTerminal(os.Stdin) && (enterCutsOver || l.replace.isSet) {
		typed = linesOf(os.Stdin)
	}
	if typed != nil && l.replace.isSet {
		o.Confirm = func(question string) bool {
			out.Say(question + " Type yes:")
			return isAnswer(ctx, typed, "yes")
		}
	}
	switch {
	case l.cutsOver:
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
	if o.written = time.Now(); o.terminal {
		fmt.Fprint(o.stderr, "\r\x1b[K")
	}
	fmt.Fprintln(w, line)
}

// exit prints an error and returns the exit code.
func (o *transferOutput) exit(ctx context.Context, err error) int {
	switch {
	case err == nil:
		return exitOK
	case ctx.Err() != nil && errors.As(err, new(*transfer.Refusal)):
		o.Say("redoubt: interrupted: " + err.Error())
	case ctx.Err() != nil:
		o.Say("redoubt: interrupted")
	default:
		o.Say("redoubt: " + err.Error())
	}
	return exitError
}
