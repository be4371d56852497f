//lint:file-ignore ST1005 The errors have the form of those of redis-cli.

package client

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"redoubt/internal/tlsconf"
	"redoubt/resp"
)

// session is one run of the client. Its options describe the next connection, so AUTH, HELLO and SELECT change them.
type session struct {
	Options
	Process
	dialer *tlsconf.Dialer // nil: plain text
	conn   *connection     // nil: not connected

	readsLines      bool
	lostTransaction bool           // a connection has ended after WATCH or MULTI
	interrupts      chan os.Signal // nil without a prompt
}

// maxRedirects ends a circle of nodes that send the client to each other.
const maxRedirects = 16

// execute sends a command several times, or without end, and shows the replies.
func (s *session) execute(args []string, times int) error {
	if is(args, "help") || is(args, "?") {
		return s.print(helpText(args[1:]))
	}
	if err := s.ensureConnection(); err != nil {
		return err
	}
	if err := s.ensureDatabase(args); err != nil {
		return err
	}
	for n := 0; n != times && s.conn != nil; n++ {
		if n > 0 {
			select {
			case <-time.After(s.interval):
			case <-s.interrupts:
				return nil
			}
		}
		if err := s.executeOnce(args); err != nil {
			return err
		}
	}
	return nil
}

// ensureConnection only reports a login that the server refuses. Health checks rely on it: they send a password
// to a server that has none, or none to a server that has one.
func (s *session) ensureConnection() error {
	if s.conn != nil {
		return nil
	}
	err := s.connect()
	if isReply(err) {
		s.report(err)
		return nil
	}
	return err
}

// ensureDatabase keeps a command away from database 0 if -n names another one. redis-cli would send it. A server that
// needs a login refuses the command itself.
func (s *session) ensureDatabase(args []string) error {
	if is(args, "select") || is(args, "auth") || is(args, "hello") {
		return nil
	}
	switch err := s.selectDB(); {
	case resp.ErrorCode(err) == "NOAUTH":
		return nil
	case isReply(err):
		return fmt.Errorf("Error: The command was not sent, because database %d is not selected.", s.db)
	default:
		return err
	}
}

func (s *session) executeOnce(args []string) error {
	reply, err := s.exchange(args)
	for n := 0; err == nil && n < maxRedirects && s.isRedirect(reply); n++ {
		if err = s.redirect(reply); err == nil {
			reply, err = s.exchange(args)
		}
	}
	if err == errClosed && is(args, "shutdown") {
		return nil
	}
	if err != nil {
		return err
	}
	if reply.Err() != nil && s.failOnError && !s.readsLines {
		return reply.Err()
	}
	if err := s.show(args, reply); err != nil {
		return err
	}
	if is(args, "monitor") && reply.Str == "OK" {
		return s.monitor()
	}
	return s.track(args, reply)
}

// exchange sends a command and returns its reply. It shows the messages that arrive before. SUBSCRIBE and its
// family have one reply for each argument; exchange returns the last one.
func (s *session) exchange(args []string) (resp.Value, error) {
	s.conn.send(args...)
	name, confirmations := strings.ToLower(args[0]), len(args)-1
	for {
		v, err := s.receive()
		if err != nil {
			return v, err
		}
		kind := ""
		if v.Type == '>' || s.isSubscribed() || isSubscription(name) {
			kind = messageKind(v)
		}
		if kind == "" && v.Type != '>' {
			return v, nil
		}
		if kind == name {
			confirmations--
			if confirmations <= 0 {
				s.countSubscriptions(v)
				return v, nil
			}
		}
		if err := s.showPush(v); err != nil {
			return v, err
		}
	}
}

func isSubscription(name string) bool {
	return slices.Contains(
		[]string{"subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe"}, name)
}

// messageKind returns the first word of a message of publish and subscribe, or "" for another value.
func messageKind(v resp.Value) string {
	if len(v.Array) < 3 {
		return ""
	}
	kind := v.Array[0].Str
	if isSubscription(kind) || kind == "message" || kind == "pmessage" || kind == "smessage" {
		return kind
	}
	return ""
}

func (s *session) countSubscriptions(message resp.Value) {
	switch kind := messageKind(message); {
	case kind == "ssubscribe" || kind == "sunsubscribe":
		s.conn.shardSubscriptions = message.Array[2].Int
	case isSubscription(kind):
		s.conn.channels = message.Array[2].Int
	}
}

func (s *session) isSubscribed() bool {
	return s.conn != nil && s.conn.channels+s.conn.shardSubscriptions > 0
}

