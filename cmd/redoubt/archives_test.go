package main

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"redoubt/internal/await"
	"redoubt/lab/cluster"
	"redoubt/node"
)

// The same commit always gives the same archives, package, image and chart.
func TestArchivesAreReproducible(t *testing.T) {
	nightly(t)
	for _, tool := range []string{"bash", "git", "gzip", "sha256sum", "dpkg-deb", "apt-get"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("%s is not installed", tool)
		}
	}
	if out, _ := exec.Command("tar", "--version").Output(); !strings.Contains(string(out), "GNU tar") {
		t.Skip("archives are made with GNU tar")
	}
	if exec.Command("git", "rev-parse", "HEAD").Run() != nil {
		t.Skip("this is no git repository")
	}
	// A copy in another directory, with other file times and without .git. It builds the converter again.
	history := strings.TrimSpace(shell(t, ".", "git rev-parse --absolute-git-dir"))
	copied := t.TempDir()
	copying := exec.Command("bash", "-c", `cd ../.. && git ls-files -z --cached --others --exclude-standard | xargs -0 cp --parents -t "$0"`, copied)
	if out, err := copying.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	var sums []string
	var dirs []string
	for _, source := range []string{"../..", copied} {
		dir := t.TempDir()
		build := exec.Command("deploy/dist.sh", dir, node.Version, "feedc0ffee00", "linux/amd64")
		build.Dir, build.Env = source, append(os.Environ(), "SOURCE_DATE_EPOCH=1700000000", "GIT_DIR="+history)
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		sums, dirs = append(sums, readFile(t, filepath.Join(dir, "SHA256SUMS"))), append(dirs, dir)
	}
	if sums[0] != sums[1] {
		t.Errorf("the checksums differ:\n%s%s", sums[0], sums[1])
	}
	name := "redoubt-" + node.Version + "-linux-amd64"
	deb := "redoubt_" + node.Version + "_amd64.deb"
	prefix := "redoubt-" + node.Version
	for _, file := range []string{
		name + ".tar.gz", deb, prefix + "-image.tar", prefix + "-image-sources.tar", prefix + "-chart.tgz",
	} {
		if !strings.Contains(sums[0], "  "+file+"\n") {
			t.Errorf("SHA256SUMS lacks %s:\n%s", file, sums[0])
		}
	}
	// An older systemd ignores LoadCredential, so the node would find no settings.
	if breaks, err := exec.Command("dpkg-deb", "--field", filepath.Join(dirs[0], deb), "Breaks").Output(); string(breaks) != "systemd (<< 247)\n" {
		t.Errorf("the package breaks %q: %v", breaks, err)
	}
	// dpkg keeps the user's changes only in these files.
	conffiles, err := exec.Command("dpkg-deb", "--info", filepath.Join(dirs[0], deb), "conffiles").Output()
	if !strings.Contains(string(conffiles), "/etc/redoubt/redoubt.conf\n") {
		t.Errorf("the conffiles are %q: %v", conffiles, err)
	}
	unpacked, installed := t.TempDir(), t.TempDir()
	shell(t, unpacked, `tar -xzf "$1" --strip-components=1 && dpkg-deb --extract "$2" "$3"`,
		filepath.Join(dirs[0], name+".tar.gz"), filepath.Join(dirs[0], deb), installed)
	const want = "CHANGELOG.md CONTRIBUTING.md LICENSE README.md SECURITY.md completion completion/redoubt.bash " +
		"completion/redoubt.fish completion/redoubt.zsh docs redoubt redoubt-convert redoubt.conf redoubt.service"
	if got := strings.Join(strings.Fields(shell(t, unpacked, "ls -d * completion/* | LC_ALL=C sort")), " "); got != want {
		t.Errorf("the archive has\n%s, want\n%s", got, want)
	}
	wantTargetsOfReadme(t, unpacked)
	wantTargetsOfReadme(t, filepath.Join(installed, "usr/share/doc/redoubt"))
	wantKeyAfterKill(t, filepath.Join(unpacked, "redoubt"))
	shell(t, installed, `cmp usr/bin/redoubt-convert "$1/redoubt-convert" && test -x usr/bin/redoubt-convert`, unpacked)

	alone := t.TempDir()
	shell(t, "../..", `SOURCE_DATE_EPOCH=1700000000 deploy/dist.sh --only-debian "$1" "$2" feedc0ffee00 linux/amd64 &&
		cmp "$1/$3" "$4/$3" && test "$(ls "$1")" = "$3"`, alone, node.Version, deb, dirs[0])
}

// The clone has what is committed.
func TestReadmeInstallsFromGit(t *testing.T) {
	nightly(t)
	root, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
	if err != nil {
		t.Skip("this is no git repository")
	}
	command := regexp.MustCompile("`(git clone URL .*?)`").FindStringSubmatch(readFile(t, "../../README.md"))
	if command == nil {
		t.Fatal("README.md does not say how to install from git")
	}
	programs := t.TempDir()
	t.Setenv("GOBIN", programs)
	shell(t, t.TempDir(), strings.Replace(command[1], "URL", `"$1"`, 1), "file://"+strings.TrimSpace(string(root)))
	wantKeyAfterKill(t, filepath.Join(programs, "redoubt"))
	shell(t, programs, "test -x redoubt-convert")
}

func shell(t *testing.T, dir, script string, args ...string) string {
	t.Helper()
	cmd := exec.Command("bash", append([]string{"-ec", script, "bash"}, args...)...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

func wantTargetsOfReadme(t *testing.T, dir string) {
	t.Helper()
	links := regexp.MustCompile(`(?:\]\(|src=")([^#:)"]+)[#)"]`)
	for _, link := range links.FindAllStringSubmatch(readFile(t, filepath.Join(dir, "README.md")), -1) {
		if _, err := os.Stat(filepath.Join(dir, link[1])); err != nil {
			t.Errorf("a link of README.md: %v", err)
		}
	}
}

// wantKeyAfterKill runs a node in an empty directory.
func wantKeyAfterKill(t *testing.T, program string) {
	t.Helper()
	c, err := cluster.New(cluster.Config{Program: program, Nodes: 1, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, port, _ := net.SplitHostPort(c.Nodes[0].Addr)
	for _, step := range [][2]string{{"set greeting hello", "OK\n"}, {"get greeting", "hello\n"}} {
		ctx, cancel := context.WithTimeout(t.Context(), await.Patience)
		defer cancel()
		if err := c.Start(ctx); err != nil {
			t.Fatal(err)
		}
		if got := shell(t, c.Dir, `"$1" cli -p $2 $3`, program, port, step[0]); got != step[1] {
			t.Errorf("%s: %q", step[0], got)
		}
		c.Nodes[0].Kill()
	}
}
