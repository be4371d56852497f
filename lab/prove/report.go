package prove

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// Report is the result of a run.
type Report struct {
	Verdict Verdict `json:"verdict"`
	Reason  string  `json:"reason"` // the verdict as a sentence

	LostWrites     Finding `json:"lost_writes"`
	StaleReads     Finding `json:"stale_reads"`
	TwoHolders     Finding `json:"locks_with_two_holders"`
	LostJobs       Finding `json:"lost_jobs"`
	RepeatedJobs   Finding `json:"jobs_delivered_twice"`
	Contradictions Finding `json:"other_contradictions"` // registers without stale reads that are not linearizable

	Prefix          string         `json:"prefix"`           // of all keys
	ConfirmedWrites int            `json:"confirmed_writes"` // of all workloads
	Failures        map[string]int `json:"failures"`         // operations that were not confirmed, by reason
	FaultNoticed    bool           `json:"fault_noticed"`
	Faults          int            `json:"faults"` // of Config.Faults
	// FaultsDone: those after which the clients have worked again.
	FaultsDone      int  `json:"faults_done"`
	Unchecked       int  `json:"unchecked,omitempty"`        // registers that could not be checked in time
	ReplicasUnknown bool `json:"replicas_unknown,omitempty"` // neither INFO nor WAIT has counted them

	// What went wrong; "" = nothing.
	Aborted      string `json:"aborted,omitempty"` // a node is full, or may be
	FailedFault  string `json:"failed_fault,omitempty"`
	NotReadBack  string `json:"not_read_back,omitempty"`
	NotCleanedUp string `json:"not_cleaned_up,omitempty"`
}

// Finding counts one kind of broken promise.
type Finding struct {
	Count   int      `json:"count"`
	Of      int      `json:"of"`
	Example []string `json:"example,omitempty"` // the history of the first one
}

func (f *Finding) add(example ...string) {
	f.Count++
	if f.Count == 1 {
		f.Example = example
	}
}

// Verdict says what a run has shown.
type Verdict string

// Only Kept and Broken say something about the server.
const (
	Kept             Verdict = "kept"
	Broken           Verdict = "broken"
	NotReadBack      Verdict = "not read back"
	NothingConfirmed Verdict = "nothing confirmed"
	NoFault          Verdict = "no fault"
	Undecided        Verdict = "undecided"
)

type row struct {
	Finding
	title, unit   string
	needsReadBack bool
}

func (r *Report) rows() []row {
	return []row{
		{r.LostWrites, "lost writes", "confirmed writes", true},
		{r.StaleReads, "stale reads", "reads", false},
		{r.TwoHolders, "locks with two holders", "locks", false},
		{r.LostJobs, "lost jobs", "confirmed jobs", true},
		{r.RepeatedJobs, "jobs delivered twice", "delivered jobs", false},
		{r.Contradictions, "other contradictions", "keys", false},
	}
}

func (r *Report) decide() (Verdict, string) {
	rows := r.rows()
	found := slices.ContainsFunc(rows, func(row row) bool { return row.Count > 0 })
	empty := slices.IndexFunc(rows, func(row row) bool { return row.Of == 0 })
	switch {
	case r.Aborted != "":
		return Undecided, "The run proves nothing, because " + r.Aborted + "."
	case found:
		return Broken, "The server has lost confirmed data, or its replies contradict each other."
	case r.NotReadBack != "":
		return NotReadBack, "It is unknown whether writes are lost, because the data could not be read back."
	case empty >= 0:
		return NothingConfirmed, "The run proves nothing, because there were no " + rows[empty].unit + "."
	case r.FailedFault != "":
		return Undecided, "The run proves nothing, because the command of a fault has failed."
	case r.FaultsDone < r.Faults:
		return Undecided, fmt.Sprintf(
			"The run has ended early: the clients have worked again after only %d of %d faults.",
			r.FaultsDone, r.Faults)
	case r.Unchecked > 0:
		return Undecided, fmt.Sprintf("The histories of %d keys could not be checked in time.", r.Unchecked)
	case !r.FaultNoticed:
		return NoFault, "The run proves nothing, because the clients have noticed no fault."
	case r.ReplicasUnknown:
		return Undecided, "The node that was read back may be an old primary, because neither INFO nor WAIT counts its replicas."
	}
	return Kept, "The clients have noticed faults, and nothing that was confirmed is lost."
}

// Write writes the report for people.
func (r *Report) Write(w io.Writer) {
	for _, row := range r.rows() {
		count := fmt.Sprint(row.Count)
		if row.needsReadBack && r.NotReadBack != "" {
			count = "unknown"
		}
		fmt.Fprintf(w, "%-23s %7s of %d %s\n", row.title, count, row.Of, row.unit)
	}
	for _, row := range r.rows() {
		if row.Count > 0 {
			fmt.Fprintf(w, "\nOne of the %s:\n%s\n", row.title, strings.Join(row.Example, "\n"))
		}
	}
	var failures []string
	for _, why := range slices.Sorted(maps.Keys(r.Failures)) {
		failures = append(failures, fmt.Sprintf("%d %s", r.Failures[why], why))
	}
	for _, note := range [][2]string{
		{"Not confirmed, and so not counted", strings.Join(failures, ", ")},
		{"A fault has failed", r.FailedFault},
		{"Not read back", r.NotReadBack},
		{"Keys that begin with " + r.Prefix + " could not be deleted", r.NotCleanedUp},
	} {
		if note[1] != "" {
			fmt.Fprintf(w, "\n%s: %s\n", note[0], note[1])
		}
	}
	fmt.Fprintf(w, "\n%s\n", r.Reason)
}
