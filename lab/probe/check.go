package probe

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// CheckResult is the result of checking a history.
type CheckResult struct {
	Keys            int      // number of checked keys
	NotLinearizable []string // keys whose operations are not linearizable
	Undecided       []string // keys for which the time was not sufficient
}

// Check looks, for each key, for an order of the operations that explains all replies and agrees
// with the times. timeout limits the time for one key. If ctx ends, the remaining keys are not
// checked.
func Check(ctx context.Context, history []Operation, timeout time.Duration) CheckResult {
	var j CheckResult
	for key, ops := range Split(history) {
		result := porcupine.CheckOperationsTimeout(model(ctx), porcupineOperations(ops), timeout)
		if ctx.Err() != nil {
			break
		}
		j.Keys++
		switch result {
		case porcupine.Illegal:
			j.NotLinearizable = append(j.NotLinearizable, key)
		case porcupine.Unknown:
			j.Undecided = append(j.Undecided, key)
		}
	}
	slices.Sort(j.NotLinearizable)
	slices.Sort(j.Undecided)
	return j
}

// Visualize writes the history of a key as an HTML page, unless ctx ends before.
func Visualize(ctx context.Context, path string, ops []Operation, timeout time.Duration) error {
	_, info := porcupine.CheckOperationsVerbose(model(ctx), porcupineOperations(ops), timeout)
	if ctx.Err() != nil {
		return nil
	}
	return porcupine.VisualizePath(model(ctx), info, path)
}

// Split returns the history of each key, ordered by call time. It omits operations without
// information: reads without a reply, and writes of unknown outcome whose value no reply contains.
// Such a write explains no reply, because it may have been executed after all others, or never.
func Split(history []Operation) map[string][]Operation {
	byKey := map[string][]Operation{}
	for _, op := range history {
		byKey[op.Key] = append(byKey[op.Key], op)
	}
	for key, ops := range byKey {
		s := seenIn(ops)
		ops = slices.DeleteFunc(ops, func(op Operation) bool { return !op.Known && !s.matters(op) })
		slices.SortStableFunc(ops, func(a, b Operation) int { return cmp.Compare(a.Call, b.Call) })
		byKey[key] = ops
	}
	return byKey
}

// seen is what the replies for one key show.
type seen struct {
	values map[string]bool
	parts  map[string]bool // parts of appended strings; each ends with a semicolon
	// whole: there was a GET after all APPENDs. Without one, the length in a reply may depend on a part
	// that no reply contains.
	whole bool
}

func seenIn(ops []Operation) seen {
	s := seen{values: map[string]bool{}, parts: map[string]bool{}}
	lastAppend := int64(-1)
	for _, op := range ops {
		if op.Known && op.Verb == Append {
			lastAppend = max(lastAppend, op.Return)
		}
	}
	for _, op := range ops {
		switch {
		case op.Verb == Swap: // the client has read the old value, whatever happened to its EXEC
			s.values[op.Old] = true
		case op.Known && (op.Verb == Get || op.Verb == GetSet):
			s.values[op.Reply] = true
			for part := range strings.SplitAfterSeq(op.Reply, ";") {
				s.parts[part] = true
			}
			s.whole = s.whole || op.Call > lastAppend
		}
	}
	return s
}

// matters reports whether a reply may depend on the operation.
func (s seen) matters(op Operation) bool {
	switch op.Verb {
	case Get, Both:
		return false
	case Set, GetSet, Swap:
		return s.values[op.Arg]
	case Append:
		return !s.whole || s.parts[op.Arg]
	}
	return true // a counter can depend on any INCR
}

func porcupineOperations(ops []Operation) []porcupine.Operation {
	out := make([]porcupine.Operation, len(ops))
	for i, op := range ops {
		out[i] = porcupine.Operation{ClientId: op.Client, Input: op, Call: op.Call, Return: op.Return}
	}
	return out
}

// model is a key of any family. "" means that the key does not exist. After the end of ctx it rejects
// all operations, so that the checker ends soon. The result is then not valid.
func model(ctx context.Context) porcupine.Model {
	seed := maphash.MakeSeed()
	return porcupine.Model{
		Init: func() any { return "" },
		Step: func(state, input, _ any) (bool, any) {
			op := input.(Operation)
			reply, next := step(state.(string), op)
			return (!op.Known || reply == op.Reply) && ctx.Err() == nil, next
		},
		Equal:             func(a, b any) bool { return a == b },
		Hash:              func(state any) uint64 { return maphash.String(seed, state.(string)) },
		DescribeOperation: func(input, _ any) string { return input.(Operation).String() },
		DescribeState:     func(state any) string { return strconv.Quote(state.(string)) },
	}
}

// step returns the reply and the new value if the operation is executed on the old value.
func step(old string, op Operation) (reply, next string) {
	switch op.Verb {
	case Set:
		return "OK", op.Arg
	case GetSet:
		return old, op.Arg
	case Swap:
		if old != op.Old {
			return "", old // EXEC had no effect; the history does not contain such operations
		}
		return "OK", op.Arg
	case Get:
		return old, old
	case Append:
		next = old + op.Arg
		return strconv.Itoa(len(next)), next
	case Incr:
		next = plusOne(old)
		return next, next
	case Pair:
		next = plusOne(old)
		return next + " " + next, next
	case Both:
		return old + " " + old, old
	}
	panic(fmt.Sprintf("probe: operation %+v", op))
}

func plusOne(old string) string {
	n, _ := strconv.Atoi(old) // "" is 0, and all other values are numbers
	return strconv.Itoa(n + 1)
}

func (op Operation) String() string {
	text := string(op.Verb)
	if op.Verb == Swap {
		text += " " + strconv.Quote(op.Old)
	}
	if op.Arg != "" {
		text += " " + op.Arg
	}
	if !op.Known {
		return text + " ?"
	}
	return text + " -> " + strconv.Quote(op.Reply)
}
