package peer

import (
	"context"
	"errors"
	"fmt"

	"redoubt/raft"
)

const (
	// maxAnswering limits the questions that a node works on at the same time.
	maxAnswering = 256
	// maxSmallBytes is the size up to which a question or an answer uses the control lane.
	maxSmallBytes = 16 << 10
)

// Errors of Ask.
var (
	// ErrNotConnected means that the question was not sent.
	ErrNotConnected = errors.New("no connection")
	// ErrNoAnswer: the other node does not know the question, or has too many.
	ErrNoAnswer = errors.New("it has refused the question")
)

// question identifies an open call of Ask.
type question struct {
	to raft.NodeID
	id uint64
}

// Ask sends a question to the Handler.Answer of another node, and waits for the answer until ctx
// ends. The question or the answer may be lost, so ctx needs a deadline.
func (t *Transport) Ask(ctx context.Context, to raft.NodeID, topic string, body []byte) ([]byte, error) {
	q, answer := question{to, t.questionID.Add(1)}, make(chan ReplicaMessage, 1)
	t.mu.Lock()
	t.asked[q] = answer
	t.mu.Unlock()
	defer func() {
		t.mu.Lock()
		delete(t.asked, q)
		t.mu.Unlock()
	}()
	if !t.sendNow(to, ReplicaMessage{Type: MsgQuestion, ID: q.id, Data: [][]byte{[]byte(topic), body}}) {
		return nil, ErrNotConnected
	}
	select {
	case m := <-answer:
		if m.Reject || len(m.Data) != 1 {
			return nil, ErrNoAnswer
		}
		return m.Data[0], nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-t.ctx.Done():
		return nil, fmt.Errorf("this node has stopped: %w", t.ctx.Err())
	}
}

func (t *Transport) sendNow(to raft.NodeID, m ReplicaMessage) bool {
	defer t.Flush()
	return t.Send(Message{Message: raft.Message{To: to}, Replica: m})
}

// answer handles a question in its own goroutine, so that the connection reads on.
func (t *Transport) answer(from raft.NodeID, m ReplicaMessage) {
	reply := ReplicaMessage{Type: MsgAnswer, ID: m.ID, Reject: true}
	if t.config.Handler.Answer == nil || len(m.Data) != 2 || t.answering.Load() >= maxAnswering {
		t.sendNow(from, reply)
		return
	}
	t.answering.Add(1)
	t.spawn(func() {
		defer t.answering.Add(-1)
		if body, ok := t.config.Handler.Answer(t.ctx, string(m.Data[0]), m.Data[1]); ok {
			reply.Reject, reply.Data = false, [][]byte{body}
		}
		t.sendNow(from, reply)
	})
}

// answered passes an answer to Ask, if that still waits.
func (t *Transport) answered(from raft.NodeID, m ReplicaMessage) {
	t.mu.Lock()
	defer t.mu.Unlock()
	select {
	case t.asked[question{from, m.ID}] <- m:
	default:
	}
}
