package server

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/fsm/rdb"
	"redoubt/fsm/registry"
	"redoubt/replica/memory"
	"redoubt/resp"
)

// MIGRATE reads values from this cluster, restores them on another server, and deletes them here.
// Other clients do not wait for it. If one changes a key meanwhile, the key stays and MIGRATE fails.
//
// It does not send the key again, and does not delete the copy. Clients of the target may have
// changed the copy already, and no command of Redis can rule this out.

// migration is one MIGRATE command.
type migration struct {
	server    *Server
	db        int
	keys      [][]byte
	addr      string
	login     []string // the arguments of AUTH
	targetDB  string
	timeout   time.Duration // for each request to the target
	keepsKeys bool          // COPY
	replaces  bool          // REPLACE
	// denial returns an error text if the user has lost the right. The target can delay every step.
	denial func() string

	values   *Buffers // counts the values that were read
	target   *resp.Client
	backlen  rdb.Backlen // of the target; 0: it was not asked
	hasMoved bool        // the target has accepted a key
	refusal  string      // the first error that the target has replied
	changed  [][]byte    // keys that the target has accepted, and that have changed here meanwhile
}

const (
	// maxMigrateTimeout limits how long the node waits for the target.
	maxMigrateTimeout = time.Minute
	// maxMigrateKeys and maxMigrateBytes limit how much is read and deleted at once. A single key may
	// be longer.
	maxMigrateKeys  = 1000
	maxMigrateBytes = 16 << 20
	// migrateWriteBytes is how many bytes of short commands share one write, and its timeout.
	migrateWriteBytes = 64 << 10
	// maxTargetBytes limits the replies of a target, in addition to targetReplyBytes for each key.
	maxTargetBytes   = 64 << 10
	targetReplyBytes = 256
)

func migrate(c *conn, args [][]byte, dst []byte) []byte {
	m, errText := c.parseMigration(args)
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	m.denial = func() string {
		spec := registry.Commands.Lookup(args[0])
		if d := c.denied(spec, args); d.Reason != acl.Allowed {
			return fsm.NoPermission(d, spec)
		}
		return ""
	}
	m.values = c.newBuffers()
	defer m.values.Hold(0)
	c.workOn(func(ctx context.Context) { errText = m.run(ctx) })
	problems := []string{errText, m.refusal}
	if len(m.changed) > 0 {
		problems = append(problems, resp.MigrateChanged(m.changed))
	}
	problems = slices.DeleteFunc(problems, func(text string) bool { return text == "" })
	switch {
	case len(problems) > 0:
		return resp.AppendError(dst, strings.Join(problems, "; "))
	case m.hasMoved:
		return resp.AppendOK(dst)
	}
	return resp.AppendSimple(dst, "NOKEY")
}

// run moves the keys. It returns the text of an error that has ended it early.
func (m *migration) run(ctx context.Context) (errText string) {
	// The values are read after the login. So other clients have less time to change them.
	exist := m.server.read(ctx, 0, commandOf(m.db, "EXISTS", m.keys...))
	if exist[0] == '-' || string(exist) == ":0\r\n" {
		return errorText(exist)
	}
	socket, err := m.server.settings.load().ClientDialer().Dial(ctx, net.Dialer{Timeout: m.timeout}, m.addr, m.timeout)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return resp.ErrMigrateRefused
	} else if err != nil {
		return resp.ErrMigrateConnect
	}
	m.target = resp.NewClient(socket, m.timeout)
	defer m.target.Close()
	stop := context.AfterFunc(ctx, func() { _ = m.target.Close() })
	defer stop()
	m.target.SetMaxBytes(m.maxReplyBytes())
	greeting := [][]string{{"SELECT", m.targetDB}}
	if m.login != nil {
		greeting = slices.Insert(greeting, 0, append([]string{"AUTH"}, m.login...))
	}
	for _, command := range greeting {
		m.target.Send(command...)
		if errText, refusal := m.receive(m.target.Flush()); refusal != nil || errText != "" {
			m.noteRefusal(refusal)
			return errText
		}
	}
	return m.move(ctx, m.keys)
}

func (m *migration) maxReplyBytes() int { return maxTargetBytes + targetReplyBytes*len(m.keys) }

// move moves some keys, in halves if they are too many or too long.
func (m *migration) move(ctx context.Context, keys [][]byte) (errText string) {
	values, fits, errText := m.read(ctx, keys)
	if fits && errText == "" {
		errText = m.adaptBacklens(values)
	}
	if fits && errText == "" {
		errText = m.denial() // after the read, the node knows users that are as new as the values
	}
	switch {
	case !fits:
		errText = m.move(ctx, keys[:len(keys)/2])
		if errText != "" {
			return errText
		}
		return m.move(ctx, keys[len(keys)/2:])
	case errText != "" && m.hasMoved:
		return resp.MigrateIncomplete(errText)
	case errText != "":
		return errText
	}
	accepted, converted, errText := m.send(values, true)
	if len(converted) > 0 && errText == "" {
		var more []fsm.Watch
		more, _, errText = m.send(converted, false)
		accepted = append(accepted, more...)
	}
	m.hasMoved = m.hasMoved || len(accepted) > 0
	if !m.keepsKeys && len(accepted) > 0 {
		if failure := m.delete(accepted); failure != "" {
			return resp.MigrateIncomplete(failure)
		}
	}
	return errText
}

