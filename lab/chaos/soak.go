package chaos

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"redoubt/lab/cluster"
	"redoubt/lab/probe"
)

// soakMachine is a small machine of a cloud.
var soakMachine = cluster.Machine{MemoryBytes: 512 << 20, VolumeBytes: 4 << 30, IOPS: 3000, BytesPerSecond: 125e6}

// soakArgs are the only settings that are not the default. Without them there is no feed.
func soakArgs() []string { return []string{"--changes-retention", "256mb"} }

const (
	// slowerWhenFull multiplies the timeouts of a soak. A new member must copy a full volume.
	slowerWhenFull = 5
	// stretchRounds is how many rounds with kills, or without them, follow each other.
	stretchRounds = 20
	// keptRounds is the number of rounds whose keys remain. With all of them, the data would grow forever.
	keptRounds = 5
)

// soakPlan alternates between two stretches of rounds. In the second one no process ends, because a restart
// hides a leak. The plan has no disk faults, because those need a [Disk].
func soakPlan(seed uint64, rounds, nodes int, length time.Duration) []Round {
	survivable := []Kind{PauseLeader, PauseOne, Partition, CutOffLeader, MuteLeader, DeafenLeader,
		OneWay, Slow, Lossy, None}
	deadly := []Kind{KillLeader, KillOne, KillSeveral, KillAll, KillAgain, StopLeader, RestartAll,
		ReplaceLeader, ReplaceDead}
	plan := NewPlan(seed, rounds, nodes, slices.Concat(deadly, survivable), length)
	for i, round := range NewPlan(seed, rounds, nodes, survivable, length) {
		if i/stretchRounds%2 == 1 {
			plan[i] = round
		}
	}
	return plan
}

// newSoakWorkloads has no scripts, because they change settings. BullMQ brings its own.
func newSoakWorkloads(config Config, dir string, now func() int64) []workload {
	f := newFollower(config.Seed)
	return []workload{
		newShop(), // first, because it makes room for the others
		&sessions{notes: newNotes("sessions", WrongSession)},
		&meters{notes: newNotes("meters", WrongSample)},
		&embeddings{notes: newNotes("embeddings", WrongVector)},
		&producers{notes: newNotes("producers", WrongStream)},
		&bullMQ{notes: newNotes("bullmq", WrongQueue), apps: config.Apps, dir: dir},
		&requests{notes: newNotes("requests", WrongRequest)},
		&pipelines{notes: newNotes("pipelines", WrongPipeline)},
		&documents{notes: newNotes("documents", WrongSearch)},
		&listeners{newNotes("listeners", WrongMessage)},
		&queue{notes: newNotes("queue", WrongQueue), now: now, follower: f},
		lazyFollower{f},
		&backup{notes: newNotes("backup", WrongBackup), program: config.Program, dir: dir},
		&curves{notes: newNotes("curves", RisingCurve), dir: dir, now: now},
	}
}

// finisher is a workload with a check that takes too long for each round.
type finisher interface {
	// finish is like verify, but runs once, after the last round.
	finish(ctx context.Context, c *caller) error
}

// finish runs the last checks of all workloads, in their order.
func (r *run) finish(ctx context.Context) {
	for _, w := range r.others {
		if f, ok := w.(finisher); ok {
			r.check(ctx, w.noted(), f.finish)
		}
	}
}

// lazyFollower compares its copy only at the end, and reads the changes of a round again from only one node.
type lazyFollower struct{ *follower }

func (f lazyFollower) verify(ctx context.Context, c *caller, history []probe.Operation) error {
	defer f.Disconnect()
	if _, err := f.catchUp(ctx, c.Nodes); err != nil {
		return err
	}
	f.verifyValues(history)
	return f.audit(ctx, c.Nodes[f.rng.IntN(len(c.Nodes))])
}

func (f lazyFollower) finish(ctx context.Context, c *caller) error {
	defer f.Disconnect()
	f.verifyCopy(ctx, c.Nodes)
	return nil
}

// keyOfRound matches the keys that belong to one round, and captures its number.
var keyOfRound = regexp.MustCompile(
	`^(?:register|string|counter|pair|ledger|requests|documents|queue|moved:queue):(\d+)`)

// deleteOldRounds deletes the keys of all rounds but the newest ones.
func (r *run) deleteOldRounds(ctx context.Context) error {
	isOld := func(key string) bool {
		match := keyOfRound.FindStringSubmatch(key)
		if match == nil {
			return false
		}
		round, _ := strconv.Atoi(match[1]) // it has only digits
		return round <= r.number-keptRounds
	}
	r.load.ledger = slices.DeleteFunc(r.load.ledger, func(w probe.Write) bool { return isOld(w.Key) })
	ctx, cancel := context.WithTimeout(ctx, r.config.patience(compareTimeout))
	defer cancel()
	c := caller{Nodes: r.cluster.Nodes, At: r.number}
	defer c.Disconnect()
	for cursor := "0"; ; {
		pages, err := c.Retry(ctx, []string{"SCAN", cursor, "COUNT", "10000"})
		if err != nil {
			return fmt.Errorf("SCAN: %w", err)
		}
		old := slices.DeleteFunc(probe.Texts(pages[0].Array[1]), func(key string) bool { return !isOld(key) })
		if len(old) > 0 {
			if _, err := c.Retry(ctx, append([]string{"DEL"}, old...)); err != nil {
				return fmt.Errorf("DEL: %w", err)
			}
		}
		cursor = pages[0].Array[0].Str
		if cursor == "0" {
			return nil
		}
	}
}
