package transfer

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"redoubt/resp"
)

// link is a connection to one address of a server. After an error it connects to the next address.
type link struct {
	*process
	Server
	// accept checks who answers on a new connection.
	accept func(info) error

	conn Conn
	addr string
	next int  // index of the address to try next
	info info // from the last connection that was accepted
	// restarts counts how often another Redis process has answered. It knows neither our cursors nor
	// our pause.
	restarts int
}

// temporary is an error after which another attempt may succeed.
type temporary struct{ error }

func (e temporary) Unwrap() error { return e.error }

func isTemporary(err error) bool { return errors.As(err, new(temporary)) }

// mayPass reports whether an error reply is about the state of the server and not about the command.
func mayPass(err error) bool {
	text := strings.TrimPrefix(err.Error(), "EXECABORT Transaction discarded because of: ")
	first, _, _ := strings.Cut(text, " ")
	passing := strings.Fields(
		"BUSY CLUSTERDOWN LOADING MASTERDOWN MISCONF NOMASTERLINK NOREPLICAS NOTEXECUTED OOM READONLY TRYAGAIN UNCERTAIN")
	return slices.Contains(passing, first) ||
		strings.HasPrefix(text, "ERR max number of clients") || text == resp.ErrTooManySyncs
}

// classify marks errors of the network, and error replies that may pass, as temporary.
func classify(err error) error {
	switch {
	case err == nil || errors.As(err, new(*Refusal)) || resp.ErrorCode(err) != "" && !mayPass(err):
		return err
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		return temporary{errors.New("the connection was closed")}
	}
	return temporary{err}
}

func (l *link) close() {
	if l.conn != nil {
		_ = l.conn.Close() // nothing is left to send
		l.conn = nil
	}
}

func (l *link) connect() error {
	l.addr = l.Addrs[l.next%len(l.Addrs)]
	l.next++
	conn, err := l.Dial(l.addr)
	if err != nil {
		return classify(err)
	}
	l.conn = conn
	l.conn.SetTimeout(l.Timeout)
	found, err := l.readInfo()
	if err == nil && found.isRedoubt() {
		// READWRITE makes reads linearizable. After such a read, the node knows its history.
		if _, err = l.demand([]string{"READWRITE"}, []string{"DBSIZE"}); err == nil {
			found, err = l.readInfo()
		}
	}
	if err == nil {
		err = l.accept(found)
	}
	if err != nil {
		return err
	}
	if l.info != nil && !found.isRedoubt() && found["run_id"] != l.info["run_id"] {
		l.restarts++
	}
	l.info = found
	return nil
}

// try calls attempt with an open connection. After an error the connection is closed.
func (l *link) try(attempt func() error) (err error) {
	if l.conn == nil {
		err = l.connect()
	}
	if err == nil {
		err = attempt()
	}
	if err != nil {
		l.close()
		return fmt.Errorf("%s: %w", l.addr, err)
	}
	return nil
}

// insist repeats try until it succeeds or its error is not temporary.
func (l *link) insist(attempt func() error) error {
	var failedAt time.Time
	for failures := 0; ; failures++ {
		l.receive()
		err := l.try(attempt)
		if !isTemporary(err) {
			return err
		}
		if failures == 0 { // a single broken connection needs neither a pause nor a line
			failedAt = l.World.Now()
			continue
		}
		if err := l.waits(failedAt, err); err != nil {
			return err
		}
		l.World.Sleep(min(time.Duration(failures)*20*time.Millisecond, time.Second))
	}
}

// retry is insist for an attempt that has a result.
func retry[T any](l *link, attempt func() (T, error)) (result T, err error) {
	err = l.insist(func() (err error) {
		result, err = attempt()
		return err
	})
	return result, err
}

// tryThrice repeats try a few times without a pause, for work that must not wait for a server.
func (l *link) tryThrice(attempt func(*link) error) (err error) {
	for range 3 {
		if err = l.try(func() error { return attempt(l) }); err == nil {
			break
		}
	}
	return err
}

// send sends commands on the open connection, and reads no reply.
func (l *link) send(commands ...[]string) error {
	for _, args := range commands {
		l.conn.Send(args...)
	}
	return classify(l.conn.Flush())
}

// exchange sends commands on the open connection and returns their replies, error replies too. A
// reply that may pass is returned as a temporary error.
func (l *link) exchange(commands ...[]string) ([]resp.Value, error) {
	if err := l.send(commands...); err != nil {
		return nil, err
	}
	replies := make([]resp.Value, len(commands))
	for i := range replies {
		v, err := l.conn.Receive()
		if err == nil && v.Err() != nil && mayPass(v.Err()) {
			err = v.Err()
		}
		if err != nil {
			return nil, classify(err)
		}
		replies[i] = v
	}
	return replies, nil
}

// demand is like exchange, but any error reply is an error.
func (l *link) demand(commands ...[]string) ([]resp.Value, error) {
	replies, err := l.exchange(commands...)
	for i, v := range replies {
		if v.Err() != nil {
			return nil, fmt.Errorf("%s: %w", commands[i][0], v.Err())
		}
	}
	return replies, err
}

// ask is exchange with retries. The commands may be executed more than once.
func (l *link) ask(commands ...[]string) ([]resp.Value, error) {
	return retry(l, func() ([]resp.Value, error) { return l.exchange(commands...) })
}

// require is demand with retries.
func (l *link) require(commands ...[]string) ([]resp.Value, error) {
	return retry(l, func() ([]resp.Value, error) { return l.demand(commands...) })
}

// askIn executes a command in a database, with retries. An error reply is an error.
func (l *link) askIn(db int, args ...string) (resp.Value, error) {
	replies, err := l.require(selectDB(db), args)
	if err != nil {
		return resp.Value{}, err
	}
	return replies[1], nil
}

// receiveFile receives the file that follows SYNC or PSYNC.
func (l *link) receiveFile(into *spool) (*io.SectionReader, error) {
	r, err := l.conn.ReceiveFile()
	if err != nil {
		return nil, classify(err)
	}
	return l.fill(into, r)
}

func selectDB(db int) []string { return []string{"SELECT", strconv.Itoa(db)} }

func (l *link) readInfo() (info, error) {
	replies, err := l.demand([]string{"INFO"})
	if err != nil {
		return nil, err
	}
	return parseInfo(replies[0].Str), nil
}

// askInfo is readInfo with retries.
func (l *link) askInfo() (info, error) { return retry(l, l.readInfo) }

// nowMs returns the time of the server.
func (l *link) nowMs() (int64, error) {
	replies, err := l.ask([]string{"TIME"})
	if err != nil {
		return 0, err
	}
	return number(at(replies[0], 0).Str)*1000 + number(at(replies[0], 1).Str)/1000, replies[0].Err()
}

// at returns an element of an array, or the zero Value if the array is shorter.
func at(v resp.Value, i int) resp.Value {
	if i < len(v.Array) {
		return v.Array[i]
	}
	return resp.Value{}
}

// field returns the value after a name in an array of names and values.
func field(v resp.Value, name string) resp.Value {
	for i := 0; i < len(v.Array); i += 2 {
		if v.Array[i].Str == name {
			return at(v, i+1)
		}
	}
	return resp.Value{}
}

// number returns 0 if text is no number.
func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

func decimal(n int64) string { return strconv.FormatInt(n, 10) }

// unpause ends CLIENT PAUSE. If the server cannot be reached, the pause ends by itself.
func (l *link) unpause() error {
	_, err := l.demand([]string{"CLIENT", "UNPAUSE"})
	return err
}
