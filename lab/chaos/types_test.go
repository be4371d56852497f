package chaos

import (
	"errors"
	"strings"
	"testing"
)

// filledCopy executes commands, and then those of a text in which commas separate them.
func filledCopy(t *testing.T, commands [][]string, more string) keyspace {
	t.Helper()
	k := newCopy()
	do := func(command []string) {
		_, err := k.do(0, 1000, command...)
		must(t, err)
	}
	for _, command := range commands {
		do(command)
	}
	for command := range strings.SplitSeq(more, ",") {
		if command != "" {
			do(strings.Fields(command))
		}
	}
	return k.read
}

// wantMistake expects none if want is empty.
func wantMistake(t *testing.T, n *notes, damage, want string) {
	t.Helper()
	if got := strings.Join(n.mistakes, "; "); !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("after %q: %.300q, want %q", damage, got, want)
	}
}

func TestMetersNoticeWrongData(t *testing.T) {
	for _, lastMs := range []int64{19_000, 6_999_000} { // before and after the retentions begin to remove samples
		commands := createMeter(0)
		for ms := int64(meterStepMs); ms <= lastMs; ms += meterStepMs {
			commands = append(commands, addSample(0, ms))
		}
		join := func(command []string) string { return strings.Join(command, " ") }
		next := join(addSample(0, lastMs+meterStepMs))
		for _, tt := range []struct {
			damage     string
			isDoubtful bool
			want       string
		}{
			{"", false, ""},
			{"", true, ""},
			{next, true, ""},
			{join(addSample(0, lastMs-15_000)), false, ""},
			{next, false, "meter:0 has"},
			{join(words("TS.ADD meter:0 %d 0.5", lastMs)), true, "meter:0 has"},
			{join(words("TS.DEL meter:0 %d %[1]d", lastMs-meterStepMs)), true, "meter:0 has"},
			{join(words("TS.DEL meter:0:sums 0 %d", lastMs)), true, "meter:0:sums has"},
			{"TS.ALTER meter:0 LABELS number 7", false, "a query"},
		} {
			m := &meters{notes: newNotes("", "")}
			m.all[0] = meter{true, lastMs, tt.isDoubtful}
			must(t, m.compare(t.Context(), filledCopy(t, commands, tt.damage)))
			wantMistake(t, m.notes, tt.damage, tt.want)
		}
	}
}

func TestEmbeddingsNoticeWrongData(t *testing.T) {
	for damage, want := range map[string]string{
		"":                                "",
		"VREM embeddings element2":        "has 1 elements",
		"VSETATTR embeddings element2 {}": "has the attributes",
		strings.Join(embedding{number: 9}.add(), " "):                  "has 3 elements",
		strings.Join(embedding{2, 1}.command("VADD", "element1"), " "): "a search",
	} {
		s := &embeddings{notes: newNotes("", ""), confirmed: []embedding{{1, 0}, {2, 0}}}
		commands := [][]string{s.confirmed[0].add(), s.confirmed[1].add()}
		if want == "a search" { // element2 gets the vector that element1 should have
			damage += "," + strings.Join(s.confirmed[0].command("VADD", "element2"), " ")
		}
		must(t, s.compare(t.Context(), filledCopy(t, commands, damage)))
		wantMistake(t, s.notes, damage, want)
	}
}

func TestAFullVectorSetCanBeCompared(t *testing.T) {
	s := &embeddings{notes: newNotes("", "")}
	var commands [][]string
	for number := range uint64(maxEmbeddings) {
		s.confirmed = append(s.confirmed, embedding{number: number})
		commands = append(commands, s.confirmed[number].add())
	}
	full := filledCopy(t, commands, "")
	must(t, s.compare(t.Context(), full))
	wantMistake(t, s.notes, "", "")
	_, err := compare(t.Context(), full, filledCopy(t, commands, ""))
	must(t, err)
}

func TestProducersNoticeWrongData(t *testing.T) {
	for _, last := range []int{3, maxProduced + 3} {
		commands := createProduced()
		for message := range last {
			commands = append(commands, produce(0, message+1))
		}
		for damage, want := range map[string]string{
			strings.Join(produce(0, last), " "):        "",
			strings.Join(produce(0, last+1), " "):      "the last message",
			"XADD produced MAXLEN 10000 * producer0 3": "message 3 of producer0 follows",
			"XTRIM produced MAXLEN 2":                  "follows its message 0",
		} {
			p := &producers{notes: newNotes("", "")}
			p.all[0].last = last
			must(t, p.compare(t.Context(), filledCopy(t, commands, damage)))
			wantMistake(t, p.notes, damage, want)
		}
	}
}

func TestCompareIgnoresOnlyTheCountOfDuplicates(t *testing.T) {
	const add = "XADD s IDMP p 1 * a 1"
	for copied, want := range map[string]error{
		add + "," + add:                   nil,
		"XADD s IDMP p 2 * a 1":           errDifferent,
		"XADD s IDMP p 1 * a 2":           errDifferent,
		"XADD s * a 1":                    errDifferent,
		add + ",XGROUP CREATE s g 0":      errDifferent,
		add + ",XCFGSET s IDMP-MAXSIZE 5": errDifferent,
	} {
		if _, err := compare(t.Context(), filledCopy(t, nil, add), filledCopy(t, nil, copied)); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", copied, err, want)
		}
	}
}
