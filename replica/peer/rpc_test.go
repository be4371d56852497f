package peer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
)

// echoes answers the method "echo". The method "wait" gets its answer when the node stops.
func echoes(waits chan<- struct{}) func(*Config) {
	return func(c *Config) {
		c.Handler.ServeRPC = func(ctx context.Context, method string, body []byte) ([]byte, bool) {
			if method == "wait" {
				waits <- struct{}{}
				<-ctx.Done()
			}
			return body, method == "echo"
		}
	}
}

func TestEachRPCGetsItsResponse(t *testing.T) {
	t.Parallel()
	waits := make(chan struct{}, 1)
	n1, n2 := start(t, "n1", "", nil), start(t, "n2", "", echoes(waits))
	n1.dials(t, n2)
	n2.dials(t, n1)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var slow, quick sync.WaitGroup
	slow.Go(func() {
		if _, err := n1.Call(ctx, "n2", "wait", nil); !errors.Is(err, context.Canceled) {
			t.Errorf("a question without an answer: %v", err)
		}
	})
	receive(t, waits)
	for i := range 20 {
		quick.Go(func() {
			body := bytes.Repeat(fmt.Append(nil, i), i*maxSmallBytes/10)
			if got, err := n1.Call(ctx, "n2", "echo", body); err != nil || !bytes.Equal(got, body) {
				t.Errorf("question %d: %.20q, %v", i, got, err)
			}
		})
	}
	quick.Wait()
	if _, err := n1.Call(ctx, "n2", "something new", nil); err != ErrRPCRefused {
		t.Errorf("an unknown topic: %v", err)
	}
	if _, err := n2.Call(ctx, "n1", "echo", nil); err != ErrRPCRefused {
		t.Errorf("a node without a handler: %v", err)
	}
	if _, err := n1.Call(ctx, "n3", "echo", nil); err != ErrNotConnected {
		t.Errorf("an unknown node: %v", err)
	}
	cancel()
	slow.Wait()
	expectNone(t, "a message for Raft", n1.messages)
	expectNone(t, "a message for Raft", n2.messages)
}

func TestOnlyTheAskedNodeAnswers(t *testing.T) {
	t.Parallel()
	n1, answer := start(t, "n1", "", nil), make(chan ReplicaMessage, 1)
	n1.calls[callKey{"n2", 7}] = answer
	n1.finishCall("n3", ReplicaMessage{ID: 7})
	n1.finishCall("n2", ReplicaMessage{ID: 8})
	expectNone(t, "a wrong answer", answer)
}
