package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"redoubt/internal/await"
)

// AwaitEqualState waits until all nodes have applied everything that was acknowledged before the
// call, and have reported the same state at the same index. If two states differ, it returns a
// *DivergedError. The nodes may continue to apply entries. Even without clients, the leader appends
// entries when keys expire.
func (c *Cluster) AwaitEqualState(ctx context.Context) error {
	a := newAgreement(len(c.Nodes))
	err := await.Done(ctx, "equal states", func() (bool, error) {
		c.ask(a.answers)
		return a.reached()
	})
	var diverged *DivergedError
	if err != nil && !errors.As(err, &diverged) {
		err = fmt.Errorf("%w; %s", err, a)
	}
	return err
}

// statePatience is longer than a node waits for its own applier. Callers of AwaitEqualState must
// not have paused nodes.
const statePatience = 5 * time.Second

// ask asks all nodes at the same time. If a node returns an error, its previous status is kept.
func (c *Cluster) ask(answers []answer) {
	var wg sync.WaitGroup
	for i, n := range c.Nodes {
		wg.Go(func() {
			s, err := n.status(statePatience)
			answers[i].err = err
			if err == nil {
				answers[i].status = s
			}
			answers[i].node = n.ID
		})
	}
	wg.Wait()
}

// answer is the last status of a node.
type answer struct {
	node   string
	status Status // zero = none yet
	err    error  // error of the last request
}

func (a answer) String() string {
	s := &a.status
	figures := fmt.Sprintf("%s in term %d, leader %q, last %d, persisted %d, commit %d, applied %d, hash %s at %d, %d pending",
		s.Role, s.Term, s.Leader, s.LastIndex, s.PersistedIndex, s.CommitIndex, s.AppliedIndex, s.StateHash, s.StateHashIndex, s.Pending)
	switch {
	case a.err == nil:
		return a.node + ": " + figures
	case s.Node == "":
		return fmt.Sprintf("%s: %v", a.node, a.err)
	}
	return fmt.Sprintf("%s: %v; before that %s", a.node, a.err, figures)
}

// agreement compares the states of nodes whose status is not read at the same moment.
type agreement struct {
	answers []answer
	// goal is the last index in the log of the leader with the highest term. By Leader Completeness,
	// that log contains everything that was acknowledged before. If another leader follows, entries
	// that were not committed may disappear, so setGoal then sets a new goal.
	term, goal uint64
	hashes     map[uint64]map[string]string // by index and node
}

func newAgreement(nodes int) *agreement {
	return &agreement{answers: make([]answer, nodes), hashes: map[uint64]map[string]string{}}
}

// reached evaluates the current answers. It returns true if all nodes had the same state at an
// index that is not before the goal.
func (a *agreement) reached() (bool, error) {
	a.setGoal()
	for i := range a.answers {
		if a.answers[i].err != nil {
			continue
		}
		s := &a.answers[i].status
		if a.hashes[s.StateHashIndex] == nil {
			a.hashes[s.StateHashIndex] = map[string]string{}
		}
		at := a.hashes[s.StateHashIndex]
		at[s.Node] = s.StateHash
		for node, hash := range at {
			if hash != s.StateHash {
				return false, &DivergedError{Index: s.StateHashIndex, Nodes: [2]string{node, s.Node}, Hashes: [2]string{hash, s.StateHash}}
			}
		}
	}
	if a.goal == 0 {
		return false, nil
	}
	for index, at := range a.hashes {
		if index >= a.goal && len(at) == len(a.answers) {
			return true, nil
		}
	}
	return false, nil
}

// setGoal needs the answers of all nodes, because only the terms of the others show that a leader
// was replaced.
func (a *agreement) setGoal() {
	var leader, highest Status
	for _, n := range a.answers {
		if n.err != nil {
			return
		}
		if n.status.Term > highest.Term {
			highest = n.status
		}
		if n.status.Role == "leader" && n.status.Term > leader.Term {
			leader = n.status
		}
	}
	if leader.Term == highest.Term && leader.Term > a.term {
		a.term, a.goal = leader.Term, leader.LastIndex
	}
}

func (a *agreement) String() string {
	var lines []string
	for _, n := range a.answers {
		lines = append(lines, n.String())
	}
	return strings.Join(lines, "; ")
}

// DivergedError means that two nodes have applied the same entries but have different states.
type DivergedError struct {
	Index         uint64
	Nodes, Hashes [2]string
}

func (e *DivergedError) Error() string {
	return fmt.Sprintf("states differ at index %d: %s on %s, %s on %s", e.Index, e.Hashes[0], e.Nodes[0], e.Hashes[1], e.Nodes[1])
}
