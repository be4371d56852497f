package peer

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strconv"
	"sync/atomic"
	"time"

	"redoubt/internal/pace"
	"redoubt/internal/progress"
	"redoubt/raft"
	"redoubt/replica/valuefile"
	"redoubt/wal"
)

const (
	chunkBytes = 1 << 20
	// chunkHeaderBytes is the size of the checksum and the offset.
	chunkHeaderBytes = crcBytes + 8
	// windowBytes is how much may be sent before the receiver confirms it.
	windowBytes = 8 * chunkBytes
	// A transfer ends after snapshotTries attempts in a row without progress.
	snapshotTries = 10
	// The receiver reads its file at the beginning and at the end. It may take filePatience times
	// as long for this as for a chunk.
	filePatience = 10
)

// ErrGivenUp: this node has ended the transfer itself. Another transfer to the same peer has begun,
// the peer is no longer a member, or the node stops.
var ErrGivenUp = errors.New("peer: the transfer was given up")

var (
	// errRejected: the receiver does not accept this snapshot, and never will.
	errRejected   = errors.New("the receiver rejected the snapshot")
	errUnreadable = errors.New("the snapshot cannot be read")
)

// The names of the two sides of a transfer in Config.Tasks.
const (
	TaskSend    = "send"
	TaskReceive = "receive"
)

func (t *Transport) beginTask(name string, other raft.NodeID, doneBytes, totalBytes int64) *progress.Task {
	first := progress.Report{Task: name, Member: string(other), DoneBytes: doneBytes, TotalBytes: totalBytes}
	return t.config.Tasks.Begin(first)
}

// snapshotSend is one transfer.
type snapshotSend struct {
	peer     *peer
	message  raft.Message
	out      *valuefile.Outgoing
	cancel   context.CancelFunc
	finished chan struct{}
	acked    atomic.Int64 // bytes that the receiver has confirmed
}

// SendSnapshot sends out to m.To over a separate connection. After a break it continues where the
// receiver stopped. The receiver gets m, a MsgSnapshot, when the file is durable there. An earlier
// transfer to the same peer is given up.
//
// done is called once from another goroutine, unless Close comes first. After an error, which is
// already logged, the peer does not have the snapshot, or could not confirm it.
func (t *Transport) SendSnapshot(m raft.Message, out *valuefile.Outgoing, done func(err error)) {
	if m.Type != raft.MsgSnapshot || m.Snapshot == nil {
		panic(fmt.Sprintf("peer: not a snapshot message: %+v", m))
	}
	p := t.peerOf(m.To)
	if p == nil {
		t.spawn(func() { done(ErrGivenUp) })
		return
	}
	s := &snapshotSend{peer: p, message: m, out: out, finished: make(chan struct{})}
	var ctx context.Context
	ctx, s.cancel = context.WithCancel(p.ctx)
	p.mu.Lock()
	older := p.snapshot
	p.snapshot = s
	p.mu.Unlock()
	if older != nil {
		older.cancel()
	}
	started := t.spawn(func() {
		if older != nil {
			<-older.finished
		}
		err := s.run(ctx)
		s.cancel()
		p.mu.Lock()
		if p.snapshot == s {
			p.snapshot = nil
		}
		p.mu.Unlock()
		close(s.finished)
		done(err)
	})
	if !started {
		s.cancel()
	}
}

// run sends the snapshot and logs the result.
func (s *snapshotSend) run(ctx context.Context) error {
	log := s.peer.t.config.Log.With("peer", s.peer.id, "snapshot", s.out.Snapshot.ID, "bytes", s.out.Bytes())
	start := time.Now()
	err := s.send(ctx)
	if err == nil {
		log.Info("snapshot sent", "seconds", time.Since(start).Seconds())
		return nil
	}
	if ctx.Err() != nil {
		return ErrGivenUp
	}
	log.Warn("snapshot not sent", "err", err)
	if errors.Is(err, errUnreadable) || errors.Is(err, errRejected) && s.acked.Load() == s.out.Bytes() {
		s.check()
	}
	return err
}

// check reads the node's own file, because it could not be read, or because a receiver has refused
// the complete file. With a damaged file this node could not start again.
func (s *snapshotSend) check() {
	if err := s.out.Check(); err != nil && !wal.IsTransient(err) {
		s.peer.t.config.Handler.DiskFailed(fmt.Errorf("peer: snapshot for %s: %w", s.peer.id, err))
	}
}

// send repeats attempts until the snapshot is complete or rejected, there is no more progress, or
// ctx ends.
func (s *snapshotSend) send(ctx context.Context) error {
	file, err := s.out.Snapshot.OpenRaw()
	if err != nil {
		return fmt.Errorf("%w: %w", errUnreadable, err)
	}
	defer file.Close()
	var pause backoff
	for failures := 0; failures < snapshotTries; failures++ {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		before := s.acked.Load()
		err = s.attempt(ctx, file)
		if err == nil || errors.Is(err, errRejected) || errors.Is(err, errUnreadable) {
			return err
		}
		if s.acked.Load() > before {
			failures, pause = 0, backoff{}
		}
		pause.wait(ctx, nil)
	}
	return err
}

