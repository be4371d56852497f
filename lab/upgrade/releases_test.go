package upgrade

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// Two builds that name the same version must have the same formats and the same command level. So a release is one
// commit for ever, and a mend of it gets a new number.
func TestReleasesNeverMove(t *testing.T) {
	all := releases(t)
	for i, r := range all {
		if slices.ContainsFunc(all[:i], func(before release) bool { return before.version == r.version }) {
			t.Errorf("%s is listed twice", r.version)
		}
	}
	for _, version := range goldenVersions(t) {
		writer := release{version, strings.TrimSpace(readFile(t, goldenPath(version, "commit")))}
		if !slices.Contains(all, writer) {
			t.Errorf("the golden data of %s are from commit %s, which is not listed", version, writer.commit)
		}
	}
}

// The rule holds from the commit that has added this test.
func TestListOfReleasesOnlyGrows(t *testing.T) {
	git := func(args ...string) (string, error) {
		out, err := exec.Command("git", args...).Output()
		return strings.TrimSpace(string(out)), err
	}
	first, err := git("log", "-1", "--format=%H", "--diff-filter=A", "--", "releases_test.go")
	if err != nil || first == "" {
		t.Skip("this checkout has no history")
	}
	now := releases(t)
	later := run(t, ".", "git", "log", "--format=%H", first+"..HEAD", "--", "releases")
	for _, commit := range append(strings.Fields(later), first) {
		then := parseReleases(t, run(t, ".", "git", "show", commit+":./releases"))
		if len(then) > len(now) || !slices.Equal(then, now[:len(then)]) {
			t.Errorf("commit %.8s lists %v, and now it is %v", commit, then, now)
		}
	}
	for _, r := range now {
		tagged, err := git("rev-parse", "--verify", "--quiet", "v"+r.version+"^{commit}")
		if err == nil && tagged != r.commit {
			t.Errorf("the tag of %s is at %s, and not at %s", r.version, tagged, r.commit)
		}
	}
}
