package bench

import (
	"context"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"redoubt/internal/progress"
	"redoubt/lab/cluster"
	"redoubt/replica/peer"
)

// These scenarios copy 4 GB of values from a node with 1 GB, on a usual cloud volume and under 10 MB/s of writes.
const (
	cloudIOPS, cloudBytesPerSecond = 3000, 125e6
	healValueBytes                 = 900
)

// heal measures a backup and a new member.
func (t *trial) heal() {
	s, o := t.largeNode(cluster.Config{})
	for _, step := range []func(*server, Options){t.backUp, t.join} {
		if t.err == nil {
			step(s, o)
		}
	}
}

// largeNode returns a node with all data, and the load of its clients.
func (t *trial) largeNode(config cluster.Config) (*server, Options) {
	o := t.options(t.scaled(4e9)/healValueBytes, healValueBytes, Share{"set", 1})
	s := t.newNode(config)
	t.onCloudVolume(s)
	t.start(s)
	t.fill(s, o)
	o.Rate = float64(t.scaled(10e6)) / healValueBytes
	return s, o
}

func (t *trial) onCloudVolume(s *server) {
	t.limit(s, max(t.MemoryBytes/3, 128<<20))
	if s.Cgroup == "" {
		return
	}
	if err := s.Cgroup.LimitReads(t.dir, cloudIOPS, cloudBytesPerSecond); err != nil {
		t.say("%s  the reads of %s have no limit: %v", t.name, s.ID, err)
	}
}

// underWrites returns the share of the rate of o that the clients have got during work.
func (t *trial) underWrites(s *server, o Options, work func()) (share float64) {
	ctx, cancel := context.WithCancel(t.ctx)
	o.Duration = 10 * diskTimeout
	load := t.begin(ctx, s, o)
	work()
	cancel()
	return load().perSecond / o.Rate
}

// command runs a program, and returns its output and its seconds.
func (t *trial) command(program string, args ...string) (output string, seconds float64) {
	began := time.Now()
	out, err := exec.CommandContext(t.ctx, program, args...).CombinedOutput()
	if err != nil {
		t.check(fmt.Errorf("%s %s: %w: %s", filepath.Base(program), args[0], err, out))
	}
	return string(out), time.Since(began).Seconds()
}

// bytesIn returns the size of the files in a directory whose names do not end with a suffix.
func bytesIn(dir, exceptSuffix string) (bytes float64) {
	_ = filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() && !strings.HasSuffix(path, exceptSuffix) {
			bytes += float64(info.Size())
		}
		return nil
	})
	return bytes
}

// copySeconds copies the snapshot and the value files with cp, under the limits of their node.
func (t *trial) copySeconds(s *server) float64 {
	to := t.newDir()
	defer os.RemoveAll(to)
	t.terminate(s)
	program, args := "sh", []string{"-c", `cp -R "$0"/snap "$0"/values "$1" && sync`, s.DataDir, to}
	if s.Cgroup != "" {
		program, args = s.Cgroup.Command(program, args)
	}
	_, seconds := t.command(program, args...)
	t.start(s)
	return seconds
}

func (t *trial) backUp(s *server, o Options) {
	place, restored := t.newDir(), t.newDir()
	defer os.RemoveAll(place)
	defer os.RemoveAll(restored)
	gaps := 0
	store := func(stateEvery string) (seconds float64) {
		out, seconds := t.command(t.Redoubt, "backup", "--addr", s.Addr, "--to", place, "--state-every", stateEvery)
		gaps += strings.Count(out, "GAP")
		return seconds
	}
	t.underWrites(s, o, func() { t.note("seconds for the first backup", store("1d")) })
	firstBytes := bytesIn(place, ".log")
	store("1ms")
	before := bytesIn(place, ".log")
	o.Duration = time.Duration(float64(o.Keys) / 100 / o.Rate * float64(time.Second))
	t.run(s, o)
	t.note("seconds for a full state after 1 % of changes", store("1ms"))
	t.note("its bytes ÷ those of the first", (bytesIn(place, ".log")-before)/firstBytes)
	t.note("gaps in the backup", float64(gaps))
	hash := t.stableHash(s, func() { store("1d") })
	out, seconds := t.command(t.Redoubt, "restore", "--from", place,
		"--data-dir", restored, "--id", "r", "--announce", s.Addr)
	t.note("seconds for the restore", seconds)
	if !strings.Contains(out, hash) {
		t.check(fmt.Errorf("the node has the state hash %s, but: %s", hash, out))
	}
	_, seconds = t.command(t.Redoubt, "export", "--addr", s.Addr, "--to", filepath.Join(place, "dump.rdb"))
	t.note("seconds for an export", seconds)
}