func (c *conn) parseMigration(args [][]byte) (m migration, errText string) {
	m = migration{
		server:   c.server,
		db:       c.db,
		keys:     args[3:4],
		addr:     net.JoinHostPort(string(args[1]), string(args[2])),
		targetDB: string(args[4]),
	}
	timeoutMs, ok1 := resp.ParseInt(args[5])
	_, ok2 := resp.ParseInt(args[4])
	if !ok1 || !ok2 {
		return m, resp.ErrNotInteger
	}
	m.timeout = time.Duration(timeoutMs) * time.Millisecond
	if timeoutMs <= 0 {
		m.timeout = time.Second
	} else if timeoutMs > maxMigrateTimeout.Milliseconds() {
		m.timeout = maxMigrateTimeout
	}
	for rest := args[6:]; len(rest) > 0; rest = rest[1:] {
		switch {
		case isWord(rest[0], "copy"):
			m.keepsKeys = true
		case isWord(rest[0], "replace"):
			m.replaces = true
		case isWord(rest[0], "auth") && len(rest) > 1:
			m.login, rest = []string{string(rest[1])}, rest[1:]
		case isWord(rest[0], "auth2") && len(rest) > 2:
			m.login, rest = []string{string(rest[1]), string(rest[2])}, rest[2:]
		case isWord(rest[0], "keys") && len(rest) > 1:
			if len(args[3]) > 0 {
				return m, resp.ErrMigrateKeys
			}
			m.keys, rest = rest[1:], rest[len(rest)-1:]
		default:
			return m, resp.ErrSyntax
		}
	}
	return m, ""
}

// movedValue is the value of a key when it was read.
type movedValue struct {
	fsm.Watch
	dump, ttlMs []byte
}

// These are the memory of one key besides its value: in a batch, and while the target has not answered.
const batchedKeyBytes, movedKeyBytes = 4 * fsm.QueuedBytes, 256

// read returns the values of the existing keys. If fits is false, it must be called with fewer keys.
func (m *migration) read(ctx context.Context, keys [][]byte) (values []movedValue, fits bool, errText string) {
	maxBytes := maxMigrateBytes
	if len(keys) == 1 {
		maxBytes = fsm.MaxReplyBytes
	} else if len(keys) > maxMigrateKeys {
		return nil, false, ""
	}
	var permit memory.Permit
	defer permit.Release()
	m.admit(&permit, len(keys))
	var watches []fsm.Watch
	watch := commandOf(m.db, "WATCH", keys...)
	watch.Watched = &watches
	commands := append(make([]fsm.Command, 0, 1+2*len(keys)), watch)
	for _, key := range keys {
		commands = append(commands, commandOf(m.db, "DUMP", key), commandOf(m.db, "PTTL", key))
	}
	replies := m.server.read(ctx, maxBytes, commands...)
	m.values.Hold(min(len(replies), maxBytes) + len(keys)*movedKeyBytes)
	if replies[0] == '-' {
		return nil, true, errorText(replies)
	}
	if len(replies) > maxBytes {
		return nil, len(keys) == 1, resp.ErrReplyTooLong
	}
	nextReply(&replies)
	for _, watched := range watches {
		dump, ttl := nextReply(&replies), nextReply(&replies)
		errText = cmp.Or(errorText(dump), errorText(ttl))
		if errText != "" { // a limit was passed
			return nil, len(keys) == 1, errText
		}
		if _, payload, _ := bytes.Cut(dump, []byte("\r\n")); len(payload) > 2 {
			values = append(values, movedValue{watched, payload[:len(payload)-2], restoreTTL(ttl)})
		}
	}
	return values, true, ""
}

// restoreTTL converts a reply of PTTL. For RESTORE, 0 means that the key does not expire.
func restoreTTL(reply []byte) []byte {
	switch ms := reply[1 : len(reply)-2]; string(ms) {
	case "-1":
		return []byte("0")
	case "0", "-2": // the key may expire between DUMP and PTTL
		return []byte("1")
	default:
		return ms
	}
}

// send restores the values on the target, and returns those that it has accepted. As in Redis, a
// refused key does not stop the others. With mayConvert, it returns the values whose format the target
// does not know, in another format.
func (m *migration) send(
	values []movedValue, mayConvert bool,
) (accepted []fsm.Watch, converted []movedValue, errText string) {
	var err error
	unsent := 0
	for i, v := range values {
		restore := [][]byte{[]byte("RESTORE"), v.Key, v.ttlMs, v.dump}
		if m.replaces {
			restore = append(restore, []byte("REPLACE"))
		}
		err = m.target.SendBytes(restore...)
		unsent += len(v.Key) + len(v.dump)
		if err == nil && (unsent >= migrateWriteBytes || i == len(values)-1) {
			unsent, err = 0, m.target.Flush()
		}
		if err != nil {
			break
		}
	}
	for _, v := range values {
		switch errText, refusal := m.receive(err); {
		case errText != "":
			return accepted, nil, errText
		case refusal == nil:
			accepted = append(accepted, v.Watch)
		case mayConvert && refusal.Error() == resp.ErrDumpPayload && m.convert(&v):
			converted = append(converted, v)
		default:
			m.noteRefusal(refusal)
		}
	}
	return accepted, converted, ""
}

