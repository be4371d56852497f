package chaos

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"redoubt/lab/probe"
)

// Report is the result of a run.
type Report struct {
	Seed   uint64 `json:"seed"`
	Nodes  int    `json:"nodes"`
	Canary string `json:"canary,omitempty"`
	// Namespaces: the nodes had their own network namespaces, and no proxies between them.
	Namespaces bool    `json:"namespaces,omitempty"`
	Rounds     int     `json:"rounds"` // number of checked rounds
	Seconds    float64 `json:"seconds"`

	Faults     map[Kind]int   `json:"faults"`
	Operations Operations     `json:"operations"`
	Errors     map[string]int `json:"errors"` // error replies and connection errors
	// Ledger is the number of confirmed writes that were read at the end of each round. They were read
	// from one node, and all nodes had the same state.
	Ledger            int `json:"ledger"`
	HistoryKeys       int `json:"history_keys"`
	HistoryOperations int `json:"history_operations"`
	// Workloads has the counts of the other workloads, by name.
	Workloads    map[string]map[string]int `json:"workloads"`
	Availability Availability              `json:"availability"`
	// Failover is the time from killing a leader, without any other fault, to the first acknowledgement of
	// a write that was sent after that. In FailoverSilent the connections of the leader did not break, as
	// after the failure of its machine.
	Failover       Times `json:"failover"`
	FailoverSilent Times `json:"failover_silent"`
	// Recovery is the time from the end of the last fault of a round until all nodes were ready and had
	// confirmed a write.
	Recovery  Times     `json:"recovery"`
	Elections Elections `json:"elections"`

	Verdict    Verdict     `json:"verdict"`
	Violations []Violation `json:"violations"`
	Undecided  []string    `json:"undecided"`      // keys for which the checker had too little time
	Kept       string      `json:"kept,omitempty"` // directory with histories, logs and data
}

// Verdict is the overall result of a run.
type Verdict string

const (
	NoViolation Verdict = "no violation"
	Violated    Verdict = "violation"
	Undecided   Verdict = "undecided"
	Interrupted Verdict = "interrupted"
)

// AsExpected reports whether the run was successful. A normal run must have no violations. A run
// with a canary must have found the expected violation.
func (r *Report) AsExpected() bool {
	if r.Canary == "" {
		return r.Verdict == NoViolation
	}
	want := map[string]string{CanaryNoFsync: LostWrite, CanaryStaleReads: NotLinearizable}[r.Canary]
	return slices.ContainsFunc(r.Violations, func(v Violation) bool { return v.Kind == want })
}

// Violation is a guarantee that the cluster did not keep.
type Violation struct {
	Round int    `json:"round"`
	Kind  string `json:"kind"`
	Text  string `json:"text"`
}

// Kinds of violations.
const (
	LostWrite       = "lost write"
	NotLinearizable = "not linearizable"
	Diverged        = "states differ"
	NodeEnded       = "node ended"
	NotRecovered    = "not recovered"
	WrongReply      = "wrong reply"
	WrongQueue      = "wrong queue"
	WrongRequest    = "wrong request" // a request with REDOUBT ONCE
	WrongPipeline   = "wrong pipeline"
	WrongScript     = "wrong script"
	WrongSearch     = "wrong search"
	WrongMessage    = "wrong message"
	WrongChanges    = "wrong changes"
	WrongCopy       = "wrong copy" // the copy made by redoubt follow
	WrongProduct    = "wrong product"
	WrongSession    = "wrong session"
	WrongSample     = "wrong sample"
	WrongVector     = "wrong vector"
	WrongStream     = "wrong stream"
	WrongBackup     = "wrong backup"
	RisingCurve     = "rising curve"
)

// sliceLength is the unit for measuring availability.
const sliceLength = 100 * time.Millisecond

// Availability counts intervals of 100 ms, from the start of each round until its clients stop. An
// interval is available if a write was confirmed in it.
type Availability struct {
	Slices    int     `json:"slices"`
	Available int     `json:"available"`
	Share     float64 `json:"share"`
}

