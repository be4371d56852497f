package probe

import (
	"fmt"
	"slices"

	"redoubt/resp"
)

// Ledger lists writes of keys that are written only once, with LedgerValue. Such keys need no history: the
// outcome of the write says whether the key must exist.
type Ledger []Write

// Write is a SET with its result.
type Write struct {
	Key    string
	Result Result
}

// LedgerValue returns the only value that a key of a ledger may have.
func LedgerValue(key string) string { return "the value of " + key }

// Audit is the result of reading the keys of a ledger.
type Audit struct {
	TookEffect int      // how many writes of unknown outcome were executed
	Violations []string // the first ones
}

const (
	auditBatchKeys = 500
	maxViolations  = 10
)

// Audit reads all keys with call, which executes a command as resp.Client.Call does.
func (l Ledger) Audit(call func(args ...string) (resp.Value, error)) (a Audit, err error) {
	for writes := range slices.Chunk(l, auditBatchKeys) {
		command := []string{"MGET"}
		for _, w := range writes {
			command = append(command, w.Key)
		}
		values, err := call(command...)
		if err != nil {
			return a, err
		}
		if len(values.Array) != len(writes) {
			return a, fmt.Errorf("%d values for %d keys", len(values.Array), len(writes))
		}
		for i, value := range values.Array {
			a.compare(writes[i], value)
		}
	}
	return a, nil
}

func (a *Audit) compare(w Write, value resp.Value) {
	violation := ""
	switch exists := !value.Null; {
	case exists && value.Str != LedgerValue(w.Key):
		violation = fmt.Sprintf("has %q, which nobody wrote", value.Str)
	case !exists && w.Result == Acknowledged:
		violation = "was confirmed and is not there"
	case exists && w.Result == Refused:
		violation = "was refused and is there"
	case exists && w.Result != Acknowledged:
		a.TookEffect++
	}
	if violation != "" && len(a.Violations) < maxViolations {
		a.Violations = append(a.Violations, w.Key+" "+violation)
	}
}