// convert gives a stream the format of Redis 7.0, and a hash whose fields expire that of Valkey. It
// returns false if the value has no other format.
func (m *migration) convert(v *movedValue) bool {
	if !m.holdCopies(v) {
		return false
	}
	before := v.dump
	v.dump = rdb.WithBacklen(rdb.ForValkey(rdb.ForRedis70(before)), m.backlen, math.MaxInt32)
	return !bytes.Equal(v.dump, before)
}

// holdCopies reports whether there is memory to convert a value.
func (m *migration) holdCopies(v *movedValue) bool {
	const copies = 3
	m.values.Hold(int(m.values.counted) + copies*len(v.dump))
	if m.values.IsClosed() {
		return false
	}
	m.server.heap.AwaitRoom(copies*len(v.dump), nil)
	return true
}

// adaptBacklens gives the few values that depend on it the form of the target. That would accept the other form too,
// and abort later.
func (m *migration) adaptBacklens(values []movedValue) (errText string) {
	for i := range values {
		v := &values[i]
		if rdb.BacklenOf(v.dump) == 0 {
			continue
		}
		if m.backlen == 0 {
			if errText := m.askBacklen(v.Key); errText != "" {
				return errText
			}
		}
		if !m.holdCopies(v) {
			return resp.ErrMigrateIO
		}
		v.dump = rdb.WithBacklen(v.dump, m.backlen, math.MaxInt32)
	}
	return ""
}

// askBacklen sets m.backlen. The name of its key begins like that of a value, so it has the same rights and hash tag.
func (m *migration) askBacklen(key []byte) (errText string) {
	m.target.SetMaxBytes(maxTargetBytes) // these replies are decoded
	defer m.target.SetMaxBytes(m.maxReplyBytes())
	var reply resp.Value
	for _, command := range rdb.BacklenProbe(string(key) + ":probe:" + newRunID()) {
		var err error
		if reply, err = m.target.Do(command...); err != nil {
			return resp.ErrMigrateIO
		}
		if reply.Err() != nil {
			m.noteRefusal(reply.Err())
			break
		}
	}
	if len(reply.Array) > rdb.BacklenProbeReply {
		m.backlen = rdb.BacklenOf([]byte(reply.Array[rdb.BacklenProbeReply].Str))
	}
	if m.backlen == 0 {
		return resp.MigrateUnknownForm(key)
	}
	return ""
}

// receive reads the reply to a command, unless sending has failed. After an error, nobody knows whether
// the target has executed the command.
func (m *migration) receive(sendErr error) (errText string, refusal error) {
	if sendErr != nil {
		return resp.ErrMigrateIO, nil
	}
	line, err := m.target.ReceiveLine() // a decoded array would take many times its length
	switch {
	case errors.As(err, new(resp.ErrorReply)):
		return "", err
	case err != nil || line != "+OK":
		return resp.ErrMigrateIO, nil
	}
	return "", nil
}

func (m *migration) noteRefusal(refusal error) {
	if refusal != nil {
		m.refusal = cmp.Or(m.refusal, resp.MigrateRefused(refusal.Error()))
	}
}

// admit waits for the memory of a batch. No client can delay that work.
func (m *migration) admit(p *memory.Permit, keys int) {
	m.server.budget.Acquire(p, memory.Small, keys*batchedKeyBytes, m.server.closing)
	p.SetBusy(true)
}

// delete deletes each key that has not changed since it was read.
func (m *migration) delete(accepted []fsm.Watch) (errText string) {
	var permit memory.Permit
	defer permit.Release()
	m.admit(&permit, len(accepted))
	errText = m.denial()
	if errText != "" {
		return errText
	}
	slices.SortFunc(accepted, func(a, b fsm.Watch) int { return bytes.Compare(a.Key, b.Key) })
	accepted = slices.CompactFunc(accepted, func(a, b fsm.Watch) bool { return bytes.Equal(a.Key, b.Key) })
	commands := make([]fsm.Command, len(accepted))
	for i, w := range accepted {
		commands[i] = fsm.Command{
			Proto: 2,
			Exec:  &fsm.Exec{Watches: accepted[i : i+1], Commands: []fsm.Command{commandOf(m.db, "DEL", w.Key)}},
		}
	}
	replies := m.server.execute(commands...)
	for _, w := range accepted {
		reply := nextReply(&replies)
		errText = errorText(reply)
		if errText != "" {
			return errText
		}
		if bytes.HasPrefix(reply, []byte("*-1")) {
			m.changed = append(m.changed, w.Key)
		}
	}
	return ""
}
