package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"redoubt/lab/cluster"
	"redoubt/lab/probe"
)

// backup is a workload that runs redoubt backup all the time. At the end it restores the backup on a new machine.
type backup struct {
	*notes
	program string
	dir     string // for the backup and its log

	process *cluster.Node
	addrs   string // its value of --addr
}

func (b *backup) place() string { return filepath.Join(b.dir, "backup") }

// run starts the process. If the members have changed, it kills the old one, wherever that is in its work.
func (b *backup) run(_ context.Context, all clients) {
	if b.addrs == addresses(all.nodes) {
		return
	}
	b.close()
	b.addrs = addresses(all.nodes)
	b.process = &cluster.Node{ID: "backup", LogFile: filepath.Join(b.dir, "backup.log")}
	err := b.process.Exec(b.program, "backup", "--to", b.place(), "--addr", b.addrs,
		"--every", "5s", "--state-every", "10m", "--keep", "2")
	if err != nil {
		b.mistake("%v", err)
	}
}

func (b *backup) verify(context.Context, *caller, []probe.Operation) error {
	if !b.process.Running() {
		return fmt.Errorf("redoubt backup has ended with code %d; see %s", b.process.ExitCode(), b.process.LogFile)
	}
	log, err := os.ReadFile(b.process.LogFile)
	b.counts["gaps told"] = strings.Count(string(log), "GAP")
	return err
}

func (b *backup) close() {
	if b.process != nil {
		b.process.Kill()
	}
}

// finish stores the last changes, restores the backup, and compares all keys.
func (b *backup) finish(ctx context.Context, c *caller) (err error) {
	b.close()
	if err := b.execute(ctx, "", "backup", "--to", b.place(), "--addr", addresses(c.Nodes)); err != nil {
		return err
	}
	target, err := cluster.New(cluster.Config{
		Program: b.program, Nodes: 1, Dir: filepath.Join(b.dir, "restored"), Machine: &soakMachine,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, target.Close()) }()
	n := target.Nodes[0]
	err = b.execute(ctx, n.Cgroup, "restore", "--from", b.place(), "--data-dir", n.DataDir,
		"--id", n.ID, "--announce", n.Announced())
	if err != nil {
		return err
	}
	if err := target.Start(ctx); err != nil {
		return fmt.Errorf("the restored node does not start: %w", err)
	}
	restored := &caller{Nodes: target.Nodes}
	defer restored.Disconnect()
	if b.counts["keys restored"], err = compare(ctx, c.Retry, restored.Retry); err != nil {
		return err
	}
	return compareIndexes(ctx, c, restored)
}

// execute runs a subcommand of redoubt in a cgroup. "" means the cgroup of this process.
func (b *backup) execute(ctx context.Context, group cluster.Cgroup, args ...string) error {
	program, words := b.program, args
	if group != "" {
		program, words = group.Command(program, args)
	}
	if out, err := exec.CommandContext(ctx, program, words...).CombinedOutput(); err != nil {
		return fmt.Errorf("redoubt %s: %w\n%s", args[0], err, out)
	}
	return nil
}

// compareIndexes sends the same searches to both clusters.
func compareIndexes(ctx context.Context, original, restored *caller) error {
	searches := [][]string{countProducts()}
	rng := rand.New(rand.NewPCG(0, 0))
	for range 100 {
		searches = append(searches, browse(rng))
	}
	want, failed := original.Retry(ctx, searches...)
	found, err := restored.Retry(ctx, searches...)
	if err := errors.Join(failed, err); err != nil {
		return fmt.Errorf("FT.SEARCH: %w", err)
	}
	for i := range searches {
		if found[i].String() != want[i].String() {
			return fmt.Errorf("%q finds %.200s, but after the restore %.200s", searches[i], want[i], found[i])
		}
	}
	return nil
}