// stableHash repeats work until the state has had one hash all the time. Even an idle node appends some entries.
func (t *trial) stableHash(s *server, work func()) (hash string) {
	for t.err == nil {
		status, err := s.Status()
		if !t.check(err) || status.StateHash == hash {
			break
		}
		hash = status.StateHash
		work()
	}
	return hash
}

func (t *trial) addMember(s *server) *server {
	added, err := s.cluster.Add()
	member := &server{Node: added}
	if t.check(err) {
		t.servers = append(t.servers, member)
		t.onCloudVolume(member)
	}
	return member
}

func (t *trial) join(s *server, o Options) {
	copySeconds, member := t.copySeconds(s), t.addMember(s)
	var seconds float64
	share := t.underWrites(s, o, func() { seconds = t.start(member) })
	t.note("seconds to copy the files with cp", copySeconds)
	t.note("seconds until a new member is ready ÷ those", seconds/copySeconds)
	t.note("rate of the clients meanwhile ÷ usual rate", share)
	log, _ := os.ReadFile(s.LogFile) // without it, the figure is 0
	t.note("transfers", float64(strings.Count(string(log), `"snapshot sent"`)))
}

// brokenTransfer breaks a transfer at a random moment of each tenth. It kills the receiver, the link and the sender in
// turn.
func (t *trial) brokenTransfer() {
	const kills = 10
	s, o := t.largeNode(cluster.Config{Links: true})
	if t.err != nil {
		return
	}
	member := t.addMember(s)
	if t.err != nil || !t.check(member.Start()) {
		return
	}
	ctx, cancel := context.WithTimeout(t.ctx, diskTimeout)
	defer cancel()
	var storedBytes, allBytes float64
	receive := func(share float64) {
		t.underWrites(s, o, func() {
			t.check(member.Await(ctx, "to receive a part", func() bool {
				task, isDone := member.receipt()
				allBytes = max(allBytes, float64(task.TotalBytes))
				return isDone || float64(task.DoneBytes) > share*float64(task.TotalBytes)
			}))
		})
	}
	for kill := 0; kill < kills && t.err == nil; kill++ {
		receive((float64(kill) + rand.Float64()) / kills)
		switch kill % 3 {
		case 0:
			storedBytes += member.writtenBytes()
			member.Kill()
			t.check(member.Start())
		case 1:
			t.check(s.cluster.Separate([]*cluster.Node{s.Node}, []*cluster.Node{member.Node}, cluster.LinkState{Cut: true}))
			t.check(s.cluster.Heal())
		case 2:
			t.countElections(s)
			s.Kill()
			t.start(s)
		}
	}
	receive(1)
	storedBytes += member.writtenBytes()
	t.note("bytes that a member gets with ten kills ÷ size of a transfer", storedBytes/max(allBytes, 1))
	t.check(member.AwaitReady(ctx))
	t.check(s.cluster.AwaitEqualState(ctx))
}

// receipt returns the progress of the first transfer to a new member.
func (s *server) receipt() (task progress.Report, isDone bool) {
	status, _ := s.Status() // it may not listen yet
	if len(status.Tasks) > 0 && status.Tasks[0].Task == peer.TaskReceive {
		task = status.Tasks[0]
	}
	return task, status.SnapshotIndex > 0
}
