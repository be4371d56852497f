package fsm

import (
	"bufio"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"redoubt/fsm/registry"
)

// recordedAnswer is a line of the file of TestRecordedAnswers. Its texts are bytes as Latin-1.
type recordedAnswer struct {
	Set     []string   // it begins a data set
	Setup   [][]string // with these commands
	Group   string
	Command []string
	Reply   any
	Error   bool
}

// TestRecordedAnswers compares with what Redis Stack has answered to 46,000 queries. docs/dev/TESTING.md says where the
// file comes from. The test lists the answers that differ, by their group.
func TestRecordedAnswers(t *testing.T) {
	path := os.Getenv("SEARCH_ANSWERS")
	if path == "" {
		t.Skip("SEARCH_ANSWERS names no file")
	}
	all, equal, differing := map[string]int{}, map[string]int{}, map[string][]string{}
	var s *Store
	var set string
	for _, a := range readAnswers(t, path) {
		if a.Setup != nil {
			s, set = newest(Config{}), strings.Join(a.Set, " ")
			for _, args := range a.Setup {
				applyAlone(s, latin1Command(args))
			}
			continue
		}
		name, got, want := strings.ToLower(a.Command[0]), "error", "error"
		reply := s.ReadBatch([]Command{latin1Command(a.Command)}, 1, nil)
		if reply[0] != '-' {
			got = normalAnswer(a.Command, decodeReply(reply))
		}
		if !a.Error {
			want = normalAnswer(a.Command, fromLatin1(a.Reply))
		}
		all[name]++
		if got == want {
			equal[name]++
			continue
		}
		group := a.Group + " on " + set
		differing[group] = append(differing[group], fmt.Sprintf("%q\n got %.300s\nwant %.300s", a.Command[2:], got, want))
	}
	for _, group := range slices.Sorted(maps.Keys(differing)) {
		t.Logf("%s: %d differ, such as %s", group, len(differing[group]), differing[group][len(differing[group])/2])
	}
	for name, percent := range map[string]int{"ft.search": 95, "ft.aggregate": 90} {
		t.Logf("%s: %d of %d are equal", name, equal[name], all[name])
		if 100*equal[name] < percent*all[name] || all[name] == 0 {
			t.Errorf("less than %d %% of %s are equal", percent, name)
		}
	}
}

func readAnswers(t *testing.T, path string) (answers []recordedAnswer) {
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	lines, err := gzip.NewReader(bufio.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	for d := json.NewDecoder(lines); d.More(); {
		var a recordedAnswer
		if err := d.Decode(&a); err != nil {
			t.Fatal(err)
		}
		answers = append(answers, a)
	}
	return answers
}

func latin1Command(words []string) Command {
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(fromLatin1(word).(string)))
	}
	return Command{Proto: 2, Spec: registry.Commands.LookupArgs(args), Args: args}
}

func fromLatin1(v any) any {
	switch v := v.(type) {
	case string:
		var b []byte
		for _, r := range v {
			b = append(b, byte(r))
		}
		return string(b)
	case []any:
		for i := range v {
			v[i] = fromLatin1(v[i])
		}
	}
	return v
}

// normalAnswer leaves out what Redis does not promise: the order of fields, of the elements of TOLIST and of results
// without SORTBY, the count of an aggregation, and the last digits of a float.
func normalAnswer(command []string, reply any) string {
	list := reply.([]any)
	var results []string
	for _, part := range list[1:] {
		fields, isContent := part.([]any)
		if !isContent {
			results = append(results, fmt.Sprint(part))
			continue
		}
		var pairs []string
		for pair := range slices.Chunk(fields, 2) {
			pairs = append(pairs, fmt.Sprintf("%q=%s", pair[0], normalValue(pair[1])))
		}
		slices.Sort(pairs)
		if strings.EqualFold(command[0], "ft.aggregate") {
			results = append(results, "")
		}
		results[len(results)-1] += fmt.Sprint(pairs)
	}
	if !slices.ContainsFunc(command, func(word string) bool { return strings.EqualFold(word, "sortby") }) {
		slices.Sort(results)
	}
	if strings.EqualFold(command[0], "ft.aggregate") {
		return fmt.Sprint(results)
	}
	return fmt.Sprint(list[0], results)
}

func normalValue(v any) string {
	if list, isList := v.([]any); isList {
		var elements []string
		for _, element := range list {
			elements = append(elements, normalValue(element))
		}
		return fmt.Sprint(slices.Sorted(slices.Values(elements)))
	}
	text := strings.Replace(fmt.Sprint(v), "-nan", "nan", 1)
	if f, err := strconv.ParseFloat(text, 64); err == nil && strings.Contains(text, ".") {
		return strconv.FormatFloat(f, 'g', 6, 64)
	}
	return strconv.Quote(text)
}
