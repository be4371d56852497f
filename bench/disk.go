package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"redoubt/lab/cluster"
)

// DiskOptions are the options of RunDisk.
type DiskOptions struct {
	SuiteOptions
	Kvrocks     string   // path of the program; "" = not installed
	Previous    string   // path of the release before, to compare starts with; "" = none
	SQLite      string   // path of the program; "" = not installed
	Vectors     string   // path of a file in the format fvecs; "" = none
	MemoryBytes int64    // of a node; the size of all data follows from it
	Only        []string // names of scenarios; nil = all
}

// DiskReport is the result of RunDisk.
type DiskReport struct {
	Began       time.Time `json:"began"`
	Note        string    `json:"note"`
	Machine     Machine   `json:"machine"`
	MemoryBytes int64     `json:"memory_bytes"`
	HasCgroups  bool      `json:"has_cgroups"`
	Figures     []Figure  `json:"figures"`
}

// Figure is one result of a scenario.
type Figure struct {
	Scenario string  `json:"scenario"`
	What     string  `json:"what"`
	Value    float64 `json:"value"`
}

func figureText(value float64) string {
	if value >= 100 || value == 0 {
		return number(value)
	}
	return ratioText(value)
}

// cells returns the columns of a figure in the report.
func (f *Figure) cells() []string { return []string{f.Scenario, f.What, figureText(f.Value)} }

// Markdown returns the report.
func (r *DiskReport) Markdown() string {
	m := &markdown{}
	fmt.Fprintf(m, "Measured on %s with %d cores of %s, on %s. A node had %s MB. %s\n", r.Began.Format(time.DateOnly),
		r.Machine.Cores, r.Machine.CPU, r.Machine.FileSystem, number(r.MemoryBytes>>20), r.Note)
	if !r.HasCgroups {
		m.text("**There was no cgroup. So the page cache had no limit, and most reads did not reach the disk.**")
	}
	m.table(2, "Scenario", "Figure", "Measured")
	for i := range r.Figures {
		m.row(r.Figures[i].cells()...)
	}
	return m.String()
}

// trial is the state of one scenario. Its methods do nothing after the first error.
type trial struct {
	DiskOptions
	ctx    context.Context
	name   string
	dir    string
	report *DiskReport
	say    func(format string, args ...any)

	servers []*server
	failed  int64 // requests
	err     error
}

// RunDisk measures nodes whose data are larger than their memory. It reports its progress to say, one line per call.
func RunDisk(ctx context.Context, o DiskOptions, say func(format string, args ...any)) (r *DiskReport, err error) {
	for _, name := range o.Only {
		if !slices.Contains(DiskScenarios(), name) {
			return nil, fmt.Errorf("there is no scenario %q; there are %s", name, strings.Join(DiskScenarios(), ", "))
		}
	}
	dir, err := os.MkdirTemp(o.Dir, "redoubt-bench-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	r = &DiskReport{Began: time.Now().UTC().Truncate(time.Second), Note: o.Note, MemoryBytes: o.MemoryBytes}
	if r.Machine, err = inspect(dir); err != nil {
		return nil, err
	}
	if group, err := cluster.NewCgroup(o.MemoryBytes); err != nil {
		say("only the heap is limited, not the page cache: %v", err)
	} else {
		r.HasCgroups = group.Remove() == nil
	}
	for _, s := range diskScenarios() {
		if o.Only != nil && !slices.Contains(o.Only, s.name) {
			continue
		}
		t := &trial{DiskOptions: o, ctx: ctx, name: s.name, dir: dir, report: r, say: say}
		s.run(t)
		t.stopAll()
		t.note("failed requests and elections", float64(t.failed))
		if t.err != nil {
			return nil, fmt.Errorf("%s: %w", s.name, t.err)
		}
	}
	return r, nil
}

// check keeps the first error, and reports whether there is none.
func (t *trial) check(err error) bool {
	if t.err == nil {
		t.err = errors.Join(err, t.ctx.Err())
	}
	return t.err == nil
}

// note adds a figure to the report.
func (t *trial) note(what string, value float64) {
	if t.err == nil {
		f := Figure{t.name, what, value}
		t.report.Figures = append(t.report.Figures, f)
		t.say("%s", strings.Join(f.cells(), "  "))
	}
}
