package prove

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"redoubt/lab/probe"
)

const (
	// checkTimeout limits the search for an order of the operations on one register.
	checkTimeout = 10 * time.Second
	// longestExample limits the lines of a register's history.
	longestExample = 40
)

// verify fills in the findings. end is nil if the data could not be read back.
func (r *Report) verify(ctx context.Context, history []probe.Operation, end *ending) {
	r.verifyEnding(history, end)
	history = slices.SortedStableFunc(slices.Values(history), func(a, b probe.Operation) int {
		return cmp.Compare(a.Call, b.Call)
	})
	r.verifyLocks(history)
	r.verifyDeliveries(history)
	isOther := func(op probe.Operation) bool { return !strings.HasPrefix(op.Key, r.Prefix+registerKey) }
	r.verifyRegisters(ctx, slices.DeleteFunc(history, isOther))
}

func (r *Report) verifyEnding(history []probe.Operation, end *ending) {
	for _, op := range history {
		if op.Known && op.Verb == push {
			r.LostJobs.Of++
		} else if op.Known && strings.HasPrefix(op.Key, r.Prefix+writeKey) {
			r.LostWrites.Of++
		}
	}
	if end == nil {
		return
	}
	for _, i := range end.gone {
		op := history[i]
		if op.Verb == push {
			r.LostJobs.add(r.describe(op), fmt.Sprintf("%s  no worker has got this job, and %s does not have it",
				seconds(end.at), end.node))
		} else {
			r.LostWrites.add(r.describe(op), fmt.Sprintf(
				"%s  %s does not have this value; nobody has changed or deleted the key", seconds(end.at), end.node))
		}
	}
}

func (r *Report) verifyLocks(history []probe.Operation) {
	r.TwoHolders = r.findTwice(history, func(op probe.Operation) string {
		if op.Verb == lock && op.Reply == "1" {
			return op.Key
		}
		return ""
	}, "both clients have got the lock; it does not expire, and nobody has released it")
}

func (r *Report) verifyDeliveries(history []probe.Operation) {
	r.RepeatedJobs = r.findTwice(history, func(op probe.Operation) string {
		if op.Verb == take {
			return op.Reply
		}
		return ""
	}, "the job was pushed once, and nobody has put it back")
}

// findTwice counts the things that two confirmed operations have got. got returns "" for nothing.
func (r *Report) findTwice(
	history []probe.Operation, got func(probe.Operation) string, explanation string,
) (f Finding) {
	first, times := map[string]int{}, map[string]int{}
	for i, op := range history {
		thing := got(op)
		if !op.Known || thing == "" {
			continue
		}
		times[thing]++
		switch times[thing] {
		case 1:
			first[thing] = i
			f.Of++
		case 2:
			f.add(r.describe(history[first[thing]]), r.describe(op), indent+explanation)
		}
	}
	return f
}

// verifyRegisters counts stale reads. The checker of package probe looks for other contradictions in the
// registers that have none.
func (r *Report) verifyRegisters(ctx context.Context, history []probe.Operation) {
	byKey := probe.Split(history)
	stale := map[string]bool{}
	for _, op := range history {
		if op.Verb != probe.Get || !op.Known {
			continue
		}
		r.StaleReads.Of++
		if proof := staleness(op, byKey[op.Key]); proof != nil {
			stale[op.Key] = true
			r.StaleReads.add(append(r.describeAll(proof),
				indent+"the read began after the write above it was confirmed, but does not show it")...)
		}
	}
	isStale := func(op probe.Operation) bool { return stale[op.Key] }
	j := probe.Check(ctx, slices.DeleteFunc(history, isStale), checkTimeout)
	r.Contradictions.Of, r.Unchecked = j.Keys, len(j.Undecided)
	for _, key := range j.NotLinearizable {
		lines := r.describeAll(byKey[key])
		if more := len(lines) - longestExample; more > 0 {
			lines = append(lines[:longestExample], fmt.Sprintf("%sand %d more operations", indent, more))
		}
		r.Contradictions.add(append(lines, indent+"no order of these operations explains all replies")...)
	}
}

// staleness returns the operations which show that a read is stale, or nil. It is stale if a write was
// confirmed before the read began, and the value of the read was confirmed before that write began.
func staleness(read probe.Operation, ops []probe.Operation) (proof []probe.Operation) {
	written := int64(-1) // the key was missing before all writes
	if read.Reply != "" {
		i := slices.IndexFunc(ops, func(op probe.Operation) bool { return op.Arg == read.Reply })
		if i < 0 {
			return nil
		}
		proof, written = []probe.Operation{ops[i]}, ops[i].Return
	}
	for _, op := range ops {
		if op.Verb == probe.Set && written < op.Call && op.Return < read.Call {
			return append(proof, op, read)
		}
	}
	return nil
}

// indent is as wide as the time at the beginning of a line.
const indent = "           "

// describe returns a line of an example. Keys are without the prefix.
func (r *Report) describe(op probe.Operation) string {
	command := strings.ReplaceAll(strings.TrimSpace(fmt.Sprint(op.Verb, " ", op.Key, " ", op.Arg)), r.Prefix, "")
	outcome := "it is not confirmed"
	if op.Known {
		outcome = fmt.Sprintf("the reply at %s is %.40s",
			strings.TrimSpace(seconds(op.Return)), cmp.Or(op.Reply, "nil"))
	}
	return fmt.Sprintf("%s  client %d sends %s to %s; %s", seconds(op.Call), op.Client, command, op.Node, outcome)
}

func (r *Report) describeAll(ops []probe.Operation) (lines []string) {
	for _, op := range ops {
		lines = append(lines, r.describe(op))
	}
	return lines
}
