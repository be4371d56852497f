package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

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
	// A copy in another directory, with other file times and without .git.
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
		build.Dir, build.Env = source, append(os.Environ(), "SOURCE_DATE_EPOCH=1700000000")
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
	var want []string
	for _, file := range []string{"", "CHANGELOG.md", "LICENSE", "README.md", "completion/", "completion/redoubt.bash",
		"completion/redoubt.fish", "completion/redoubt.zsh", "redoubt", "redoubt.conf", "redoubt.service"} {
		want = append(want, name+"/"+file)
	}
	if got := archived(t, filepath.Join(dirs[0], name+".tar.gz")); !slices.Equal(got, want) {
		t.Errorf("the archive has\n%q, want\n%q", got, want)
	}
}

// archived returns the sorted names of the files in an archive.
func archived(t *testing.T, path string) (names []string) {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	unpacked, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	for r := tar.NewReader(unpacked); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			slices.Sort(names)
			return names
		}
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, h.Name)
	}
}
