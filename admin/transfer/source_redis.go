package transfer

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"strings"
	"time"

	"redoubt/resp"
)

// redisSource is a Redis that treats us as a replica. It sends an RDB file, and then every command
// that changes its data.
type redisSource struct {
	link         // for ordinary commands
	replica link // receives the file and the stream

	received position // the end of the spool; no history before the first snapshot
	spool    *spool
	buffer   []byte
	// isStreaming: the stream is wanted, so receive connects again after an error.
	isStreaming bool
	err         error // why the stream has ended for good

	guard  *resp.Guard
	reader *resp.Reader
	base   int64    // offset of the first byte of guard
	taken  position // after the last update
	db     int      // selected at the reader
	open   []dbCommand
	inside bool // of a transaction, whose commands so far are in open

	receivedAt, heardAt, ackedAt, failedAt, retryAt time.Time
}

// errSourceIsRedoubt: the address of the source leads to a node of redoubt.
type errSourceIsRedoubt struct{ history string }

func (errSourceIsRedoubt) Error() string {
	return "the source is a node of redoubt, not a Redis: redoubt follow copies one cluster to another"
}

func newRedisSource(p *process) (*redisSource, error) {
	s := &redisSource{
		link:    link{process: p, Server: p.Source},
		replica: link{process: p, Server: p.Source},
		buffer:  make([]byte, 256<<10),
	}
	s.accept, s.replica.accept = s.accepts, s.accepts
	p.receive = s.receiveSome
	var err error
	s.spool, err = p.newSpool()
	return s, err
}

func (s *redisSource) client() *link { return &s.link }

func (s *redisSource) close() {
	s.link.close()
	s.replica.close()
	s.spool.close()
}

func (s *redisSource) accepts(found info) error {
	switch {
	case found.isRedoubt():
		return errSourceIsRedoubt{found.history()}
	case s.received.history != "" && relationOf(found, s.received) >= isOlder:
		return errRestart
	}
	return nil
}

// relationOf follows the rules by which Redis accepts PSYNC. After a failover or a restart it has a
// new id, and knows up to which offset the old one is valid.
func relationOf(source info, at position) relation {
	end := number(source["master_repl_offset"])
	switch at.history {
	case source["master_replid"]:
	case source["master_replid2"]:
		end = number(source["second_repl_offset"]) - 1
	default:
		return isOther
	}
	switch {
	case at.offset > end:
		return isOlder
	case source["repl_backlog_active"] != "1" || at.offset+1 < number(source["repl_backlog_first_byte_offset"]):
		return hasGap
	}
	return continues
}

func (s *redisSource) check() error {
	replies, err := s.ask(selectDB(0), []string{"EXISTS", FollowKey})
	switch {
	case err != nil:
		return err
	case !s.info.isAtLeast(5, 0):
		return refuse("%s is Redis %s: the source must be Redis 5 or newer. Import an RDB file instead",
			s.addr, s.info["redis_version"])
	case replies[1].Int > 0:
		return refuse("%s is the target of redoubt follow, and its keys do not have their real expiry: run redoubt follow --release first", s.addr)
	case s.info["role"] == "slave" && s.Pause != 0:
		s.say("%s is a replica. It cannot hold back writes, so the cut-over needs --pause 0", s.addr)
	}
	rights := readRights
	if s.Pause != 0 {
		rights += ", " + pauseRights
	}
	// A user with a pattern for keys does not match this name. Such a user cannot compare all keys.
	if err := s.checkRights(rights, MigrateKey); err != nil {
		return err
	}
	return s.insist(func() error {
		_, err := s.demand([]string{"MULTI"}, []string{"EXEC"})
		if resp.ErrorCode(err) == "NOPERM" || resp.ErrorCode(err) == "EXECABORT" {
			return refuse("the user lacks the right to EXEC (%v): add it with ACL SETUSER, or use another user", err)
		}
		return err
	})
}

func (s *redisSource) stop() {
	s.replica.close()
	s.isStreaming, s.err, s.received, s.failedAt = false, nil, position{}, time.Time{}
}

func (s *redisSource) relation(at position) (relation, error) {
	found, err := s.askInfo()
	return relationOf(found, at), err
}

// psync asks for the stream after s.received, or for a snapshot. It returns the words of the reply.
func (s *redisSource) psync(id, next string) ([]string, error) {
	abilities := []string{"REPLCONF", "capa", "eof", "capa", "psync2"}
	if s.replica.info.valkeyVersion() >= 9 { // otherwise it uses a format without the expiry of hash fields, and fails
		abilities = append(abilities, "version", "9.0.0")
	}
	if _, err := s.replica.demand(abilities); err != nil {
		return nil, err
	}
	if err := s.replica.send([]string{"PSYNC", id, next}); err != nil {
		return nil, err
	}
	line, err := s.replica.conn.ReceiveLine()
	if resp.ErrorCode(err) != "" && !mayPass(err) {
		err = refuse("PSYNC: %v. The user needs PSYNC and REPLCONF. If the provider forbids them, import an RDB file",
			err)
	}
	if resp.ErrorCode(err) == "NOMASTERLINK" {
		err = fmt.Errorf("it is a replica that has lost its master: %w", err)
	}
	return append(strings.Fields(line), "", "", ""), classify(err)
}

