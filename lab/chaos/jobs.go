package chaos

import (
	"fmt"
	"slices"

	"redoubt/lab/probe"
)

// jobs is what the clients of a queue know about its elements.
type jobs struct {
	pushed map[string]push // by element
	taken  []string        // elements in replies of BLPOP and BRPOP
	moved  []string        // elements in replies of BLMOVE
	// unanswered has a time for each BLPOP and BRPOP without a reply. If the client had to wait, the lost
	// reply cannot contain an element that was pushed after that time.
	unanswered []int64
}

type push struct {
	called int64
	result probe.Result
}

func newJobs() *jobs { return &jobs{pushed: map[string]push{}} }

// missing returns the elements that were certainly pushed but are in no place. left has the
// elements in the queue, and moved those in the destination of BLMOVE.
func (j *jobs) missing(left, moved []string) (missing []string) {
	there := map[string]bool{}
	for _, element := range slices.Concat(j.taken, left, moved) {
		there[element] = true
	}
	for element, p := range j.pushed {
		if p.result == probe.Acknowledged && !there[element] {
			missing = append(missing, element)
		}
	}
	slices.Sort(missing)
	return missing
}

// verify returns all errors. A missing element must have been in a lost reply, and each lost reply
// can explain only one element. atOnce has the elements that went directly to a waiting client when
// they were pushed.
func (j *jobs) verify(left, moved []string, atOnce map[string]bool) (mistakes []string) {
	places := map[string]int{}
	for _, element := range slices.Concat(j.taken, left, moved) {
		places[element]++
	}
	for element, n := range places {
		p, known := j.pushed[element]
		switch {
		case !known || p.result == probe.Refused:
			mistakes = append(mistakes, fmt.Sprintf("%s exists, but was not pushed", element))
		case n > 1:
			mistakes = append(mistakes, fmt.Sprintf("%s was returned, or exists, %d times", element, n))
		}
	}
	for _, element := range j.moved {
		if !slices.Contains(moved, element) {
			mistakes = append(mistakes, fmt.Sprintf("BLMOVE replied %s, but did not move it", element))
		}
	}
	return append(mistakes, j.lost(j.missing(left, moved), atOnce)...)
}

// lost returns the missing elements that no lost reply can explain. It assigns replies to the
// elements that were pushed last first, because the fewest replies can contain them.
func (j *jobs) lost(missing []string, atOnce map[string]bool) (mistakes []string) {
	earliest := func(element string) int64 {
		if atOnce[element] {
			return j.pushed[element].called
		}
		return 0
	}
	slices.SortFunc(missing, func(a, b string) int { return int(earliest(b) - earliest(a)) })
	replies := slices.Sorted(slices.Values(j.unanswered))
	for _, element := range missing {
		if n := len(replies); n > 0 && replies[n-1] >= earliest(element) {
			replies = replies[:n-1]
			continue
		}
		mistakes = append(mistakes, fmt.Sprintf("%s was pushed, but is lost; %d replies of BLPOP and BRPOP were lost",
			element, len(j.unanswered)))
	}
	return mistakes
}
