package upgrade

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/lab/cluster"
)

// Each directory in testdata was written by the release of its name, and never changes:
//
//	commit      of that release
//	data.tar.gz a data directory and a backup. Both have a snapshot with cold values, and a log after it
//	replies     those of the release to all reads, one a line

var record = flag.Bool("record", false, "let the newest release write its golden data")

func goldenPath(version, name string) string { return filepath.Join("testdata", version, name) }

func goldenVersions(t *testing.T) (versions []string) {
	t.Helper()
	dirs, err := os.ReadDir("testdata")
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range dirs {
		versions = append(versions, dir.Name())
	}
	return versions
}

func TestGoldenData(t *testing.T) {
	if *record {
		recordGolden(t, newestRelease(t))
	}
	for _, version := range goldenVersions(t) {
		t.Run(version, func(t *testing.T) { testGoldenData(t, version) })
	}
	if newest := newestRelease(t).version; !slices.Contains(goldenVersions(t), newest) {
		t.Errorf("release %s has no golden data: run this test with -record", newest)
	}
}

func testGoldenData(t *testing.T, version string) {
	if releaseOf(t, version).level() < fsm.LevelEffects {
		install(t, converter(t))
	}
	for name, prepare := range map[string]func(r *running, n *cluster.Node, unpacked string){
		"directory": func(r *running, n *cluster.Node, unpacked string) { n.DataDir = filepath.Join(unpacked, "directory") },
		"converted": func(r *running, n *cluster.Node, unpacked string) {
			n.DataDir = converted(r.T, filepath.Join(unpacked, "directory"))
		},
		"backup": func(r *running, n *cluster.Node, unpacked string) {
			run(r.T, unpacked, present, "backup", "verify", "backup")
			r.restore(present, filepath.Join(unpacked, "backup"), n)
		},
	} {
		t.Run(name, func(t *testing.T) {
			unpacked := unpack(t, version, "data.tar.gz")
			r := layOut(t, cluster.Config{Program: present, Nodes: 1})
			n := r.cluster.Nodes[0]
			prepare(r, n, unpacked)
			r.replies = strings.Split(readFile(t, goldenPath(version, "replies")), "\n")
			r.must(r.cluster.Start(r.ctx))
			check(t, n.Addr, r.replies)
			ask(t, n.Addr, "SAVE")
			r.replace(n, present) // it reads its own snapshot of these data
		})
	}
}

func recordGolden(t *testing.T, from release) {
	if err := os.Mkdir(goldenPath(from.version, ""), 0o755); err != nil {
		t.Fatalf("golden data are written only once: %v", err)
	}
	released, dir := from.build(t), t.TempDir()
	r := layOut(t, cluster.Config{Program: released, Nodes: 1, Args: littleMemory})
	n := r.cluster.Nodes[0]
	n.DataDir = filepath.Join(dir, "directory")
	r.must(r.cluster.Start(r.ctx))
	begin(t, n.Addr)
	addTypes(t, n.Addr)
	fillLevel7(t, n.Addr)
	r.pushToDisk(n)
	ask(t, n.Addr, "SAVE")
	run(t, dir, released, "backup", "--to", "backup", "--addr", n.Addr)
	changeShapes(t, n.Addr)
	changeLevel7(t, n.Addr)
	run(t, dir, released, "backup", "--to", "backup", "--addr", n.Addr)
	// On a machine whose clock is before the time of these data, the dates of expiry move.
	replies := slices.DeleteFunc(readAll(t, n.Addr), func(line string) bool { return strings.Contains(line, "EXPIRETIME") })
	n.Kill() // a clean stop would take a snapshot
	r.must(n.AwaitExit(r.ctx))
	run(t, ".", "tar", "-czf", goldenPath(from.version, "data.tar.gz"), "--exclude", "BALLAST", "--exclude", "RESERVE", "-C", dir, "directory", "backup")
	r.must(os.WriteFile(goldenPath(from.version, "replies"), []byte(strings.Join(replies, "\n")), 0o644))
	r.must(os.WriteFile(goldenPath(from.version, "commit"), []byte(from.commit+"\n"), 0o644))
}

// pushToDisk makes the shapes cold, by a filler in another database. Scripts make it, so that the log stays short.
func (r *running) pushToDisk(n *cluster.Node) {
	for round := range 100 {
		runOn(r.T, n.Addr, fmt.Sprint(round), "r('select',1) for i=1,100 do r('set',k..':'..i,('x'):rep(9000)) end")
	}
	r.awaitColdValues(n)
	runOn(r.T, n.Addr, "", "r('select',1) r('flushdb')")
}
