package bench

import (
	"encoding/binary"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestDiskScenarios(t *testing.T) {
	if testing.Short() {
		t.Skip("writes some gigabytes")
	}
	redis, _ := exec.LookPath("redis-server") // "" = without it
	suite := SuiteOptions{Redoubt: program, Redis: redis, Dir: t.TempDir(), Rounds: 1, Each: 300 * time.Millisecond}
	o := DiskOptions{SuiteOptions: suite, MemoryBytes: 128 << 20, Vectors: filepath.Join(t.TempDir(), "vectors")}
	o.SQLite, _ = exec.LookPath("sqlite3")
	var file []byte
	for _, v := range hardVectors(1000, false).vectors {
		file = append(binary.LittleEndian.AppendUint32(file, uint32(len(v))), blobOf(v)...)
	}
	if err := os.WriteFile(o.Vectors, file, 0o600); err != nil {
		t.Fatal(err)
	}
	report, err := RunDisk(t.Context(), o, t.Logf)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range DiskScenarios() {
		if !slices.ContainsFunc(report.Figures, func(f Figure) bool { return f.Scenario == name && f.Value > 0 }) {
			t.Errorf("%s has measured nothing", name)
		}
	}
}

func TestDiskReportSaysIfTheDiskWasNotReached(t *testing.T) {
	report := DiskReport{Figures: []Figure{{"a", "speed", 0.796}, {"b", "errors", 0}, {"c", "errors", 1200}}}
	for _, want := range []string{"| a | speed | 0.80 |", "| b | errors | 0 |", "| c | errors | 1,200 |", "There was no cgroup"} {
		if got := report.Markdown(); !strings.Contains(got, want) {
			t.Errorf("the report lacks %q:\n%s", want, got)
		}
	}
}
