//lint:file-ignore ST1005 The errors have the form of those of redis-cli.

package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"syscall"

	"redoubt/resp"
)

// connection lets its user wait for a reply and for something else at the same time.
type connection struct {
	net.Conn
	reader  *resp.Client
	pending chan received // not nil while a goroutine reads

	// What the server knows about this connection.
	selectedDB                   int
	queuedDB                     *int // of a SELECT after MULTI
	inMulti, watching            bool
	channels, shardSubscriptions int64 // channels includes patterns
}

type received struct {
	value resp.Value
	err   error
}

// next returns the channel on which the next reply arrives. Its receiver must call session.take.
func (c *connection) next() <-chan received {
	if c.pending == nil {
		pending := make(chan received, 1)
		c.pending = pending
		go func() {
			value, err := c.reader.Receive()
			pending <- received{value, err}
		}()
	}
	return c.pending
}

// send leaves errors to the next read. A server may have said why it has closed the connection.
func (c *connection) send(args ...string) { _, _ = c.Write(resp.AppendCommand(nil, args...)) }

var errClosed = errors.New("Error: Server closed the connection")

// take returns what has arrived on the channel of next. After an error there is no connection.
func (s *session) take(r received) (resp.Value, error) {
	s.conn.pending = nil
	if r.err == nil {
		return r.value, nil
	}
	s.disconnect()
	if errors.Is(r.err, io.EOF) || errors.Is(r.err, io.ErrUnexpectedEOF) {
		return resp.Value{}, errClosed
	}
	return resp.Value{}, fmt.Errorf("Error: %s", reason(r.err))
}

var errInterrupted = errors.New("Interrupted. The command may have been executed.")

// receive waits for the next reply or push, or for Ctrl-C at the prompt.
func (s *session) receive() (resp.Value, error) {
	select {
	case r := <-s.conn.next():
		return s.take(r)
	case <-s.interrupts:
		s.disconnect()
		return resp.Value{}, errInterrupted
	}
}

// call sends a command of the client itself. An error reply is an error too.
func (s *session) call(args ...string) (resp.Value, error) {
	s.conn.send(args...)
	for {
		v, err := s.receive()
		if err != nil {
			return v, err
		}
		if v.Type != '>' {
			return v, v.Err()
		}
	}
}

func (s *session) address() string {
	if s.socket != "" {
		return s.socket
	}
	return s.host + ":" + strconv.Itoa(s.port)
}

// connect opens the connection and logs in. If the server refuses a step of that, the connection stays open.
func (s *session) connect() error {
	var conn net.Conn
	var err error
	dialer := net.Dialer{Timeout: s.connectTimeout}
	if s.socket != "" {
		conn, err = dialer.Dial("unix", s.socket)
	} else {
		addr := net.JoinHostPort(s.preferredHost(), strconv.Itoa(s.port))
		conn, err = s.dialer.Dial(context.Background(), dialer, addr, s.connectTimeout)
	}
	if err != nil {
		product := "Redis"
		if s.Name == "valkey-cli" {
			product = "Valkey"
		}
		return fmt.Errorf("Could not connect to %s at %s: %s", product, s.address(), reason(err))
	}
	s.conn = &connection{Conn: conn, reader: resp.NewClient(conn, 0)}
	return s.login()
}

// preferredHost returns an address of the family that -4 or -6 names, if the host has one.
func (s *session) preferredHost() string {
	if s.family == "" {
		return s.host
	}
	ips, err := net.DefaultResolver.LookupIP(context.Background(), s.family, s.host)
	if err != nil {
		return s.host
	}
	if s.dialer != nil {
		s.dialer.ServerName = cmp.Or(s.serverName, s.host)
	}
	return ips[0].String()
}

func (s *session) login() error {
	if s.password != nil {
		args := []string{"AUTH", *s.password}
		if s.user != "" {
			args = []string{"AUTH", s.user, *s.password}
		}
		if _, err := s.call(args...); err != nil {
			return failed("AUTH", err)
		}
	}
	if err := s.selectDB(); err != nil {
		return err
	}
	if s.protocol == 3 {
		if _, err := s.call("HELLO", "3"); err != nil {
			return failed("HELLO 3", err)
		}
	}
	if s.name != "" {
		if _, err := s.call("CLIENT", "SETNAME", s.name); err != nil {
			return failed("CLIENT SETNAME", err)
		}
	}
	return nil
}

func (s *session) selectDB() error {
	if s.conn.selectedDB == s.db {
		return nil
	}
	if _, err := s.call("SELECT", strconv.Itoa(s.db)); err != nil {
		return failed("SELECT "+strconv.Itoa(s.db), err)
	}
	s.conn.selectedDB = s.db
	return nil
}

// failed names the command in an error reply.
func failed(command string, err error) error {
	if isReply(err) {
		return fmt.Errorf("%s failed: %w", command, err)
	}
	return err
}

func isReply(err error) bool { return errors.As(err, new(resp.ErrorReply)) }

func (s *session) disconnect() {
	if s.conn == nil {
		return
	}
	s.lostTransaction = s.conn.inMulti || s.conn.watching
	_ = s.conn.Close()
	s.conn = nil
}

// reason describes an error of the system as the C library does.
func reason(err error) string {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return strings.ToUpper(errno.Error()[:1]) + errno.Error()[1:]
	}
	if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsNotFound {
		return "Name or service not known"
	}
	if network, ok := errors.AsType[net.Error](err); ok && network.Timeout() {
		return "Connection timed out"
	}
	return err.Error()
}
