package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/rdb"
	"redoubt/resp"
)

// Options describe one transfer. Each function of this package says which of them it uses.
type Options struct {
	World  World
	Output Output
	Source Server
	Target Server

	// UseDisk may give the store for the data of an AOF a place for values that do not fit into the memory. The store
	// of an earlier call is no longer used then. clean is called after each command, and its error ends the transfer.
	UseDisk func(*fsm.Config) (clean func(*fsm.Store) error)

	// Match chooses the keys of Migrate and Follow. All libraries are copied, and the indexes that may cover
	// such a key.
	Match Patterns
	// Overwrite lets Load replace existing keys, libraries and indexes.
	Overwrite bool
	// Replace is the name of the data that may be deleted at the target. A refusal shows this name.
	Replace string
	// Confirm asks a person whether data may be deleted. nil: nobody can be asked.
	Confirm func(prompt string) bool
	// SkipModules leaves out keys, commands and other data of Redis modules and of other servers, and indexes that
	// redoubt cannot have.
	SkipModules bool
	// Dialect is that of the file of Export. nil: the node chooses it.
	Dialect *rdb.Dialect
	// IgnoreDifferences names keys that differ, but does not stop for them.
	IgnoreDifferences bool

	// CutOver is called often. It reports whether the user wants to move the clients. nil: never.
	CutOver func() bool
	// Pause is how long the source holds back writes for a cut-over. 0: no client writes any more.
	Pause time.Duration
	// UntilCaughtUp ends Follow when the target has all writes from before the call.
	UntilCaughtUp bool
}

// World is what a transfer needs of its machine.
type World interface {
	Now() time.Time
	Sleep(time.Duration)
	// TempFile returns an empty file that disappears when it is closed or the process dies.
	TempFile() (File, error)
	// NewID returns a word that no other call returns, in any process.
	NewID() string
}

// File is a temporary file.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Truncate(size int64) error
}

// Server is a Redis, or the nodes of a cluster.
type Server struct {
	Addrs []string
	// Dial connects and logs in. An error is tried again, unless it is a *Refusal or an error reply
	// that cannot pass.
	Dial func(addr string) (Conn, error)
	// Timeout is the maximum time to wait for a reply.
	Timeout time.Duration
}

// Conn is a connection. *resp.Client implements it and describes the methods.
type Conn interface {
	Send(args ...string)
	Flush() error
	Receive() (resp.Value, error)
	ReceiveLine() (string, error)
	ReceiveFile() (io.Reader, error)
	Raw() io.Reader
	SetTimeout(time.Duration)
	Close() error
}

// Output receives the lines for the user.
type Output interface {
	// Show receives the progress, several times a second. It may drop lines.
	Show(line string)
	// Say receives an event.
	Say(line string)
	// Result receives a line of the outcome.
	Result(line string)
}

// Refusal is an error that only a person can remove. Its text says what to do.
type Refusal struct{ Text string }

func (r *Refusal) Error() string { return r.Text }

func refuse(format string, args ...any) error { return &Refusal{fmt.Sprintf(format, args...)} }

// process has what all parts of one transfer share.
type process struct {
	Options
	ctx context.Context
	// patience is how long a server may fail before the transfer ends. 0: for ever.
	patience time.Duration
	// receive takes what the source has sent. It is called before each round trip.
	receive func()
	// keepAlive renews the lease at the target. It is called in every long loop.
	keepAlive func() error
	// spareBytes is the memory for what is being read from a file, with all its copies.
	spareBytes int64
	// cleanValues is the newest result of UseDisk, or nil.
	cleanValues func(*fsm.Store) error

	copies      []*spool // of files that can be read only once
	differences names
	shownAt     time.Time
	waitedAt    time.Time // time of the last line about a server that fails
}

func newProcess(ctx context.Context, o Options, patience time.Duration) *process {
	return &process{
		Options:   o,
		ctx:       ctx,
		patience:  patience,
		receive:   func() {},
		keepAlive: func() error { return nil },

		spareBytes: math.MaxInt64,
	}
}

func (p *process) since(t time.Time) time.Duration { return p.World.Now().Sub(t) }

func (p *process) say(format string, args ...any) { p.Output.Say(fmt.Sprintf(format, args...)) }

// step is called in every long loop. It shows the progress and notices the end of the context.
func (p *process) step(progress func() string) error {
	if p.since(p.shownAt) >= 200*time.Millisecond {
		p.shownAt = p.World.Now()
		p.receive()
		p.Output.Show(progress())
		if err := p.keepAlive(); err != nil {
			return err
		}
	}
	return p.ctx.Err()
}

// waits reports a server that has failed since a time. It returns an error if that is too long ago.
func (p *process) waits(since time.Time, err error) error {
	if p.patience > 0 && p.since(since) > p.patience {
		return refuse("given up after %s: %v", p.patience, err)
	}
	if p.since(p.waitedAt) >= 10*time.Second {
		p.waitedAt = p.World.Now()
		p.say("waiting: %v%s", err, hintFor(err))
	}
	return p.ctx.Err()
}

// hintFor names the way out if an error does not pass by itself.
func hintFor(err error) string {
	if reply, ok := errors.AsType[resp.ErrorReply](err); ok && resp.ErrorCode(reply) == "OOM" {
		return " Changes arrive in order, so deletions at the source do not help: raise maxmemory at the target."
	}
	return ""
}

// verdict returns an error if keys differ and the user does not accept that.
func (p *process) verdict() error {
	if p.differences.count == 0 || p.IgnoreDifferences {
		return nil
	}
	return refuse("%s", p.describeDifferences())
}

func (p *process) describeDifferences() string {
	return fmt.Sprintf("%d keys, libraries or indexes differ from the source: %s",
		p.differences.count, &p.differences)
}
