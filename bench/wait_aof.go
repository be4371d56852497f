package bench

import (
	"context"
	"fmt"
	"slices"
)

// Redis and Valkey come nearest to redoubt's promise if each pipeline ends with WAITAOF.

const (
	redisWaiting  = "redis with WAITAOF"
	valkeyWaiting = "valkey with WAITAOF"
)

// waitingLoads has no single client. Replicas mostly report its write only with their periodic acknowledgement, so the
// result would show that period.
func waitingLoads() []workload {
	return slices.DeleteFunc(workloads(), func(w workload) bool { return w.name != set1 && w.name != set16 })
}

// startWaiting starts the servers that know WAITAOF.
func (s *suite) startWaiting(ctx context.Context) (systems []system, err error) {
	for _, p := range []product{{redisWaiting, s.o.Redis, startRedis}, {valkeyWaiting, s.o.Valkey, startRedis}} {
		if p.program == "" {
			s.say("skipping %s: it is not installed", p.name)
			continue
		}
		if err := s.start(ctx, p, 3); err != nil {
			return nil, err
		}
		sys := s.running[len(s.running)-1]
		if err := call(sys.first, "WAITAOF", "0", "0", "1"); err != nil {
			s.say("skipping %s: %v", p.name, err)
			continue
		}
		if err := s.noteVersion(p.program); err != nil {
			return nil, err
		}
		sys.Name, sys.waitsForAOF = p.name, true
		systems = append(systems, sys)
	}
	return systems, nil
}

// measureWaiting measures the other replicated systems again, so that all figures of the table are from the same
// minutes.
func (s *suite) measureWaiting(ctx context.Context) error {
	systems := slices.DeleteFunc(slices.Clone(s.running), func(sys system) bool {
		return sys.Name != redoubtThree && sys.Name != redisThree
	})
	waiting, err := s.startWaiting(ctx)
	if err != nil || len(waiting) == 0 {
		return err
	}
	for _, sys := range waiting {
		if err := sys.store(ctx, suiteKeys, suiteValueBytes); err != nil {
			return fmt.Errorf("%s: storing keys: %w", sys.Name, err)
		}
	}
	systems, before := slices.Insert(systems, 1, waiting...), len(s.Runs)
	for round := range s.o.Rounds {
		for _, w := range waitingLoads() {
			for _, i := range turns(len(systems), round) {
				if err := s.runOne(ctx, round, systems[i], w); err != nil {
					return fmt.Errorf("%s: %w", systems[i].Name, err)
				}
			}
		}
	}
	s.Runs, s.WaitingRuns = s.Runs[:before], slices.Clone(s.Runs[before:])
	return nil
}

func (s *Suite) writeWaiting(m *markdown) {
	if len(s.WaitingRuns) == 0 {
		return
	}
	var names []string
	for _, r := range s.WaitingRuns {
		if !slices.Contains(names, r.System) {
			names = append(names, r.System)
		}
	}
	m.text("### With the nearest promise")
	m.text("Writes per second, with three processes each. With `WAITAOF 1 1 0` after each pipeline (`--wait-aof`), " +
		"a confirmed write is on the disks of two of them, as in redoubt. A failover of Redis or Valkey may still " +
		"choose the third. Without `WAITAOF`, a confirmed write may be only on the disk of the primary.")
	m.table(1, append([]string{"Workload"}, names...)...)
	waiting := Suite{Runs: s.WaitingRuns}
	for _, w := range waitingLoads() {
		row := []string{w.name}
		for _, name := range names {
			row = append(row, number(median(waiting.values(w.name, name, throughput))))
		}
		m.row(row...)
	}
	for _, r := range s.WaitingRuns {
		if lost := r.Failed + r.Uncertain; lost > 0 {
			m.text("%s requests of %s have not succeeded in round %d.", number(lost), r.System, r.Round)
		}
	}
}
