package changes

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// copyDir returns a copy of the feed's files, by name.
func copyDir(t testing.TB, dir string) map[string][]byte {
	t.Helper()
	out := map[string][]byte{}
	names, err := filepath.Glob(dir + "/*")
	for _, name := range names {
		if out[name], err = os.ReadFile(name); err != nil {
			break
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func restoreDir(t testing.TB, dir string, files map[string][]byte) {
	t.Helper()
	err := os.RemoveAll(dir)
	if err == nil {
		err = os.Mkdir(dir, 0o700)
	}
	for name, text := range files {
		if err == nil {
			err = os.WriteFile(name, text, 0o600)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}

// follow reads all changes after a position, and continues after each gap. It checks that it gets
// every change outside the gaps exactly once.
func (m *member) follow(after Position) (gaps int) {
	m.t.Helper()
	for {
		got, gap := m.read(after)
		if want := expected(after, m.applied); !slices.Equal(got, want[:min(len(got), len(want))]) {
			m.t.Fatalf("after %s: got\n%q\nwant\n%q", after, got, want)
		} else if gap == nil {
			if len(got) != len(want) {
				m.t.Fatalf("after %s: got %d changes, but %d more are missing without a gap", after, len(got), len(want)-len(got))
			}
			return gaps
		}
		if gap.First.Compare(gap.After) <= 0 || gap.After.Compare(after) < 0 {
			m.t.Fatalf("the gap ends before it begins: %v", gap)
		}
		after, gaps = gap.First, gaps+1
	}
}

// Each file is cut at each offset. After a restart the log restores the changes that it still has.
// The others are reported as a gap.
func TestFilesCutAnywhere(t *testing.T) {
	damageEverywhere(t, func(text []byte, at int) []byte { return text[:at] })
}

func TestFilesDamagedAnywhere(t *testing.T) {
	damageEverywhere(t, func(text []byte, at int) []byte {
		text[at] ^= 1 << (at % 8)
		return text
	})
}

func TestFilesWithAHoleAnywhere(t *testing.T) {
	damageEverywhere(t, func(text []byte, at int) []byte {
		clear(text[at:min(at+50, len(text))])
		return text
	})
}

func damageEverywhere(t *testing.T, damage func(text []byte, at int) []byte) {
	m := newMember(t)
	m.apply(8)
	m.takeSnapshot()
	m.apply(16)
	m.stop()
	intact := copyDir(t, m.dir)
	if len(intact) < 4 {
		t.Fatalf("only %d files", len(intact))
	}
	for name, text := range intact {
		for at := range text {
			if testing.Short() && at%7 != 0 {
				continue
			}
			files := map[string][]byte{}
			for n, text := range intact {
				files[n] = text
			}
			files[name] = damage(bytes.Clone(text), at)
			restoreDir(t, m.dir, files)
			m.start()
			m.follow(EndOf(0))
			m.apply(20)
			m.follow(EndOf(0))
			m.wantAll("16")
			m.stop()
			m.applied = 16
		}
	}
}

func TestMissingFile(t *testing.T) {
	m := newMember(t)
	m.apply(60)
	m.settle()
	missing := m.feed.files.segments[2]
	if err := os.Remove(m.feed.files.path(missing.number)); err != nil {
		t.Fatal(err)
	}
	if gaps := m.follow(EndOf(0)); gaps != 1 {
		t.Errorf("%d gaps, want 1", gaps)
	}
	m.wantGap(EndOf(missing.after).String(), 0, EndOf(m.feed.files.segments[3].after).String())
}

// After any sequence of events, a consumer reads every change or gets a gap.
func TestConsumersGetEveryChangeOrAGap(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		dir, err := os.MkdirTemp(t.TempDir(), "")
		if err != nil {
			t.Fatal(err)
		}
		m := &member{t: t, dir: dir + "/changes"}
		m.start()
		defer m.stop()
		lossy := false // gaps are allowed
		synced := map[string]int{}
		rng := rand.New(rand.NewPCG(rapid.Uint64().Draw(rt, "seed"), 1))
		rt.Repeat(map[string]func(*rapid.T){
			"apply":    func(*rapid.T) { m.apply(m.applied + 1 + rng.Uint64N(8)) },
			"snapshot": func(*rapid.T) { m.takeSnapshot(); synced = sizes(t, m.dir) },
			"restart":  func(*rapid.T) { m.restart() },
			"install":  func(*rapid.T) { m.install(m.applied + 1 + rng.Uint64N(5)); lossy = true },
			"crash": func(*rapid.T) { // loses the unsynced bytes, or some of them
				m.kill()
				loseUnsynced(t, m.dir, synced, rng)
				m.start()
			},
			"": func(rt *rapid.T) {
				if gaps := m.follow(Position{rng.Uint64N(m.applied + 1), rng.IntN(4)}); gaps > 0 && !lossy {
					rt.Fatalf("%d gaps, but nothing was lost", gaps)
				}
			},
		})
		m.follow(EndOf(0))
	})
}

func sizes(t *testing.T, dir string) map[string]int {
	out := map[string]int{}
	for name, text := range copyDir(t, dir) {
		out[name] = len(text)
	}
	return out
}

// loseUnsynced cuts the newest file, because only this one has unsynced bytes. If the file was never
// synced, it may be deleted.
func loseUnsynced(t *testing.T, dir string, synced map[string]int, rng *rand.Rand) {
	files := copyDir(t, dir)
	if len(files) == 0 {
		return
	}
	name := slices.Max(slices.Collect(maps.Keys(files)))
	keep := synced[name] + rng.IntN(len(files[name])-synced[name]+1)
	err := os.Truncate(name, int64(keep))
	if keep == 0 && err == nil && rng.IntN(2) == 0 {
		err = os.Remove(name)
	}
	if err != nil {
		t.Fatal(err)
	}
}
