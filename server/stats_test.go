package server

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"redoubt/server/stats"
)

// errorSeries returns the values of redoubt_errors_total by code.
func errorSeries(t *testing.T, in *instance) map[string]float64 {
	t.Helper()
	families, err := in.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	series := map[string]float64{}
	for _, f := range families {
		for _, m := range f.Metric {
			if f.GetName() == "redoubt_errors_total" {
				series[m.Label[0].GetValue()] = m.Counter.GetValue()
			}
		}
	}
	return series
}

func TestErrorOfAScriptMayHaveAnyCode(t *testing.T) {
	in := start(t, nil)
	w := dial(t, "tcp", in.addr)
	codes := []string{`\xff`, `A\x00`, `A:count=1,B`, `#`, `\xc3\xa4`, strings.Repeat("A", 5000)}
	for i, code := range codes {
		fail := `EVAL "redis.call('INCR', 'n') return {err=ARGV[1]}" 0 "` + code + ` text"`
		if got := w.do(t, fail, "MULTI", fail, "GET n", "EXEC"); !strings.HasSuffix(got, fmt.Sprintf("\r\n%d\r\n", 2*i+2)) {
			t.Errorf("code %.20s: %.200q", code, got)
		}
	}
	if got, want := w.do(t, "INFO errorstats"), fmt.Sprintf("# Errorstats\r\nerrorstat_other:count=%d\r\n\r\n", 2*len(codes)); !strings.HasSuffix(got, want) {
		t.Errorf("INFO has %.300q, want %q", got, want)
	}
}

// Scripts neither add series, nor take the place of the server's own codes.
func TestSeriesOfErrorsAreBounded(t *testing.T) {
	in := start(t, nil)
	w := dial(t, "tcp", in.addr)
	const codesInInfo = 128
	for i := range 3 * codesInInfo {
		if i == codesInInfo {
			w.want(t, "CONFIG RESETSTAT", "+OK\r\n")
		}
		w.want(t, fmt.Sprintf(`EVAL_RO "return {err=ARGV[1]}" 0 "CODE%d x"`, i), fmt.Sprintf("-CODE%d x\r\n", i))
	}
	w.do(t, "EVALSHA "+strings.Repeat("0", 40)+" 0")
	if got := errorSeries(t, in); len(got) != 2 || got["other"] != 3*codesInInfo || got["NOSCRIPT"] != 1 {
		t.Errorf("%d series: other is %v, NOSCRIPT is %v", len(got), got["other"], got["NOSCRIPT"])
	}
}

func TestEachOwnErrorCodeHasItsSeries(t *testing.T) {
	in := start(t, nil)
	files, _ := filepath.Glob("../resp/errors*.go")
	files = slices.DeleteFunc(files, func(file string) bool { return strings.HasSuffix(file, "_test.go") })
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`(?:= |return |Sprintf\()"([A-Z]{3,}) `).FindAllSubmatch(text, -1) {
			code := string(m[1])
			in.metrics.Errors(code).Inc()
			if errorSeries(t, in)[code] == 0 {
				t.Errorf("package metrics does not know the code %s of %s", code, file)
			}
		}
	}
	if len(errorSeries(t, in)) < 20 {
		t.Errorf("only these codes were found: %v", errorSeries(t, in))
	}
}

func TestPanicInAMetricLosesNoReply(t *testing.T) {
	in := start(t, nil)
	for _, cmd := range in.commands {
		cmd.stats = &stats.Command{} // its metric is nil
	}
	if got := dial(t, "tcp", in.addr).do(t, "INCR n", "PING", "MULTI", "INCR n", "EXEC"); got != ":1\r\n+PONG\r\n+OK\r\n+QUEUED\r\n*1\r\n:2\r\n" {
		t.Errorf("got %q", got)
	}
}
