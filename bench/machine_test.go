package bench

import "testing"

// The report warns of a file system in memory, so it must find that of every form of --data-dir.
func TestFileSystemOfARelativePath(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for _, path := range []string{".", "data", "data/../other"} {
		if got, want := fileSystem(path), fileSystem(dir); got != want {
			t.Errorf("%s is on %q, want %q", path, got, want)
		}
	}
}
