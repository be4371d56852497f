package sim

import (
	"fmt"
	"io"
	"runtime/debug"

	"redoubt/raft"
)

// scene is a running script: a world without any faults except those of the script. All oracles
// are active.
type scene struct {
	*World
	script  *script
	actors  map[string]*actor
	absent  map[*node]bool // stopped by the script, not by themselves
	diskLaw map[*node][]*diskRule
	held    map[*link]*hold
	ending  bool // without recovery at the end

	elections int // before the last lead
	messages  uint64
}

// patienceUs is the maximum time that a step waits.
const patienceUs = 60_000_000

// play runs a script with a seed. An error contains the line at which it occurred.
func (s *script) play(seed uint64, fronts []*frontEnd, out io.Writer) (w *World, err error) {
	plan := s.plan
	plan.Seed = seed
	sc := &scene{
		World: newWorld(&plan, fronts, &trace{out: out}), script: s, actors: map[string]*actor{}, absent: map[*node]bool{},
		diskLaw: map[*node][]*diskRule{}, held: map[*link]*hold{},
	}
	sc.oracle.undisturbed = false
	line := 0
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("line %d: %v\n%s", line, v, debug.Stack())
		}
		sc.cleanUp()
	}()
	sc.watchMessages()
	for _, n := range sc.nodes {
		n.start()
	}
	for _, st := range s.steps {
		line = st.line
		sc.tracef("%s:%d: %s", s.name, st.line, st.text)
		err := st.verb.run(sc, st.args)
		if sc.failure != nil {
			err = sc.failure
		}
		if err != nil {
			return sc.World, fmt.Errorf("line %d: %s: %w%s", st.line, st.text, err, sc.describeNodes())
		}
	}
	line++
	return sc.World, sc.end()
}

// end heals the cluster, which must recover. Then it kills all nodes, and the cluster must
// recover once more from its disks.
func (s *scene) end() error {
	for _, name := range sortedKeys(s.actors) {
		s.actors[name].stop = true
	}
	if !s.ending {
		s.healAndRecover()
	}
	if !s.ending && s.failure == nil {
		for _, n := range s.nodes {
			n.kill()
		}
		s.healAndRecover()
	}
	if s.failure == nil {
		s.checkHistory()
	}
	if s.failure != nil {
		return fmt.Errorf("in the end: %w", s.failure)
	}
	return nil
}

func (s *scene) healAndRecover() {
	s.healLinks()
	s.heal()
	s.recover()
}

// await advances time until the condition is true.
func (s *scene) await(limitUs int64, is func() bool) bool {
	end := s.nowUs + limitUs
	for !is() {
		s.watchMessages()
		if !s.step(end) && s.nowUs >= end || s.failure != nil {
			return s.failure == nil && is()
		}
	}
	return true
}

func (s *scene) node(id string) *node { return s.World.node(raft.NodeID(id)) }

// named returns the nodes with the given names, separated by spaces, or all.
func (s *scene) named(ids string) []*node {
	if ids == "all" {
		return s.nodes
	}
	var nodes []*node
	for i := 0; i < len(ids); i += 3 {
		nodes = append(nodes, s.node(ids[i:i+2]))
	}
	return nodes
}
