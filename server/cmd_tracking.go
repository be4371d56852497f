package server

import (
	"slices"
	"strings"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/resp"
	"redoubt/server/pubsub"
)

// clientTracking is CLIENT TRACKING ON|OFF [option ...].
func clientTracking(c *conn, args [][]byte, dst []byte) []byte {
	o, errText := c.parseTracking(args[3:])
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	if isWord(args[2], "off") {
		c.endTracking()
		return resp.AppendOK(dst)
	}
	if !isWord(args[2], "on") {
		return resp.AppendError(dst, resp.ErrSyntax)
	}
	errText = o.Check(c.tracker)
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	if c.tracker == nil {
		c.tracker = pubsub.NewTracker(c.id, c.outbox)
	}
	c.bcast.Store(o.Bcast)
	c.recheckBcast()
	c.server.tracking.Join(c.tracker, o)
	if c.phase == inExec { // earlier reads of the transaction were not recorded
		c.server.tracking.InvalidateAll(c.tracker)
	}
	return resp.AppendOK(dst)
}

func (c *conn) parseTracking(args [][]byte) (o pubsub.TrackingOptions, errText string) {
	for i := 0; i < len(args); i++ {
		hasValue := i+1 < len(args)
		switch {
		case isWord(args[i], "redirect") && hasValue:
			i++
			id, ok := resp.ParseInt(args[i])
			switch {
			case o.Redirect != 0:
				return o, resp.ErrRedirectTwice
			case !ok:
				return o, resp.ErrNotInteger
			case id >= minClientID && !c.server.hasIssued(id):
				return o, resp.RedirectElsewhere(string(c.server.node.Recent().ID))
			case c.server.connection(id) == nil:
				return o, resp.ErrRedirectMissing
			}
			o.Redirect = id
		case isWord(args[i], "bcast"):
			o.Bcast = true
		case isWord(args[i], "optin"):
			o.OptIn = true
		case isWord(args[i], "optout"):
			o.OptOut = true
		case isWord(args[i], "noloop"):
			o.NoLoop = true
		case isWord(args[i], "prefix") && hasValue:
			i++
			o.Prefixes = append(o.Prefixes, string(args[i]))
		default:
			return o, resp.ErrSyntax
		}
	}
	return o, ""
}

// endTracking ends CLIENT TRACKING.
func (c *conn) endTracking() {
	if c.tracker != nil {
		c.server.tracking.Leave(c.tracker)
		c.tracker, c.caching = nil, false
		c.bcast.Store(false)
	}
}

// recheckBcast ends a connection that gets the names of all changed keys, if its user may not ask for
// them. Any goroutine may call it.
func (c *conn) recheckBcast() {
	if c.bcast.Load() && c.server.May(c.user.Load(), "CLIENT", "TRACKING", "ON") != nil {
		c.revoke()
	}
}

// clientCaching is CLIENT CACHING YES|NO. It applies to the next command or transaction.
func clientCaching(c *conn, args [][]byte, dst []byte) []byte {
	switch {
	case c.tracker == nil:
		return resp.AppendError(dst, resp.ErrCachingNotTracking)
	case isWord(args[2], "yes") && !c.tracker.OptIn:
		return resp.AppendError(dst, resp.ErrCachingYes)
	case isWord(args[2], "no") && !c.tracker.OptOut:
		return resp.AppendError(dst, resp.ErrCachingNo)
	case !isWord(args[2], "yes") && !isWord(args[2], "no"):
		return resp.AppendError(dst, resp.ErrSyntax)
	}
	c.caching = true
	return resp.AppendOK(dst)
}

// endCaching is called before each command, because CLIENT CACHING applies to one command only.
func (c *conn) endCaching() {
	isClient := c.lastCommand != nil && strings.HasPrefix(c.lastCommand.Name, "client|")
	c.caching = c.multi != nil || isClient
}

// track records what a command will read.
func (c *conn) track(f *fsm.Command) {
	t := c.tracker
	var keys [][]byte
	switch {
	case t.Bcast:
	case f.Exec != nil:
		// A session command of the transaction may be CLIENT CACHING. It runs later.
		if c.keeps() || slices.ContainsFunc(f.Exec.Commands, isLiteral) {
			keys = appendKeysRead(nil, f.Exec.Commands)
		}
	case c.keeps():
		keys = keysRead(f)
	}
	c.server.tracking.Note(t, keys)
}

// keeps reports whether the client may keep what the next command reads.
func (c *conn) keeps() bool {
	t := c.tracker
	return !t.OptIn && !t.OptOut || t.OptIn && c.caching || t.OptOut && !c.caching
}

// keysRead returns the keys that a command reads. A script counts as a reader of all its keys.
func keysRead(f *fsm.Command) [][]byte {
	if f.Spec == nil || f.Spec.Flags&command.FlagReadonly == 0 && f.Spec.Group != "scripting" {
		return nil
	}
	keys, _ := f.Spec.Keys(f.Args) // the command itself reports wrong arguments
	return keys
}

func appendKeysRead(keys [][]byte, commands []fsm.Command) [][]byte {
	for i := range commands {
		if f := &commands[i]; f.Exec != nil {
			keys = appendKeysRead(keys, f.Exec.Commands)
		} else {
			keys = append(keys, keysRead(f)...)
		}
	}
	return keys
}

// releaseInvalidations is called when replies are written. If the client now has all replies, waiting
// invalidations can be sent.
func (c *conn) releaseInvalidations() {
	if c.tracker != nil && len(c.batch.Commands) == 0 {
		c.server.tracking.Answered(c.tracker)
	}
}

// suspendTracking lets invalidations leave between two parts of a batch. These may be for keys that a later part
// reads. So resume tracks these keys again, also those that the client has not asked to track.
func (c *conn) suspendTracking() (resume func()) {
	if c.tracker == nil {
		return func() {}
	}
	c.write()
	c.server.tracking.Answered(c.tracker)
	return func() {
		var keys [][]byte
		if !c.tracker.Bcast {
			keys = appendKeysRead(nil, c.batch.Unanswered())
		}
		c.server.tracking.Note(c.tracker, keys)
	}
}

func clientGetRedir(c *conn, _ [][]byte, dst []byte) []byte {
	return resp.AppendInt(dst, c.server.tracking.Describe(c.id).Redirect)
}

func clientTrackingInfo(c *conn, _ [][]byte, dst []byte) []byte {
	state := c.server.tracking.Describe(c.id)
	var flags resp.Set
	flag := func(name string, isSet bool) {
		if isSet {
			flags = append(flags, name)
		}
	}
	flag("off", c.tracker == nil)
	flag("on", c.tracker != nil)
	flag("bcast", state.Bcast)
	flag("optin", state.OptIn)
	flag("caching-yes", state.OptIn && c.caching)
	flag("optout", state.OptOut)
	flag("caching-no", state.OptOut && c.caching)
	flag("noloop", state.NoLoop)
	flag("broken_redirect", state.IsBroken)
	return c.appendReport(dst, resp.Map{
		"flags", flags, "redirect", state.Redirect, "prefixes", state.Prefixes,
	})
}

// receiver returns the outbox of a connection, for REDIRECT.
func (s *Server) receiver(id int64) pubsub.Receiver {
	if c := s.connection(id); c != nil && !c.isLeaving() {
		return c.outbox
	}
	return nil
}