func (s *redisSource) snapshot(into *spool) (file *io.SectionReader, err error) {
	s.replica.close()
	s.isStreaming = false
	err = s.replica.insist(func() error {
		words, err := s.psync("?", "-1")
		if err != nil {
			return err
		}
		if words[0] != "+FULLRESYNC" {
			return fmt.Errorf("unknown reply to PSYNC: %.100q", words[0])
		}
		// From here on, only this history is accepted, also if the file does not arrive.
		s.received = position{history: words[1], offset: number(words[2])}
		file, err = s.replica.receiveFile(into)
		return err
	})
	if err != nil {
		return nil, err
	}
	s.link.close() // the next connection checks that it reaches the same history
	return file, s.start(s.received)
}

func (s *redisSource) snapshotAt(fields map[string]string) (position, error) {
	s.db = int(max(number(fields["repl-stream-db"]), 0))
	s.taken.db = s.db
	return s.taken, nil
}

func (s *redisSource) seek(at position) error {
	s.replica.close()
	s.link.close()
	return s.start(at)
}

func (s *redisSource) start(at position) error {
	limits := resp.DefaultLimits()
	limits.MaxArgs, limits.MaxBulkBytes, limits.MaxCommandBytes = math.MaxInt32, math.MaxInt32, math.MaxInt32
	s.guard = resp.NewGuard(s.spool, limits)
	s.reader = resp.NewReader(s.guard)
	s.received, s.taken, s.base, s.db, s.open, s.inside = at, at, at.offset, at.db, nil, false
	s.isStreaming, s.err, s.heardAt, s.ackedAt, s.retryAt = true, nil, s.World.Now(), time.Time{}, time.Time{}
	return s.spool.reset()
}

// receiveSome keeps the buffers of the source short while the target is busy.
func (s *redisSource) receiveSome() {
	if s.since(s.receivedAt) >= 20*time.Millisecond {
		s.receiveFor(time.Millisecond)
	}
}

// receiveFor moves the bytes that have arrived to the spool. It waits at most a time for the first
// ones. After a broken connection it connects again at once, while the backlog still has the rest.
func (s *redisSource) receiveFor(wait time.Duration) {
	if !s.isStreaming || s.err != nil || s.World.Now().Before(s.retryAt) {
		return
	}
	isNew := s.replica.conn == nil
	err := s.replica.try(func() error {
		if isNew {
			if err := s.resume(); err != nil {
				return err
			}
		}
		return s.drain(wait)
	})
	s.receivedAt = s.World.Now()
	switch {
	case err == nil:
		s.failedAt = time.Time{}
	case !isTemporary(err):
		s.err = err
	case s.failedAt.IsZero():
		s.failedAt = s.World.Now()
	default:
		s.err, s.retryAt = s.waits(s.failedAt, err), s.World.Now().Add(100*time.Millisecond)
	}
}

func (s *redisSource) resume() error {
	if relationOf(s.replica.info, s.received) != continues {
		return errRestart
	}
	words, err := s.psync(s.received.history, decimal(s.received.offset+1))
	if err != nil {
		return err
	}
	if words[0] != "+CONTINUE" {
		return errRestart
	}
	s.heardAt, s.ackedAt = s.World.Now(), time.Time{}
	if words[1] != "" { // the source may have a new id, which is also valid for the older bytes
		s.received.history = words[1]
	}
	return nil
}

func (s *redisSource) drain(wait time.Duration) error {
	conn := s.replica.conn
	if s.since(s.ackedAt) >= time.Second { // without this, the source closes the connection
		s.ackedAt = s.World.Now()
		conn.SetTimeout(s.Timeout)
		// With the real offset, WAIT would count us as a copy, and FAILOVER could make us the master.
		if err := s.replica.send([]string{"REPLCONF", "ACK", "0"}); err != nil {
			return err
		}
	}
	conn.SetTimeout(wait)
	for range 64 {
		n, err := conn.Raw().Read(s.buffer)
		if n > 0 {
			s.heardAt = s.World.Now()
			s.received.offset += int64(n)
			if _, err := s.spool.Write(s.buffer[:n]); err != nil {
				return err
			}
		}
		if errors.Is(err, os.ErrDeadlineExceeded) && s.since(s.heardAt) < s.Timeout {
			// A master sends PING every ten seconds.
			return nil
		}
		if err != nil || n < 4<<10 {
			return classify(err)
		}
		conn.SetTimeout(time.Millisecond)
	}
	return nil
}

