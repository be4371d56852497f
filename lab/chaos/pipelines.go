package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"time"

	"redoubt/internal/await"
	"redoubt/lab/cluster"
	"redoubt/lab/probe"
	"redoubt/resp"
)

// pipelines is a workload whose clients send short pipelines at a steady rate, and do not wait for replies.
// Each connection has its own list. A write appends its own number to it, and a read asks for the last number.
type pipelines struct {
	*notes
	transcripts []*transcript // of this round
	witnesses   sync.WaitGroup
}

const (
	// maxPipelineCommands fit into one packet. So the node knows that they belong together.
	maxPipelineCommands = 4
	// maxSendTime is longer than the nodes' --command-timeout. So commands also follow those that have failed.
	maxSendTime = 3 * time.Second
	// witnessPause is the time between two reads of a witness.
	witnessPause = 20 * time.Millisecond
)

func (p *pipelines) run(ctx context.Context, all clients) {
	p.transcripts = nil
	all.run(ctx, len(all.nodes), func(c *client) time.Duration {
		conn, err := c.Node().Dial(probe.DialTimeout)
		if err != nil {
			return probe.RefusedPause
		}
		defer conn.Close()
		t := &transcript{key: fmt.Sprintf("pipelines:%d:%d:%d", all.round, c.number, c.steps), node: c.Node().ID}
		p.mu.Lock()
		p.transcripts = append(p.transcripts, t)
		p.mu.Unlock()
		s := &sender{client: c, transcript: t, conn: conn}
		for _, n := range all.nodes {
			if n != c.Node() {
				confirmed := make(chan int)
				defer close(confirmed)
				s.witnesses = append(s.witnesses, confirmed)
				p.witnesses.Go(func() { p.witness(ctx, n, t, confirmed) })
			}
		}
		s.run(ctx)
		return probe.RefusedPause
	})
	p.witnesses.Wait()
}

// witness reads the list at another node as soon as a write is confirmed.
func (p *pipelines) witness(ctx context.Context, n *cluster.Node, t *transcript, confirmed <-chan int) {
	c := caller{Nodes: []*cluster.Node{n}}
	defer c.Disconnect()
	c.Connect() // now, so that the first read does not wait for it
	for number := range confirmed {
		if v, out := c.Command(probe.ReplyTimeout, "LINDEX", t.key, "-1"); out.Result == probe.Acknowledged {
			p.mu.Lock()
			t.remoteReads = append(t.remoteReads, remoteRead{n.ID, number, v})
			p.mu.Unlock()
		}
		_ = await.Time(ctx, witnessPause)
	}
}

// sender uses one connection.
type sender struct {
	*client
	*transcript
	conn      *resp.Client
	witnesses []chan<- int
	replies   int
}

// run sends for some time, and then waits for the remaining replies. It ends early if the connection breaks.
func (s *sender) run(ctx context.Context) {
	// With the longest gap, a node sees where a pipeline ends, and may use the errors that libraries repeat.
	gap := []time.Duration{2 * time.Millisecond, 5 * time.Millisecond, 20 * time.Millisecond}[s.rng.IntN(3)]
	writePercent := []int{10, 50, 100}[s.rng.IntN(3)]
	end := time.Now().Add(between(s.rng, 0, maxSendTime))
	for ctx.Err() == nil && time.Now().Before(end) {
		if s.send(writePercent) != nil {
			break
		}
		next := time.Now().Add(gap)
		for wait := gap; wait > 0; wait = time.Until(next) {
			if err := s.receive(wait); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
				return
			}
		}
	}
	for s.replies < len(s.commands) {
		if s.receive(probe.ReplyTimeout) != nil {
			return
		}
	}
}

// send sends one pipeline.
func (s *sender) send(writePercent int) error {
	first := len(s.commands)
	for range 1 + s.rng.IntN(maxPipelineCommands) {
		isWrite := s.rng.IntN(100) < writePercent
		if isWrite {
			s.conn.Send("RPUSH", s.key, strconv.Itoa(len(s.commands)))
		} else {
			s.conn.Send("LINDEX", s.key, "-1")
		}
		s.commands = append(s.commands, sentCommand{isWrite: isWrite, pipeline: first})
	}
	s.conn.SetTimeout(probe.ReplyTimeout)
	return s.conn.Flush()
}

// receive waits for one reply. It passes a confirmed write to the witnesses that are idle.
func (s *sender) receive(timeout time.Duration) error {
	s.conn.SetTimeout(timeout)
	v, err := s.conn.Receive()
	if err != nil {
		return err
	}
	if s.replies == len(s.commands) {
		s.surplus = append(s.surplus, v)
		return nil
	}
	number := s.replies
	s.commands[number].reply = v
	s.replies++
	if s.commands[number].isConfirmedWrite() {
		for _, confirmed := range s.witnesses {
			select {
			case confirmed <- number:
			default:
			}
		}
	}
	return nil
}

// verify checks each connection, and deletes its list. Otherwise a long run would collect millions of numbers.
func (p *pipelines) verify(ctx context.Context, c *caller, _ []probe.Operation) error {
	for _, t := range p.transcripts {
		lists, err := c.Retry(ctx, []string{"LRANGE", t.key, "0", "-1"})
		if err != nil {
			return fmt.Errorf("LRANGE: %w", err)
		}
		if err := t.check(probe.Texts(lists[0])); err != nil {
			p.mistake("%s through %s: %v", t.key, t.node, err)
			continue
		}
		for _, command := range t.commands {
			p.counts[command.outcome()]++
		}
		p.counts["read elsewhere"] += len(t.remoteReads)
		if _, err := c.Retry(ctx, []string{"DEL", t.key}); err != nil {
			return fmt.Errorf("DEL: %w", err)
		}
	}
	return nil
}
