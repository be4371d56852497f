package peer

import (
	"context"
	"errors"
	"fmt"

	"redoubt/raft"
)

const (
	// maxServedCalls limits the RPCs that a node works on at the same time.
	maxServedCalls = 256
	// maxSmallBytes is the size up to which an RPC or an answer uses the control lane.
	maxSmallBytes = 16 << 10
)

// Errors of Call.
var (
	// ErrNotConnected means that the RPC was not sent.
	ErrNotConnected = errors.New("no connection")
	// ErrRPCRefused: the other node does not know the RPC, or has too many.
	ErrRPCRefused = errors.New("it has refused the question")
)

// callKey identifies an open call of Call.
type callKey struct {
	to raft.NodeID
	id uint64
}

// Call sends an RPC to the Handler.ServeRPC of another node, and waits for the answer until ctx
// ends. The RPC or the answer may be lost, so ctx needs a deadline.
func (t *Transport) Call(ctx context.Context, to raft.NodeID, method string, body []byte) ([]byte, error) {
	q, answer := callKey{to, t.callID.Add(1)}, make(chan ReplicaMessage, 1)
	t.mu.Lock()
	t.calls[q] = answer
	t.mu.Unlock()
	defer func() {
		t.mu.Lock()
		delete(t.calls, q)
		t.mu.Unlock()
	}()
	if !t.sendNow(to, ReplicaMessage{Type: MsgRPCRequest, ID: q.id, Data: [][]byte{[]byte(method), body}}) {
		return nil, ErrNotConnected
	}
	select {
	case m := <-answer:
		if m.Reject || len(m.Data) != 1 {
			return nil, ErrRPCRefused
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

// serveCall handles an RPC in its own goroutine, so that the connection reads on.
func (t *Transport) serveCall(from raft.NodeID, m ReplicaMessage) {
	reply := ReplicaMessage{Type: MsgRPCResponse, ID: m.ID, Reject: true}
	if t.config.Handler.ServeRPC == nil || len(m.Data) != 2 || t.serving.Load() >= maxServedCalls {
		t.sendNow(from, reply)
		return
	}
	t.serving.Add(1)
	t.spawn(func() {
		defer t.serving.Add(-1)
		if body, ok := t.config.Handler.ServeRPC(t.ctx, string(m.Data[0]), m.Data[1]); ok {
			reply.Reject, reply.Data = false, [][]byte{body}
		}
		t.sendNow(from, reply)
	})
}

// finishCall passes an answer to Call, if that still waits.
func (t *Transport) finishCall(from raft.NodeID, m ReplicaMessage) {
	t.mu.Lock()
	defer t.mu.Unlock()
	select {
	case t.calls[callKey{from, m.ID}] <- m:
	default:
	}
}