func (s *redisSource) next(wait time.Duration) (update, error) {
	u, err := s.parse()
	if err != nil || u.end.offset > s.taken.offset {
		s.taken = u.end
		return u, err
	}
	if s.err != nil { // only now, because the spool may have the last writes of a source that is gone
		return u, s.err
	}
	if pause := s.retryAt.Sub(s.World.Now()); pause > 0 {
		s.World.Sleep(pause)
	}
	s.receiveFor(wait)
	u, err = s.parse()
	s.taken = u.end
	return u, err
}

// parse returns the complete transactions in the spool, up to the size of a batch.
func (s *redisSource) parse() (update, error) {
	u := update{end: s.taken}
	u.end.history = s.received.history
	for len(u.commands) < maxBatchCommands && u.end.offset-s.taken.offset < maxBatchBytes {
		found, err := s.reader.ReadPipeline(1, 1)
		if errors.Is(err, errSpoolEmpty) {
			break
		}
		if err != nil {
			return u, fmt.Errorf("the replication stream after offset %d: %w", u.end.offset, err)
		}
		args := make([]string, len(found[0]))
		for i, arg := range found[0] {
			args[i] = string(arg)
		}
		switch name := strings.ToUpper(args[0]); name {
		case "MULTI", "EXEC":
			s.inside = name == "MULTI"
		case "PING", "REPLCONF":
		case "SELECT":
			s.db = int(number(args[len(args)-1]))
		default:
			s.open = appendOfReplica(s.open, s.db, args)
		}
		if !s.inside {
			u.commands, s.open = append(u.commands, s.open...), nil
			u.end.offset, u.end.db = s.base+s.guard.BytesRead()-int64(s.guard.Buffered()), s.db
		}
	}
	return u, nil
}

func (s *redisSource) head() (int64, error) {
	found, err := s.readInfo()
	if err == nil {
		err = s.accepts(found)
	}
	return number(found["master_repl_offset"]), err
}

func (s *redisSource) hold(pause time.Duration) (head int64, canRead bool, err error) {
	found, err := s.askInfo()
	switch {
	case err != nil:
		return 0, false, err
	case found["role"] == "slave" && pause != 0:
		return 0, false, refuse("the source is a replica, so it cannot hold back writes: stop the clients that write to its master, and use --pause 0")
	case found["role"] == "slave":
		head, err = s.awaitMaster(found)
		return head, true, err
	}
	// A Redis whose memory is full refuses every transaction, so only old versions get one.
	commands := [][]string{{"CLIENT", "PAUSE", decimal(pause.Milliseconds()), "WRITE"}, {"INFO"}}
	canRead = pause == 0 || found.isAtLeast(6, 2)
	if pause == 0 {
		commands = commands[1:]
	} else if !canRead { // it holds back all commands, also INFO
		commands = [][]string{{"MULTI"}, {"INFO"}, commands[0][:3], {"EXEC"}}
	}
	err = s.insist(func() error {
		replies, err := s.demand(commands...)
		if err == nil {
			last := replies[len(replies)-1]
			found, err = parseInfo(cmp.Or(last.Str, at(last, 0).Str)), at(last, 1).Err()
		}
		if resp.ErrorCode(err) != "" && !isTemporary(err) {
			return refuse("the source cannot hold back writes: %v. Stop the clients that write, and use --pause 0", err)
		}
		if err == nil && found["role"] != "master" {
			return errRestart
		}
		return err
	})
	return number(found["master_repl_offset"]), canRead, err
}

// awaitMaster returns the offset of a replica after its master has sent something. A link that is
// called "up" may have been silent for a minute, but a master sends PING every ten seconds.
func (s *redisSource) awaitMaster(before info) (head int64, err error) {
	s.say("waiting for a sign of life from the master of %s", s.addr)
	began := s.World.Now()
	for now := before; err == nil; now, err = s.askInfo() {
		if now["master_link_status"] != "up" || s.since(began) > s.Timeout {
			return 0, refuse("%s is a replica that has lost its master, so it may lack confirmed writes: repair its link and run this command again, or import from the master", s.addr)
		}
		head = number(now["master_repl_offset"])
		if head > number(before["master_repl_offset"]) {
			return head, nil
		}
		s.World.Sleep(20 * time.Millisecond)
		if s.ctx.Err() != nil {
			return 0, s.ctx.Err()
		}
	}
	return 0, err
}

func (s *redisSource) unhold() {
	if s.info.isAtLeast(6, 2) {
		_ = s.tryThrice((*link).unpause)
	}
}
