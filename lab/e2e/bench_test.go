package e2e

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"redoubt/bench"
)

func TestBenchAgainstANode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.startAll()
	dir := t.TempDir()
	base := []string{"--addr", c.nodes[0].Addr, "--requests", "2000", "--warmup", "0s", "--keys", "100", "--connections", "5"}
	// At this rate, the run takes at least two seconds, which is enough for a chart.
	files := []string{"--rate", "1000", "--csv", filepath.Join(dir, "a.csv"), "--svg", filepath.Join(dir, "a.svg")}

	var out, errs bytes.Buffer
	if code := runCommand(t.Context(), "bench", append(base, files...), &out, &errs); code != exitOK {
		t.Fatalf("code %d: %s", code, errs.String())
	}
	// A slow machine does not reach the rate. Then the report counts the other requests as never sent.
	requests := 0
	for _, found := range regexp.MustCompile(`(?m)^  (?:never )?sent +([\d,]+)`).FindAllStringSubmatch(out.String(), -1) {
		n, err := strconv.Atoi(strings.ReplaceAll(found[1], ",", ""))
		check(t, err)
		requests += n
	}
	if requests != 2000 {
		t.Errorf("the report has %d requests, want 2,000:\n%s", requests, out.String())
	}
	for _, want := range []string{"failed      0", "requests per second", "p99.9"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("lacks %q:\n%s", want, out.String())
		}
	}
	if strings.ContainsAny(errs.String(), "\r\x1b") {
		t.Errorf("the progress is for a terminal: %q", errs.String())
	}
	if text, err := os.ReadFile(filepath.Join(dir, "a.csv")); err != nil || !strings.HasPrefix(string(text), "seconds,") {
		t.Errorf("csv: %.100q, %v", text, err)
	}
	if text, err := os.ReadFile(filepath.Join(dir, "a.svg")); err != nil || xml.Unmarshal(text, new(struct{ XMLName xml.Name })) != nil {
		t.Errorf("svg: %.100q, %v", text, err)
	}

	for _, compat := range []string{"--compat=false", "--compat"} {
		out.Reset()
		if code := runCommand(t.Context(), "bench", append(base, compat, "--json", "-"), &out, &errs); code != exitOK {
			t.Fatalf("code %d: %s", code, errs.String())
		}
		var r bench.Result
		if err := json.Unmarshal(out.Bytes(), &r); err != nil || r.OK != 2000 || r.Options.Compat != (compat == "--compat") {
			t.Errorf("%v: %d succeeded, %v", err, r.OK, r.Errors)
		}
	}
}
