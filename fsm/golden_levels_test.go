package fsm

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"
)

// From level 2 on, each level has a log of random traffic, and a file of results. The results also
// record replies and budgets, because a script can store both.
func levelLog(level uint64) string     { return fmt.Sprintf("testdata/level%d/log.gz", level) }
func levelResults(level uint64) string { return fmt.Sprintf("testdata/level%d/results.txt", level) }

// releasedLevel is the HighestLevel of the newest release.
const releasedLevel = 3

var updateLevel = flag.Bool("update", false, "write the golden files of the highest level anew, before it is released")

// TestGoldenLevels applies at each level its own log and those of all lower levels. Every later version
// must get the same results, on every processor.
func TestGoldenLevels(t *testing.T) {
	if *updateLevel {
		if HighestLevel <= releasedLevel {
			t.Fatalf("level %d is released, so its files never change: raise HighestLevel", HighestLevel)
		}
		writeLevelLog(t)
		writeFile(t, levelResults(HighestLevel), []byte(strings.Join(resultsAt(t, HighestLevel), "")))
	}
	for level := uint64(Level2); level <= HighestLevel; level++ {
		want, err := os.ReadFile(levelResults(level))
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range resultsAt(t, level) {
			if !bytes.Contains(want, []byte(line)) {
				t.Fatalf("level %d: a state, reply or budget has changed before this entry: %s", level, line)
			}
		}
	}
}

func resultsAt(t *testing.T, level uint64) (results []string) {
	for of := uint64(firstLevel); of <= level; of++ {
		path, s, sum := levelLog(of), New(propertyConfig), xxhash.New()
		if of == firstLevel {
			path, s = goldenLog, New(Config{})
		}
		s.level = level
		for i, entry := range goldenEntries(t, path) {
			sum.Write(s.Apply(uint64(i+1), entry, nil))
			fmt.Fprint(sum, s.Hash(), s.ScriptSteps(), s.meters.writes.steps)
			if (i+1)%(5*goldenInterval) == 0 {
				results = append(results, fmt.Sprintf("%s %d %016x\n", path, i+1, sum.Sum64()))
			}
		}
		results = append(results, fmt.Sprintf("%s end %016x snapshot %016x\n", path, sum.Sum64(), xxhash.Sum64(s.appendHead(nil))))
	}
	return results
}

func writeLevelLog(t *testing.T) {
	var file bytes.Buffer
	w, s, c := gzip.NewWriter(&file), newest(propertyConfig), newTraffic(1)
	for index := range uint64(1000) {
		_, entry := c.entry(s)
		s.Apply(index+1, entry, nil)
		w.Write(append(binary.AppendUvarint(nil, uint64(len(entry))), entry...))
	}
	w.Close()
	writeFile(t, levelLog(HighestLevel), file.Bytes())
}

func writeFile(t *testing.T, path string, content []byte) {
	if err := os.WriteFile(path, content, 0o644); err != nil {
		t.Fatal(err)
	}
}
