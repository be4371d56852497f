package changes

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"

	"redoubt/fsm"
)

// Position is a place in the order of all changes. It is the same on every node. It has a meaning only
// within one history, see fsm.Store.History.
type Position struct {
	Index  uint64 // of the log entry
	Number int    // of the change within the entry
}

// lastNumber is the position after the last change of an entry.
const lastNumber = math.MaxInt

// EndOf returns the position after all changes of a log entry.
func EndOf(index uint64) Position { return Position{index, lastNumber} }

// PositionOf returns the position of a change.
func PositionOf(c *fsm.Change) Position { return Position{c.Index, c.Number} }

// ParsePosition is the inverse of String. 12.0 is the first change of log entry 12. 12 is the end
// of that entry, so 0 is before all changes. It ignores a history id.
func ParsePosition(s string) (Position, error) {
	p, _, err := ParsePositionIn(s)
	return p, err
}

// ParsePositionIn is the inverse of In.
func ParsePositionIn(s string) (_ Position, history string, _ error) {
	numbers, history, hasHistory := strings.Cut(s, "@")
	first, second, hasNumber := strings.Cut(numbers, ".")
	index, err := strconv.ParseUint(first, 10, 64)
	p := EndOf(index)
	if hasNumber && err == nil {
		var n uint64
		n, err = strconv.ParseUint(second, 10, 32)
		p.Number = int(n)
	}
	isID := len(history) == fsm.HistoryBytes && strings.Trim(history, "0123456789abcdef") == ""
	if err != nil || hasHistory && !isID {
		return Position{}, "", fmt.Errorf("%q is no position in the changes", s)
	}
	return p, history, nil
}

// In returns the text that consumers get: the position, "@" and the history id, if this is not "".
func (p Position) In(history string) string {
	if history == "" {
		return p.String()
	}
	return p.String() + "@" + history
}

func (p Position) String() string {
	index := strconv.FormatUint(p.Index, 10)
	if p.Number == lastNumber {
		return index
	}
	return index + "." + strconv.Itoa(p.Number)
}

// Compare returns -1, 0 or 1 if p is before, equal to or after q.
func (p Position) Compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Index, q.Index), cmp.Compare(p.Number, q.Number))
}

// GapError reports that this node does not have the changes after a position.
type GapError struct {
	After  Position // the position of the reader
	First  Position // from here on the changes are complete again
	Reason GapReason
}

// GapReason says why a reader cannot continue.
type GapReason int

// Only after Missing another node may have the changes.
const (
	Missing      GapReason = iota
	OtherHistory           // the position has another history id
	NotReached             // the position is after the end of the log
)

func (e *GapError) Error() string { return e.In("") }

// In is Error with the history id in the position First, which is always the last word.
func (e *GapError) In(history string) string {
	format := [...]string{
		Missing:      "this node does not have all changes after %s; it has those after %s",
		OtherHistory: "position %s is from another cluster, or from before a restore or recovery; this node has the changes after %s",
		NotReached:   "this cluster has never reached position %s; this node has the changes after %s",
	}[e.Reason]
	return fmt.Sprintf(format, e.After, e.First.In(history))
}
