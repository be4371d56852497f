package chaos

import (
	"slices"
	"strings"
	"testing"

	"redoubt/lab/probe"
)

// Five elements were pushed at the times 10, 20, 30, 40 and 50. The last two pushes were not
// acknowledged.
func TestJobs(t *testing.T) {
	words := strings.Fields
	for _, tt := range []struct {
		name               string
		taken, left, moved string
		replied            string // elements in replies of BLMOVE
		unanswered         []int64
		atOnce             string
		want               string // parts of the errors, separated by commas
	}{
		{name: "all exist", taken: "a", left: "b", moved: "c", replied: "c"},
		{name: "a push of unknown outcome may have been executed", taken: "a b c unknown"},
		{name: "a refused push was not executed", taken: "a b c refused", want: "refused exists"},
		{name: "never pushed", taken: "a b c d", want: "d exists"},
		{name: "taken twice", taken: "a b c a", want: "a was returned"},
		{name: "taken and left", taken: "a b c", left: "c", want: "c was returned"},
		{name: "lost", taken: "a c", want: "b was pushed"},
		{name: "in a reply that was lost", taken: "a c", unanswered: []int64{5}},
		{name: "two in one reply", taken: "a", unanswered: []int64{5}, want: "c was pushed"},
		{name: "pushed while the client was waiting", taken: "a c", atOnce: "b", unanswered: []int64{25}},
		{name: "given to a client that had disconnected", taken: "a c", atOnce: "b", unanswered: []int64{15}, want: "b was pushed"},
		{name: "each in a reply that can contain it", atOnce: "a b c", unanswered: []int64{35, 15, 25}},
		{name: "moved, but missing", taken: "a b", left: "c", replied: "c", want: "BLMOVE replied c"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			j := newJobs()
			j.pushed = map[string]push{
				"a": {10, probe.Acknowledged}, "b": {20, probe.Acknowledged}, "c": {30, probe.Acknowledged}, "unknown": {40, probe.UnknownOutcome}, "refused": {50, probe.Refused},
			}
			j.taken, j.moved, j.unanswered = words(tt.taken), words(tt.replied), tt.unanswered
			atOnce := map[string]bool{}
			for _, element := range words(tt.atOnce) {
				atOnce[element] = true
			}
			got := j.verify(words(tt.left), words(tt.moved), atOnce)
			var want []string
			if tt.want != "" {
				want = strings.Split(tt.want, ",")
			}
			if !slices.EqualFunc(got, want, strings.HasPrefix) {
				t.Errorf("%q, want %q", got, want)
			}
		})
	}
}
