package cluster

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// onMachine returns a node that has not started yet.
func onMachine(t *testing.T) (*Cluster, *Node) {
	t.Helper()
	machine := &Machine{MemoryBytes: 64 << 20, VolumeBytes: 64 << 20, IOPS: 3000, BytesPerSecond: 125e6}
	c, err := New(Config{Program: program, Nodes: 1, Machine: machine})
	if err != nil {
		t.Skip(err) // it needs root
	}
	t.Cleanup(func() { c.Close() })
	return c, c.Nodes[0]
}

func TestAPowerCutKeepsOnlyWhatIsSynced(t *testing.T) {
	_, n := onMachine(t)
	synced, unsynced := filepath.Join(n.DataDir, "synced"), filepath.Join(n.DataDir, "unsynced")
	f, err := os.Create(synced)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteString("data")
	err = errors.Join(err, f.Sync(), f.Close(), os.WriteFile(unsynced, []byte("data"), 0o600), n.CutPower())
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{synced: "data", unsynced: ""} {
		if got, _ := os.ReadFile(path); string(got) != want {
			t.Errorf("%s has %q, want %q", path, got, want)
		}
	}
}

// A container that starts beside the cluster gets a copy of each mount.
func TestAVolumeWorksAfterAPowerCutBesideAContainer(t *testing.T) {
	_, n := onMachine(t)
	const script = "echo started && exec tail -f /dev/null"
	container := exec.CommandContext(t.Context(), "unshare", "--mount", "sh", "-c", script)
	output, err := container.StdoutPipe()
	if err = errors.Join(err, container.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = container.Wait() }) // the context has killed it
	if _, err := output.Read(make([]byte, 1)); err != nil {
		t.Fatalf("the container has not started: %v", err)
	}
	if err := n.CutPower(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(n.DataDir, "new"), []byte("data"), 0o600); err != nil {
		t.Error(err)
	}
}

func TestAMachineTellsOfAKillForMemory(t *testing.T) {
	_, n := onMachine(t)
	if n.Cgroup.HasKilled() {
		t.Fatal("a new cgroup has killed")
	}
	if err := errors.Join(n.Exec("tail", "/dev/zero"), n.AwaitExit(patience(t))); err != nil {
		t.Fatal(err)
	}
	if !n.Cgroup.HasKilled() {
		t.Errorf("the process has ended with %v, but the cgroup tells of no kill", n.ProcessState())
	}
}

func TestCloseRemovesTheMachines(t *testing.T) {
	c, n := onMachine(t)
	group := n.Cgroup
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{c.Dir, string(group), string(group.forDisk())} {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s remains: %v", path, err)
		}
	}
}
