package bench

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"time"

	"redoubt/fsm"
	"redoubt/lab/chaos"
	"redoubt/lab/cluster"
)

type diskScenario struct {
	name string
	run  func(*trial)
}

func diskScenarios() []diskScenario {
	return []diskScenario{
		{"4kb", func(t *trial) { t.hotTenth(4096, 5) }},
		{"900b", func(t *trial) { t.hotTenth(900, 4) }},
		{"list", func(t *trial) { t.queue("rpush", "lpop") }},
		{"stream", func(t *trial) { t.queue("xadd", "xreadgroup") }},
		{"slow-disk", (*trial).slowDisk},
		{"overwrites", (*trial).overwrites},
		{"small-keys", (*trial).smallKeys},
		{"restart", (*trial).restart},
		{"heal", (*trial).heal},
		{"broken-transfer", (*trial).brokenTransfer},
		{"documents", (*trial).documents},
		{"cold-documents", (*trial).coldDocuments},
		{"text", (*trial).text},
		{"vectors", func(t *trial) { t.besideVectorSets(hardVectors(t.scaled(100_000), false), "NOQUANT") }},
		{"real-vectors", (*trial).realVectors},
		{"many-vectors", func(t *trial) { t.recallWithDeletions(hardVectors(t.scaled(500_000), false)) }},
		{"drifting-vectors", func(t *trial) { t.recallWithDeletions(hardVectors(t.scaled(100_000), true)) }},
		{"cold-vectors", (*trial).coldVectors},
	}
}

// DiskScenarios returns the names of the scenarios of RunDisk.
func DiskScenarios() (names []string) {
	for _, s := range diskScenarios() {
		names = append(names, s.name)
	}
	return names
}

// usualMemoryBytes is the memory for which the scenarios name their sizes.
const usualMemoryBytes = 3 << 30

// scaled returns a number that is meant for usualMemoryBytes.
func (t *trial) scaled(n float64) int { return int(n * float64(t.MemoryBytes) / usualMemoryBytes) }

// hotTenth sends 95 % of the requests to a tenth of the keys, and a fifth are writes. No machine has the memory for
// all keys, so the node to compare with has only the hot ones.
func (t *trial) hotTenth(valueBytes int, timesMemory int64) {
	load := t.options(int(timesMemory*t.MemoryBytes)/valueBytes, valueBytes)
	onlyHot := t.options(load.Keys/10, valueBytes)
	load.HotPercent = 95
	onDisk, inMemory := t.redoubt(t.MemoryBytes), t.redoubt(noLimit)
	t.fillAndWarm(onDisk, load)
	t.fill(inMemory, onlyHot)
	var pipelinedCPU float64
	for _, pipeline := range []int{16, 1} {
		load.Pipeline, onlyHot.Pipeline = pipeline, pipeline
		var speeds, others, cpus []float64
		misses, requests := -t.info(onDisk, "value_cache_misses"), 0.0
		for range t.Rounds {
			s := t.run(onDisk, load)
			speeds, cpus, requests = append(speeds, s.perSecond), append(cpus, s.cpuUs), requests+s.requests
			others = append(others, t.run(inMemory, onlyHot).perSecond)
		}
		misses += t.info(onDisk, "value_cache_misses")
		with := "no pipeline: "
		if pipeline > 1 {
			with, pipelinedCPU = "pipeline 16: ", median(cpus)
		}
		t.note(with+"requests per second", median(speeds))
		t.note(with+"speed ÷ speed in memory", median(speeds)/median(others))
		t.note(with+"misses, % of the requests", 100*misses/requests)
		t.note(with+"CPU per command, µs", median(cpus))
	}
	t.note("peak of resident memory, MB", onDisk.peakBytes()/(1<<20))
	t.stopAll()
	load.Pipeline = 16
	t.besideKvrocks(load, pipelinedCPU)
}

// fillAndWarm stores all keys, and reads nearly all hot ones.
func (t *trial) fillAndWarm(s *server, load Options) {
	t.fill(s, load)
	hot := t.options(load.Keys/10, 0, Share{"get", 1})
	hot.Requests = int64(4 * hot.Keys)
	t.run(s, hot)
	t.run(s, load)
}

