package traffic

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

func TestCommandsOfALoad(t *testing.T) {
	l := Load{
		Fill:    []string{"flushall", "set|k{i}|{v}", "sadd|s{half}||m{i}|{2}"},
		Request: `get|k{r}&&set|j{i}|{"a":{n}}`, Keys: 1, ValueBytes: 3, Pipeline: 2,
	}
	random := rand.New(rand.NewPCG(1, 2))
	got := fmt.Sprintf("%s %s", l.FillCommands(random), l.Pipelines(7, 3, random))
	want := `[[flushall] [set k0000000 aaa] [sadd s0 m0000000 aa]] ` +
		`[[[get k0000000] [set j0000007 {"a":1}] [get k0000000] [set j0000008 {"a":1}]] ` +
		`[[get k0000000] [set j0000009 {"a":1}]]]`
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestItemsComeInCommandsOfLimitedLength(t *testing.T) {
	l := Load{Fill: []string{"sadd|s{half}||{i}"}, Keys: fillItems + 1}
	all := l.FillCommands(nil)
	if got := fmt.Sprintf("%d %s", len(all[0]), all[1:]); got != "52 [[sadd s1 0000050]]" {
		t.Errorf("got %s", got)
	}
}