// showMessage shows what has arrived while no command waits for a reply.
func (s *session) showMessage(r received) error {
	v, err := s.take(r)
	if err != nil {
		return err
	}
	return s.showPush(v)
}

func (s *session) showPush(v resp.Value) error {
	s.countSubscriptions(v)
	if v.Type == '>' && messageKind(v) == "" {
		if !strings.HasPrefix(strings.ToLower(s.showPushes), "y") {
			return nil
		}
		if s.format == formatTerminal && len(v.Array) == 2 && v.Array[0].Str == "invalidate" {
			return s.print(invalidation(v.Array[1]))
		}
	}
	return s.print(s.render(v))
}

func (s *session) monitor() error {
	for {
		v, err := s.receive()
		if err == errInterrupted {
			return s.print("\n")
		}
		if err != nil {
			return err
		}
		if err := s.print(s.render(v)); err != nil {
			return err
		}
	}
}

func (s *session) show(args []string, reply resp.Value) error {
	if repliesWithText(args) {
		return s.print(rawText(reply, s.elementDelimiter))
	}
	return s.print(s.render(reply))
}

func (s *session) print(text string) error {
	if _, err := io.WriteString(s.Stdout, text); err != nil {
		return fmt.Errorf("Error writing to stdout: %s", reason(err))
	}
	return nil
}

// track notes how a command has changed the connection.
func (s *session) track(args []string, reply resp.Value) error {
	c := s.conn
	switch {
	case c.inMulti && (is(args, "exec") || is(args, "discard")):
		c.inMulti, c.watching = false, false
		if len(reply.Array) > 0 && c.queuedDB != nil {
			s.db, c.selectedDB = *c.queuedDB, *c.queuedDB
		}
		c.queuedDB = nil
	case reply.Err() != nil:
	case is(args, "reset"):
		*c = connection{Conn: c.Conn, reader: c.reader}
		s.db, s.protocol, s.password = 0, 2, nil
	case is(args, "select") && len(args) == 2:
		db, _ := strconv.Atoi(args[1]) // the server has checked it, or EXEC will
		if c.inMulti {
			c.queuedDB = &db
		} else {
			s.db, c.selectedDB = db, db
		}
	case c.inMulti:
	case is(args, "multi"):
		c.inMulti = true
	case is(args, "watch"), is(args, "unwatch"):
		c.watching = is(args, "watch")
	case is(args, "auth") && len(args) > 1:
		return s.loggedIn(args[1:])
	case is(args, "hello") && len(args) > 1:
		s.protocol, _ = strconv.Atoi(args[1])
		for i := 2; i+2 < len(args); i += 2 { // SETNAME has one value
			if is(args[i:], "auth") {
				return s.loggedIn(args[i+1 : i+3])
			}
		}
	}
	return nil
}

// loggedIn keeps a password, or a user and a password, for later connections. It selects the database of -n,
// which the server may have refused before.
func (s *session) loggedIn(credential []string) error {
	s.user, s.password = "", &credential[len(credential)-1]
	if len(credential) > 1 {
		s.user = credential[0]
	}
	return s.selectDB()
}

func (s *session) isRedirect(reply resp.Value) bool {
	code := resp.ErrorReply(reply.Str).Code()
	inTransaction := s.conn.inMulti || s.conn.watching
	return s.followRedirect && reply.Err() != nil && (code == "MOVED" || code == "ASK") && !inTransaction
}

// redirect connects to the node that -MOVED or -ASK names. An empty host is the present one.
func (s *session) redirect(reply resp.Value) error {
	words := strings.Fields(reply.Str)
	addr := words[len(words)-1]
	colon := strings.LastIndexByte(addr, ':')
	port, err := strconv.Atoi(addr[colon+1:])
	if len(words) != 3 || colon < 0 || err != nil {
		return errors.New("Error: malformed redirection: " + reply.Str)
	}
	if colon > 0 {
		s.host = strings.Trim(addr[:colon], "[]")
	}
	s.port = port
	if s.readsLines {
		fmt.Fprintf(s.Stdout, "-> Redirected to slot [%s] located at %s\n", words[1], s.address())
	}
	s.disconnect()
	if err := s.ensureConnection(); err != nil || words[0] == "MOVED" {
		return err
	}
	_, err = s.call("ASKING")
	return failed("ASKING", err)
}

// is reports whether a command begins with these words, in any case.
func is(args []string, words ...string) bool {
	return len(args) >= len(words) && slices.EqualFunc(args[:len(words)], words, strings.EqualFold)
}