func (t *trial) besideKvrocks(load Options, ownCPU float64) {
	if t.Kvrocks == "" || !t.report.HasCgroups {
		t.say("%s  skipping Kvrocks: it needs the program and a cgroup", t.name)
		return
	}
	cacheMB := strconv.FormatInt(t.MemoryBytes/2>>20, 10) // the default is more than the cgroup
	s := t.other(t.Kvrocks, t.MemoryBytes, "--rocksdb.block_cache_size", cacheMB)
	t.fillAndWarm(s, load)
	var speeds, cpus []float64
	for range t.Rounds {
		r := t.run(s, load)
		speeds, cpus = append(speeds, r.perSecond), append(cpus, r.cpuUs)
	}
	t.note("pipeline 16: requests per second of Kvrocks, without fsync", median(speeds))
	t.note("pipeline 16: CPU per command ÷ that of Kvrocks", ownCPU/median(cpus))
}

// queue fills one key with five times the memory, in elements of 4 KB, and then consumes it. The node to compare with
// gets a tenth of that.
func (t *trial) queue(add, take string) {
	const elementBytes = 4096
	measure := func(memoryBytes, elements int64) (added, taken float64) {
		s := t.redoubt(memoryBytes)
		if t.err == nil && add == "xadd" {
			t.check(call(s.Node, "XGROUP", "CREATE", streamKey, streamGroup, "0", "MKSTREAM"))
		}
		o := t.options(1, elementBytes, Share{add, 1})
		o.Requests = elements
		added = t.run(s, o).perSecond
		o.Commands = Mix{{take, 1}}
		taken = t.run(s, o).perSecond
		t.stopAll()
		return added, taken
	}
	elements := 5 * t.MemoryBytes / elementBytes
	addedInMemory, takenInMemory := measure(noLimit, elements/10)
	added, taken := measure(t.MemoryBytes, elements)
	t.note("elements added per second", added)
	t.note("elements consumed per second", taken)
	t.note("filling and consuming: speed ÷ speed in memory",
		(1/addedInMemory+1/takenInMemory)/(1/added+1/taken))
}

// slowDisk measures clients of hot keys beside clients that read and replace cold ones.
func (t *trial) slowDisk() {
	memoryBytes := max(t.MemoryBytes/8, min(t.MemoryBytes, 256<<20))
	cold := t.options(int(2*memoryBytes/4096), 4096, Share{"get", 1}, Share{"set", 1})
	hot := t.options(cold.Keys/100, 4096)
	cold.Pipeline, cold.Rate = 1, 1000
	s := t.redoubt(memoryBytes, "chaos", "slow-node")
	t.fill(s, cold)
	t.run(s, hot)
	hot.Pipeline, hot.Rate, hot.Connections = 1, 2000, 10
	measure := func() float64 {
		beside := t.begin(t.ctx, s, cold)
		defer beside()
		return t.run(s, hot).p99Us
	}
	var usual, slow []float64
	for fault := chaos.DiskSlow.File(s.DataDir); len(slow) < t.Rounds && t.err == nil; {
		usual = append(usual, measure())
		t.check(os.WriteFile(fault, nil, 0o600))
		slow = append(slow, measure())
		t.check(os.Remove(fault))
	}
	t.note("p99 of hot keys with 10 ms more for each read of the disk, µs", median(slow))
	t.note("that ÷ p99 without the delay", median(slow)/median(usual))
}

// overwrites replaces all values about twice, in random order.
func (t *trial) overwrites() {
	const valueBytes = 900
	o := t.options(t.scaled(2e6), valueBytes, Share{"set", 1})
	o.Requests = int64(t.scaled(3.5e9) / valueBytes)
	s := t.redoubt(noLimit)
	t.fill(s, o)
	before := s.writtenBytes()
	speed := t.run(s, o).perSecond
	t.note("in memory: bytes written ÷ bytes of the new values",
		(s.writtenBytes()-before)/float64(o.Requests*valueBytes))
	t.stopAll()
	if t.Redis != "" {
		s = t.other(t.Redis, noLimit, "--appendonly", "yes", "--appendfsync", "always", "--save", "")
		t.fill(s, o)
		t.note("in memory: speed ÷ that of Redis with appendfsync always", speed/t.run(s, o).perSecond)
		t.stopAll()
	}
	s = t.redoubt(t.MemoryBytes)
	t.fill(s, o)
	peak := peakOf(s.gauge("value_files_bytes"), func() { speed = t.run(s, o).perSecond })
	t.note("on the disk: requests per second", speed)
	t.note("on the disk: peak of the value files ÷ bytes of the values", peak/float64(o.Keys*valueBytes))
}

