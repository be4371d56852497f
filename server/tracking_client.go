package server

import (
	"bytes"
	"slices"

	"redoubt/fsm"
	"redoubt/resp"
)

// trackingOptions are the options of CLIENT TRACKING ON.
type trackingOptions struct {
	redirect      int64 // id of the connection that receives the invalidations; 0 = this one
	bcast         bool  // inform the client about all keys with its prefixes, not only those that it has read
	optIn, optOut bool
	noLoop        bool // do not inform the client about its own changes
}

const (
	// maxPrefixBytes limits the prefixes of one client. Each one counts with prefixBytes more.
	maxPrefixBytes = 64 << 10
	prefixBytes    = 64

	errPrefixesTooLong = "ERR the prefixes of a client are longer than 64 KB"
)

// clientTracking is CLIENT TRACKING ON|OFF [option ...].
func clientTracking(c *conn, args [][]byte, dst []byte) []byte {
	o, prefixes, errText := c.parseTracking(args[3:])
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
	now := &tracker{}
	if c.tracker != nil {
		now = c.tracker
	}
	if errText = o.check(now, prefixes); errText != "" {
		return resp.AppendError(dst, errText)
	}
	if o.bcast && len(prefixes) == 0 {
		prefixes = []string{""}
	}
	if c.tracker == nil {
		c.tracker = &tracker{id: c.id, outbox: c.openOutbox(), inFlight: true}
	}
	c.bcast.Store(o.bcast)
	c.recheckBcast()
	c.server.tracking.join(c.tracker, o, prefixes)
	if c.inExec { // earlier reads of the transaction were not recorded
		c.server.tracking.invalidateAll(c.tracker)
	}
	if o.redirect != 0 {
		if other := c.server.connection(o.redirect); other != nil {
			other.wantOutbox()
		}
	}
	return resp.AppendOK(dst)
}

func (c *conn) parseTracking(args [][]byte) (o trackingOptions, prefixes []string, errText string) {
	for i := 0; i < len(args); i++ {
		hasValue := i+1 < len(args)
		switch {
		case isWord(args[i], "redirect") && hasValue:
			i++
			id, ok := parseInt(args[i])
			switch {
			case o.redirect != 0:
				return o, nil, resp.ErrRedirectTwice
			case !ok:
				return o, nil, resp.ErrNotInteger
			case c.server.connection(id) == nil:
				return o, nil, resp.ErrRedirectMissing
			}
			o.redirect = id
		case isWord(args[i], "bcast"):
			o.bcast = true
		case isWord(args[i], "optin"):
			o.optIn = true
		case isWord(args[i], "optout"):
			o.optOut = true
		case isWord(args[i], "noloop"):
			o.noLoop = true
		case isWord(args[i], "prefix") && hasValue:
			i++
			prefixes = append(prefixes, string(args[i]))
		default:
			return o, nil, resp.ErrSyntax
		}
	}
	return o, prefixes, ""
}

// check returns what is wrong with new options and prefixes, or "". now is the client's current
// tracker, or the zero tracker.
func (o *trackingOptions) check(now *tracker, prefixes []string) (errText string) {
	wasOn := now.outbox != nil
	switch {
	case !o.bcast && len(prefixes) > 0:
		return resp.ErrPrefixNeedsBcast
	case wasOn && o.bcast != now.bcast:
		return resp.ErrBcastSwitch
	case o.bcast && (o.optIn || o.optOut):
		return resp.ErrBcastWithOpt
	case o.optIn && o.optOut:
		return resp.ErrOptinAndOptout
	case o.optIn && now.optOut, o.optOut && now.optIn:
		return resp.ErrOptSwitch
	}
	size := 0
	for _, p := range slices.Concat(now.prefixes, prefixes) {
		size += len(p) + prefixBytes
	}
	if size > maxPrefixBytes {
		return errPrefixesTooLong
	}
	for i, p := range prefixes {
		for _, other := range now.prefixes {
			if overlap(p, other) {
				return resp.PrefixOverlaps(p, "an existing", other)
			}
		}
		for _, other := range prefixes[i+1:] {
			if overlap(p, other) {
				return resp.PrefixOverlaps(p, "another provided", other)
			}
		}
	}
	return ""
}

// overlap reports whether a key can begin with both prefixes.
func overlap(a, b string) bool {
	n := min(len(a), len(b))
	return a[:n] == b[:n]
}

// endTracking ends CLIENT TRACKING.
func (c *conn) endTracking() {
	if c.tracker != nil {
		c.server.tracking.leave(c.tracker)
		c.tracker, c.caching = nil, false
		c.bcast.Store(false)
	}
}