// add counts the intervals between two times.
func (a *Availability) add(from, to int64, acks []ack) {
	slice := int64(sliceLength)
	seen := map[int64]bool{}
	count := (to - from) / slice
	for _, k := range acks {
		if i := (k.ret - from) / slice; k.ret >= from && i < count {
			seen[i] = true
		}
	}
	a.Slices += int(count)
	a.Available += len(seen)
	if a.Slices > 0 {
		a.Share = float64(a.Available) / float64(a.Slices)
	}
}

// Times is a distribution, in milliseconds.
type Times struct {
	Count  int     `json:"count"`
	Median float64 `json:"median_ms"`
	P99    float64 `json:"p99_ms"`
	Worst  float64 `json:"worst_ms"`

	all []time.Duration
}

func (t *Times) add(times ...time.Duration) {
	t.all = append(t.all, times...)
	sorted := slices.Sorted(slices.Values(t.all))
	ms := func(share float64) float64 {
		i := min(int(share*float64(len(sorted))), len(sorted)-1)
		return float64(sorted[i].Microseconds()) / 1000
	}
	t.Count, t.Median, t.P99, t.Worst = len(sorted), ms(0.5), ms(0.99), ms(1)
}

func (t *Times) String() string {
	if t.Count == 0 {
		return "none"
	}
	return fmt.Sprintf("%d, median %.0f ms, 99%% %.0f ms, worst %.0f ms", t.Count, t.Median, t.P99, t.Worst)
}

// failover returns the time from lost to the first acknowledgement of a write that was sent after
// it. It returns false if there was none.
func failover(lost int64, acks []ack) (time.Duration, bool) {
	first := int64(probe.Forever)
	for _, k := range acks {
		if k.call >= lost {
			first = min(first, k.ret)
		}
	}
	return time.Duration(first - lost), first != probe.Forever
}

// shownViolations is the number of violations in the text report. The JSON report has all of them.
const shownViolations = 6

// Write writes the report for people.
func (r *Report) Write(w io.Writer) {
	row := func(name, format string, args ...any) {
		fmt.Fprintf(w, "  %-13s %s\n", name, fmt.Sprintf(format, args...))
	}
	fmt.Fprintf(w, "\n%s\n", strings.ToUpper(string(r.Verdict)))
	row("run", "seed %d, %d nodes, %d rounds, %.0f s", r.Seed, r.Nodes, r.Rounds, r.Seconds)
	if r.Namespaces {
		row("network", "a namespace for each node")
	}
	if r.Canary != "" {
		row("canary", "%s", r.Canary)
	}
	row("faults", "%s", tally(r.Faults))
	o := r.Operations
	row("operations", "%d confirmed, %d refused (surely not executed), %d of unknown outcome",
		o.Acknowledged, o.Refused, o.Unknown)
	row("errors", "%s", tally(r.Errors))
	row("histories", "%d operations on %d keys", r.HistoryOperations, r.HistoryKeys)
	row("ledger", "%d confirmed writes, read back", r.Ledger)
	for _, name := range slices.Sorted(maps.Keys(r.Workloads)) {
		row(name, "%s", tally(r.Workloads[name]))
	}
	row("availability", "%.1f %% of %d slices of %v had a confirmed write",
		100*r.Availability.Share, r.Availability.Slices, sliceLength)
	row("failover", "process dies: %s", &r.Failover)
	row("", "machine dies: %s", &r.FailoverSilent)
	row("recovery", "%s", &r.Recovery)
	e := &r.Elections
	row("elections", "%d, of which no fault caused %d; %.0f s were without faults",
		e.Total, len(e.Uncaused), e.QuietSeconds)
	if len(e.Uncaused) > 0 {
		row("", "terms %v", e.Uncaused)
	}
	for _, v := range r.Violations[:min(shownViolations, len(r.Violations))] {
		row("violation", "round %d: %s: %s", v.Round, v.Kind, v.Text)
	}
	if more := len(r.Violations) - shownViolations; more > 0 {
		row("", "and %d more", more)
	}
	for _, key := range r.Undecided {
		row("undecided", "%s: the checker had too little time", key)
	}
	if r.Kept != "" {
		row("kept", "histories, logs and data: %s", r.Kept)
	}
}

// tally formats counts, sorted by name.
func tally[K ~string](counts map[K]int) string {
	var parts []string
	for _, k := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%s %d", k, counts[k]))
	}
	if parts == nil {
		return "none"
	}
	return strings.Join(parts, ", ")
}