// gauge returns a function that reads a field of INFO; 0 = unknown.
func (s *server) gauge(field string) func() float64 {
	return func() float64 {
		value, _ := infoNumber(s.Node, field)
		return value
	}
}

// smallKeys has data that cannot leave the memory. While clients overwrite them, a new member and a backup get a copy.
func (t *trial) smallKeys() {
	o := t.options(t.scaled(10e6), 16, Share{"set", 1})
	s := t.redoubt(noLimit)
	t.fill(s, o)
	used := t.info(s, "used_memory")
	memoryBytes := 2*int64(used) + 256<<20
	t.terminate(s)
	t.limit(s, memoryBytes)
	t.start(s)
	if t.err != nil {
		return
	}
	ctx, cancel := context.WithCancel(t.ctx)
	o.Duration = 10 * diskTimeout
	load := t.begin(ctx, s, o)
	added, err := s.cluster.Add()
	follower := &server{Node: added}
	if t.check(err) {
		t.servers = append(t.servers, follower)
		t.limit(follower, memoryBytes)
		backup := exec.CommandContext(ctx, t.Redoubt, "backup", "--addr", s.Addr, "--to", t.newDir())
		done := make(chan error)
		go func() {
			out, err := backup.CombinedOutput()
			if err != nil {
				err = fmt.Errorf("backup: %w: %s", err, out)
			}
			done <- err
		}()
		t.note("seconds until the new member is ready", t.start(follower))
		t.check(<-done)
	}
	cancel()
	t.note("requests per second meanwhile", load().perSecond)
	t.note("used_memory, MB", used/(1<<20))
	if t.err == nil {
		t.note("peak of resident memory ÷ (2 × used_memory + 256 MB)",
			max(s.peakBytes(), follower.peakBytes())/float64(memoryBytes))
	}
}

// restart starts a node with 20 GB again, after SIGKILL and after SIGTERM.
func (t *trial) restart() {
	own := t.measureRestart("")
	t.note("most entries since a snapshot ÷ all entries", own.replayedShare)
	t.note("seconds until it is ready after SIGKILL", own.afterKillSeconds)
	t.note("seconds for a clean stop", own.stopSeconds)
	t.note("seconds until it is ready after that", own.afterStopSeconds)
	if t.Previous == "" {
		return
	}
	previous := t.measureRestart(t.Previous)
	t.note("start after SIGKILL ÷ that of the release before", own.afterKillSeconds/previous.afterKillSeconds)
	t.note("clean start ÷ that of the release before", own.afterStopSeconds/previous.afterStopSeconds)
}

type restartResult struct{ replayedShare, afterKillSeconds, stopSeconds, afterStopSeconds float64 }

// measureRestart takes the path of another version, or "".
func (t *trial) measureRestart(program string) (r restartResult) {
	const valueBytes = 900
	// The keys nearly fill their share, which is smaller in a small node.
	share := float64(fsm.PlanMemory(t.MemoryBytes).KeyBytes) / float64(fsm.PlanMemory(usualMemoryBytes).KeyBytes)
	o := t.options(int(20e9*share)/valueBytes, valueBytes)
	s := t.newNode(cluster.Config{Program: program})
	t.limit(s, t.MemoryBytes)
	s.Args = append(s.Args, "--shutdown-timeout", time.Minute.String())
	t.start(s)
	applied, saved := s.gauge("raft_applied_index"), s.gauge("raft_snapshot_index")
	behind := peakOf(func() float64 { return applied() - saved() }, func() { t.fill(s, o) })
	r.replayedShare = behind / applied()
	t.countElections(s)
	s.Kill()
	r.afterKillSeconds = t.start(s)
	r.stopSeconds = t.terminate(s)
	r.afterStopSeconds = t.start(s)
	t.run(s, o)
	t.stopAll()
	return r
}
