package server

import (
	"fmt"
	"time"

	"redoubt/fsm/command"
	"redoubt/replica/batch"
	"redoubt/server/pubsub"
)

// session is the state of a connection: the options of its client, and what the client waits for. It
// has no socket, buffer or lock. Only the goroutine of the connection uses it.
type session struct {
	phase  phase
	until  time.Time // when a waiting phase ends; zero = never
	access access
	options
	subs pubsub.Subscriptions // channels, patterns and MONITOR

	libName, libVersion []byte // RESET keeps them, because the library stays the same

	lastCommand *command.Spec
	lastWrite   uint64 // log index of the newest write, for WAIT
}

// options are what the client has set. RESET gives them their defaults.
type options struct {
	proto   int // RESP version
	db      int
	reads   batch.Consistency // as READONLY or READWRITE has set it
	replies replyMode

	multi *transaction // nil outside MULTI
	watch *watches

	tracker *pubsub.Tracker // nil without CLIENT TRACKING
	caching bool            // CLIENT CACHING YES or NO applies to the next command

	name             []byte
	noEvict, noTouch bool
	replica          replicaOptions
}

func defaultOptions() options { return options{proto: 2, watch: &watches{}} }

// isSubscribed reports whether the client receives published messages.
func (s *session) isSubscribed() bool { return s.subs.Counts().IsSubscribed() }

// isListening reports whether the client is subscribed or uses MONITOR.
func (s *session) isListening() bool { return s.subs.Counts() != pubsub.Counts{} }

// getsMessages reports whether the client has asked for anything that is not a reply.
func (s *session) getsMessages() bool { return s.isListening() || s.tracker != nil }

// getsOnlyMessages reports whether most commands are forbidden. In RESP2, clients with
// subscriptions cannot tell messages from replies.
func (s *session) getsOnlyMessages() bool { return s.proto == 2 && s.isSubscribed() }

// phase says what a connection does now.
//
//	           ┌─ EXEC with session commands ─► inExec ──┐
//	running ◄──┼─ BLPOP, WAIT, a delayed AUTH ► blocked ─┼─► closing ─► ended
//	   │       ├─ CLIENT PAUSE ───────────────► paused ──┤      ▲
//	   │       └─ MIGRATE, SAVE, FAILOVER ────► working ─┘      │
//	   └─ QUIT, an error of the protocol, a limit ──────────────┘
type phase uint8

const (
	running phase = iota // it reads or executes commands
	inExec               // it runs the session commands of a transaction; these never block
	blocked              // a command waits; CLIENT UNBLOCK ends that
	paused               // a command has not begun because of CLIENT PAUSE
	working              // a command waits for work that has an end of its own
	closing              // it writes the current replies, and begins no other command
	ended                // it waits for the client to disconnect, and takes no messages
)

func (p phase) waits() bool { return p.isBlocked() || p == working }

// isBlocked reports whether Redis would show the client as blocked.
func (p phase) isBlocked() bool { return p == blocked || p == paused }

// enter changes the phase, and panics if the drawing does not allow the change. A closing connection
// never returns to an earlier phase. So a command may end its wait even if the connection has failed.
func (s *session) enter(next phase) {
	switch {
	case s.phase >= closing || next >= closing:
		s.phase = max(s.phase, next)
	case (s.phase == running) == (next == running):
		panic(fmt.Sprintf("server: phase %d cannot follow phase %d", next, s.phase))
	default:
		s.phase = next
	}
}

func (s *session) isClosing() bool { return s.phase >= closing }

// access says which commands a connection may send. conn_limit.go has the rules for slots.
//
//	anonymous ─ a login ─► loggedIn ─ a free slot ─► admitted
//	    ▲                     │                          │
//	    └────────── RESET, if a password is needed ──────┘
type access uint8

const (
	anonymous access = iota // only AUTH, HELLO and the like, with small limits
	loggedIn                // also greetings and the commands of operators
	admitted                // all that its user may; it counts for maxclients
)

func (s *session) isLoggedIn() bool { return s.access != anonymous }

// replyMode is the state of CLIENT REPLY.
//
//	repliesOff ◄─ OFF, ON ─► repliesOn ─ SKIP ─► skipsNext ─ a command begins ─► skipsThis
//	                             ▲                   ▲                            │     │
//	                             │                   └─ it ends ─ skipsBoth ◄─ SKIP     │
//	                             └─────────────────────────────────────────── it ends ──┘
type replyMode uint8

const (
	repliesOn replyMode = iota
	skipsNext
	skipsThis
	skipsBoth
	repliesOff
)

// mutes reports whether the current command gets no reply.
func (m replyMode) mutes() bool { return m >= skipsThis }

// skip is CLIENT REPLY SKIP.
func (m *replyMode) skip() {
	m.follow(repliesOn, skipsNext)
	m.follow(skipsThis, skipsBoth)
}

func (m *replyMode) beginCommand() { m.follow(skipsNext, skipsThis) }

func (m *replyMode) endCommand() {
	m.follow(skipsThis, repliesOn)
	m.follow(skipsBoth, skipsNext)
}

// follow follows one arrow of the drawing, if the mode is at its beginning.
func (m *replyMode) follow(from, to replyMode) {
	if *m == from {
		*m = to
	}
}

// reset gives the options their defaults. An earlier CLIENT REPLY SKIP still suppresses the reply to
// RESET. CLIENT REPLY OFF does not.
func (s *session) reset() {
	s.replies.follow(repliesOff, repliesOn)
	replies := s.replies
	s.options = defaultOptions()
	s.replies = replies
}
