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

// The files of level 2 have a log of random traffic. They also record replies and budgets, because
// a script can store both.
const (
	level2Log     = "testdata/level2/log.gz"
	level2Results = "testdata/level2/results.txt"
)

var updateLevel2 = flag.Bool("update", false, "write the golden files of level 2 anew, before it is released")

// TestGoldenLevel2 applies the logs of both levels at level 2. Every later version must get the same
// results, on every processor.
func TestGoldenLevel2(t *testing.T) {
	if *updateLevel2 {
		writeLevel2Log(t)
	}
	var results []string
	for _, path := range []string{goldenLog, level2Log} {
		s, sum := New(propertyConfig), xxhash.New()
		if path == goldenLog {
			s = New(Config{})
		}
		s.level = Level2
		for i, entry := range goldenEntries(t, path) {
			sum.Write(s.Apply(uint64(i+1), entry, nil))
			fmt.Fprint(sum, s.Hash(), s.ScriptSteps(), s.meters.writes.steps)
			if (i+1)%(5*goldenInterval) == 0 {
				results = append(results, fmt.Sprintf("%s %d %016x\n", path, i+1, sum.Sum64()))
			}
		}
		results = append(results, fmt.Sprintf("%s end %016x snapshot %016x\n", path, sum.Sum64(), xxhash.Sum64(s.appendHead(nil))))
	}
	if *updateLevel2 {
		writeFile(t, level2Results, []byte(strings.Join(results, "")))
	}
	want, err := os.ReadFile(level2Results)
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range results {
		if !bytes.Contains(want, []byte(line)) {
			t.Fatalf("a state, reply or budget has changed before this entry: %s", line)
		}
	}
}

func writeLevel2Log(t *testing.T) {
	var file bytes.Buffer
	w, s, c := gzip.NewWriter(&file), newest(propertyConfig), newTraffic(1)
	for index := range uint64(1000) {
		_, entry := c.entry(s)
		s.Apply(index+1, entry, nil)
		w.Write(append(binary.AppendUvarint(nil, uint64(len(entry))), entry...))
	}
	w.Close()
	writeFile(t, level2Log, file.Bytes())
}

func writeFile(t *testing.T, path string, content []byte) {
	if err := os.WriteFile(path, content, 0o644); err != nil {
		t.Fatal(err)
	}
}
