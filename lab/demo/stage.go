package demo

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"redoubt/admin/monitor"
	"redoubt/lab/cluster"
)

// Config describes the cluster of the demo.
type Config struct {
	Program string // path of the redoubt binary
	Nodes   int    // 3 to 9
}

// askTimeout limits waiting for the status of a node. Paused nodes do not reply.
const askTimeout = 300 * time.Millisecond

// Stage is the cluster, its clients, and the current state of both.
type Stage struct {
	Cluster *cluster.Cluster
	Load    *Load

	say      func(monitor.Event)
	unfollow context.CancelFunc
	size     int // normal number of nodes; there can be one more while nodes are exchanged

	acting sync.Mutex    // held during an act
	victim *cluster.Node // the node that the last act of the story killed or isolated

	looking   sync.Mutex // held during Look, which may run at the same time as Close
	collector monitor.Collector

	mu          sync.Mutex // guards the following fields, and Cluster.Nodes for other goroutines
	leaderships []leadership
	cutOff      []*cluster.Node // the isolated nodes
}

// leadership is a node's log message that it has become the leader.
type leadership struct {
	node string
	term uint64
	at   time.Time
}

// Open starts the cluster and its clients. It reports events to say, which several goroutines call.
// The caller must close the Stage.
func Open(ctx context.Context, config Config, say func(monitor.Event)) (*Stage, error) {
	c, err := cluster.New(cluster.Config{
		Program: config.Program, Nodes: config.Nodes, Links: true,
		// Short, so that isolated nodes reply with an error while the user watches.
		Args: []string{"--command-timeout", "1s", "--shutdown-timeout", "2s"},
	})
	if err != nil {
		return nil, err
	}
	s := &Stage{Cluster: c, Load: &Load{}, say: say, size: config.Nodes}
	s.collector.Timeout = askTimeout
	for _, n := range c.Nodes {
		s.collector.Seeds = append(s.collector.Seeds, n.Addr)
	}
	following, cancel := context.WithCancel(context.Background())
	s.unfollow = cancel
	c.Follow(following, s.onEvent)
	starting, cancel := context.WithTimeout(ctx, actTimeout)
	defer cancel()
	if err := c.Start(starting); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	s.Load.began = time.Now()
	s.Load.Start(c.Nodes...)
	return s, nil
}

// Close waits for the current act, stops the clients and the processes, and removes all files.
func (s *Stage) Close() error {
	s.acting.Lock()
	defer s.acting.Unlock()
	s.unfollow()
	for _, n := range s.Cluster.Nodes {
		n.Kill() // before the clients stop, so that none waits for a reply
	}
	s.Load.Stop(s.Cluster.Nodes...)
	s.looking.Lock()
	s.collector.Close()
	s.looking.Unlock()
	return s.Cluster.Close()
}

// onEvent handles a line of a node's log.
func (s *Stage) onEvent(r cluster.Record) {
	switch {
	case r.Event == "leader" && r.Rest["leader"] == r.Node:
		var term uint64
		if _, err := fmt.Sscan(r.Rest["term"], &term); err != nil {
			return
		}
		s.mu.Lock()
		s.leaderships = append(s.leaderships, leadership{r.Node, term, r.Time})
		s.mu.Unlock()
		s.event(r.Time, monitor.LevelInfo, "%s leads in term %d", r.Node, term)
	case r.Event == "join" || r.Event == "repair":
		s.event(r.Time, monitor.LevelInfo, "%s: %s", r.Node, r.Message)
	case r.Event == "snapshot":
		s.event(r.Time, monitor.LevelInfo, "%s: %s, up to index %s", r.Node, r.Message, r.Rest["index"])
	}
}

func (s *Stage) event(at time.Time, level monitor.Level, format string, args ...any) {
	s.say(monitor.Event{At: at, Level: level, Text: fmt.Sprintf(format, args...)})
}

func (s *Stage) info(format string, args ...any) {
	s.event(time.Now(), monitor.LevelInfo, format, args...)
}

func (s *Stage) warn(format string, args ...any) {
	s.event(time.Now(), monitor.LevelWarn, format, args...)
}

// State is the state of a node, as far as the demo has caused it.
type State string

const (
	Up     State = "up"
	Down   State = "down"
	Paused State = "paused"
	Cut    State = "cut off"
)

// Look is the state of the stage at one moment.
type Look struct {
	monitor.Snapshot
	Counts
	Curve     []float64      // confirmed writes in each tenth of a second
	PerSecond map[string]int // confirmed writes, by node
	Nodes     []NodeLook
}

// NodeLook is the state of a node in a Look.
type NodeLook struct {
	ID, Addr string
	State    State
}

// Look asks all nodes for their state.
func (s *Stage) Look() Look {
	s.looking.Lock()
	defer s.looking.Unlock()
	l := Look{Snapshot: s.collector.Collect(), Counts: s.Load.Counts()}
	l.Curve, l.PerSecond = s.Load.Rates(time.Now())
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.Cluster.Nodes {
		state := Up
		switch {
		case !n.Running():
			state = Down
		case n.Paused():
			state = Paused
		case slices.Contains(s.cutOff, n):
			state = Cut
		}
		l.Nodes = append(l.Nodes, NodeLook{n.ID, n.Addr, state})
	}
	return l
}

// nodes returns the current nodes, for goroutines that do not change the cluster.
func (s *Stage) nodes() []*cluster.Node {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Cluster.Nodes
}

// leadershipAfter returns the first leader of a later term.
func (s *Stage) leadershipAfter(term uint64) (next leadership, found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.leaderships {
		if l.term > term {
			return l, true
		}
	}
	return leadership{}, false
}