// recheckBcast ends a connection that gets the names of all changed keys, if its user may not ask for
// them. Any goroutine may call it.
func (c *conn) recheckBcast() {
	if c.bcast.Load() && c.server.May(c.user.Load(), "CLIENT", "TRACKING", "ON") != nil {
		c.expel()
	}
}

// clientCaching is CLIENT CACHING YES|NO. It applies to the next command or transaction.
func clientCaching(c *conn, args [][]byte, dst []byte) []byte {
	switch {
	case c.tracker == nil:
		return resp.AppendError(dst, resp.ErrCachingNotTracking)
	case isWord(args[2], "yes") && !c.tracker.optIn:
		return resp.AppendError(dst, resp.ErrCachingYes)
	case isWord(args[2], "no") && !c.tracker.optOut:
		return resp.AppendError(dst, resp.ErrCachingNo)
	case !isWord(args[2], "yes") && !isWord(args[2], "no"):
		return resp.AppendError(dst, resp.ErrSyntax)
	}
	c.caching = true
	return resp.AppendOK(dst)
}

// endCaching is called before each command, because CLIENT CACHING applies to one command only.
func (c *conn) endCaching() {
	isClient := c.lastCommand != nil && bytes.HasPrefix([]byte(c.lastCommand.Name), []byte("client|"))
	c.caching = c.multi != nil || isClient
}

// track records what a command will read.
func (c *conn) track(f *fsm.Command) {
	t := c.tracker
	var keys [][]byte
	switch {
	case t.bcast:
	case f.Exec != nil:
		// A session command of the transaction may be CLIENT CACHING. It runs later.
		if c.keeps() || slices.ContainsFunc(f.Exec.Commands, isLiteral) {
			for i := range f.Exec.Commands {
				keys = append(keys, keysRead(&f.Exec.Commands[i])...)
			}
		}
	case c.keeps():
		keys = keysRead(f)
	}
	if len(keys) > 0 || !t.inFlight {
		c.server.tracking.note(t, keys)
	}
}

// keeps reports whether the client may keep what the next command reads.
func (c *conn) keeps() bool {
	t := c.tracker
	return !t.optIn && !t.optOut || t.optIn && c.caching || t.optOut && !c.caching
}

// keysRead returns the keys that a command reads. A script counts as a reader of all its keys.
func keysRead(f *fsm.Command) [][]byte {
	if f.Spec == nil || f.Spec.Flags&fsm.FlagReadonly == 0 && f.Spec.Group != "scripting" {
		return nil
	}
	keys, _ := f.Spec.Keys(f.Args) // the command itself reports wrong arguments
	return keys
}

// releaseInvalidations is called when replies are written. If the client now has all replies, waiting
// invalidations can be sent.
func (c *conn) releaseInvalidations() {
	if c.tracker != nil && len(c.batch.Commands) == 0 {
		c.server.tracking.answered(c.tracker)
	}
}

func clientGetRedir(c *conn, _ [][]byte, dst []byte) []byte {
	_, redirect := c.server.tracking.describe(c.id)
	return resp.AppendInt(dst, redirect)
}

func clientTrackingInfo(c *conn, _ [][]byte, dst []byte) []byte {
	state, redirect := c.server.tracking.describe(c.id)
	flags := []string{"off"}
	if c.tracker != nil {
		flags[0] = "on"
	}
	for _, f := range []struct {
		name string
		set  bool
	}{
		{"bcast", state.bcast},
		{"optin", state.optIn},
		{"caching-yes", state.optIn && c.caching},
		{"optout", state.optOut},
		{"caching-no", state.optOut && c.caching},
		{"noloop", state.noLoop},
		{"broken_redirect", state.broken},
	} {
		if f.set {
			flags = append(flags, f.name)
		}
	}
	dst = resp.AppendMap(dst, 3, c.proto)
	dst = resp.AppendBulkString(dst, "flags")
	dst = resp.AppendSet(dst, len(flags), c.proto)
	for _, name := range flags {
		dst = resp.AppendBulkString(dst, name)
	}
	dst = resp.AppendBulkString(dst, "redirect")
	dst = resp.AppendInt(dst, redirect)
	dst = resp.AppendBulkString(dst, "prefixes")
	dst = resp.AppendArray(dst, len(state.prefixes))
	for _, prefix := range state.prefixes {
		dst = resp.AppendBulkString(dst, prefix)
	}
	return dst
}
