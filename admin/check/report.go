package check

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"redoubt/internal/humanize"
)

// Level says how much a finding matters.
type Level string

const (
	// Fails: redoubt refuses something that the server has or does.
	Fails Level = "fails"
	// Differs: it works, but in another way or only with a setting.
	Differs Level = "differs"
	// Note: it differs only in rare cases, or clients do not notice it.
	Note Level = "note"
)

// Finding is one difference.
type Finding struct {
	Level   Level  `json:"level"`
	Kind    string `json:"kind"` // command, setting, user, module, library, script or key
	Subject string `json:"subject"`
	Text    string `json:"text"` // what happens here, and the way around it
}

// Node is what each node needs.
type Node struct {
	MemoryBytes      int64             `json:"memory_bytes"`       // all values stay in memory
	LeastMemoryBytes int64             `json:"least_memory_bytes"` // without the values that are in use
	DiskBytes        int64             `json:"disk_bytes"`
	Settings         map[string]string `json:"settings"` // an import copies neither these nor the users
	Users            []string          `json:"users"`    // besides default
}

// Report is the result of Run.
type Report struct {
	Server      string    `json:"server"`
	Commands    int       `json:"commands"` // that clients have used
	Keys        int64     `json:"keys"`
	SampledKeys int64     `json:"sampled_keys"`
	Findings    []Finding `json:"findings"` // Fails, then Differs
	Notes       []Finding `json:"notes"`
	Unseen      []string  `json:"unseen"`
	Node        Node      `json:"node"`
}

func (r *Report) add(level Level, kind, subject, text string) {
	list := &r.Findings
	if level == Note {
		list = &r.Notes
	}
	if f := (Finding{level, kind, subject, text}); !slices.Contains(*list, f) {
		*list = append(*list, f)
	}
}

func (r *Report) missed(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(r.Unseen, text) {
		r.Unseen = append(r.Unseen, text)
	}
}

// Count returns the number of findings with the level Fails or Differs.
func (r *Report) Count(level Level) (n int) {
	for _, f := range r.Findings {
		if f.Level == level {
			n++
		}
	}
	return n
}

// Text returns the report for a person. Its last line is the verdict.
func (r *Report) Text(withNotes bool) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s in use; %d of %s read\n",
		r.Server, humanize.Count(r.Commands, "command"), r.SampledKeys, humanize.Count(r.Keys, "key"))
	findings := r.Findings
	if withNotes {
		findings = slices.Concat(findings, r.Notes)
	}
	titles := map[Level]string{Fails: "Would fail", Differs: "Would differ", Note: "Notes"}
	for i, f := range findings {
		if i == 0 || f.Level != findings[i-1].Level {
			fmt.Fprintf(&b, "\n%s\n", titles[f.Level])
		}
		fmt.Fprintf(&b, "  %s %s\n      %s\n", f.Kind, f.Subject, f.Text)
	}
	b.WriteString("\nNot seen\n")
	for _, text := range r.Unseen {
		fmt.Fprintf(&b, "  %s\n", text)
	}
	r.Node.write(&b)
	if len(r.Findings) == 0 {
		b.WriteString("\nNothing that was seen would fail or differ.")
	} else {
		fmt.Fprintf(&b, "\n%d would fail, and %d would differ.", r.Count(Fails), r.Count(Differs))
	}
	if !withNotes && len(r.Notes) > 0 {
		fmt.Fprintf(&b, " --notes shows %s on rare cases and ignored settings.", humanize.Count(len(r.Notes), "note"))
	}
	return b.String() + "\n"
}

func (n *Node) write(b *strings.Builder) {
	fmt.Fprintf(b, "\nEach node needs\n  memory    %s", humanize.Bytes(n.MemoryBytes))
	if n.LeastMemoryBytes < n.MemoryBytes {
		fmt.Fprintf(b, ", or with cold values on the disk %s + %g × the values that are in use",
			humanize.Bytes(n.LeastMemoryBytes), memoryPerValues)
	}
	fmt.Fprintf(b, "\n  disk      %s\n", humanize.Bytes(n.DiskBytes))
	for _, name := range slices.Sorted(maps.Keys(n.Settings)) {
		fmt.Fprintf(b, "  setting   %s %q\n", name, n.Settings[name])
	}
	if len(n.Users) > 0 {
		fmt.Fprintf(b, "  users     %q\n", n.Users)
	}
}