// attempt opens a connection, offers the snapshot, and sends what the receiver does not have yet.
func (s *snapshotSend) attempt(ctx context.Context, file io.ReaderAt) error {
	k, _, err := s.peer.dial(ctx, laneSnap)
	if err != nil {
		return err
	}
	defer k.close()
	stored, err := s.offer(k)
	if err != nil {
		return err
	}
	missing, sent := pace.Reader(ctx, s.out.Missing(file, stored)), sum(stored)
	timeout, size := s.peer.t.config.SnapshotTimeout, s.out.Bytes()
	s.acked.Store(sent)
	task := s.peer.t.beginTask(TaskSend, s.peer.id, sent, size)
	defer task.End()
	var frame []byte
	for s.acked.Load() < size {
		if sent < size && sent-s.acked.Load() < windowBytes {
			n := min(chunkBytes, size-sent)
			if frame, err = appendChunk(frame[:0], missing, sent, int(n)); err != nil {
				return err
			}
			if err := s.write(k, frame); err != nil {
				return err
			}
			sent += n
			continue
		}
		acked, err := readAck(k, timeout, s.acked.Load()+1, sent)
		if err != nil {
			return err
		}
		s.acked.Store(acked)
		task.Set(acked)
	}
	b, err := readLine(k, filePatience*timeout)
	if err == nil && string(b) != "+OK" {
		err = fmt.Errorf("%w: expected +OK, got %.64q", errProtocol, b)
	}
	return err
}

// offer returns how much the receiver has of each file.
func (s *snapshotSend) offer(k *link) (stored []int64, err error) {
	f, message := s.out.Snapshot, appendMessage(nil, &Message{Message: s.message})
	command := []string{offerSnapshot, string(message), f.ID, strconv.FormatInt(f.Size, 10)}
	if f.IsThin {
		command[0] = offerFiles
		command = append(command, s.out.Values.String())
	}
	if err := s.write(k, appendCommand(nil, command...)); err != nil {
		return nil, err
	}
	for _, size := range s.out.Sizes() {
		bytes, err := readAck(k, filePatience*s.peer.t.config.SnapshotTimeout, 0, size)
		if err != nil {
			return nil, err
		}
		stored = append(stored, bytes)
	}
	return stored, nil
}

func sum(numbers []int64) (total int64) {
	for _, n := range numbers {
		total += n
	}
	return total
}

// appendChunk appends a RAFT.CHUNK with the next n bytes of r.
func appendChunk(dst []byte, r io.Reader, offset int64, n int) ([]byte, error) {
	dst = append(dst, chunkPrefix...)
	dst = strconv.AppendInt(dst, int64(chunkHeaderBytes+n), 10)
	dst = append(dst, "\r\n"...)
	start := len(dst)
	dst = append(dst, make([]byte, chunkHeaderBytes+n)...)
	body := dst[start:]
	if _, err := io.ReadFull(r, body[chunkHeaderBytes:]); err != nil {
		return dst, fmt.Errorf("%w at %d: %w", errUnreadable, offset, err)
	}
	binary.LittleEndian.PutUint64(body[crcBytes:], uint64(offset))
	binary.LittleEndian.PutUint32(body, crc32.Checksum(body[crcBytes:], castagnoli))
	return append(dst, "\r\n"...), nil
}

func (s *snapshotSend) write(k *link, b []byte) error {
	if err := k.SetWriteDeadline(time.Now().Add(s.peer.t.config.SnapshotTimeout)); err != nil {
		return err
	}
	n, err := k.Write(b)
	s.peer.traffic.bytesOut.Add(uint64(n))
	return err
}

// readAck reads ":offset", which must be between low and high.
func readAck(k *link, timeout time.Duration, low, high int64) (int64, error) {
	b, err := readLine(k, timeout)
	if err != nil {
		return 0, err
	}
	digits, ok := bytes.CutPrefix(b, []byte(":"))
	n, err := strconv.ParseInt(string(digits), 10, 64)
	if !ok || err != nil || n < low || n > high {
		return 0, fmt.Errorf("%w: expected an offset from %d to %d, got %.64q", errProtocol, low, high, b)
	}
	return n, nil
}

// readLine reads one reply. For "-ERR …" it returns errRejected.
func readLine(k *link, timeout time.Duration) ([]byte, error) {
	if err := k.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return nil, err
	}
	b, err := k.reader.line()
	if err != nil {
		return nil, unexpected(err)
	}
	if text, ok := bytes.CutPrefix(b, []byte("-ERR ")); ok {
		return nil, fmt.Errorf("%w: %.256s", errRejected, text)
	}
	return b, nil
}
