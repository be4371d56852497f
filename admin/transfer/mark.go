package transfer

import (
	"fmt"
	"strings"
)

// The keys with the marks, in database 0.
const (
	// MigrateKey has the mark of Migrate.
	MigrateKey = loadPrefix + "position"
	// FollowKey has the mark of Follow.
	FollowKey = "redoubt:follow"
	// loadPrefix and the id of the process are the key of Load, so that several can run at once.
	loadPrefix = "redoubt:import:"
)

// position is a place in the changes of a source, outside its transactions.
type position struct {
	history string // replication id of a Redis, or history id of a cluster
	offset  int64  // bytes of the replication stream, or index of a log entry
	db      int    // the database that the replication stream has selected
	// timeMs is the time of a cluster's last change up to offset; 0: unknown. A cluster that runs on an
	// older copy of its data uses the same offsets again, but at later times.
	timeMs int64
}

// mark says what the target has. The zero value means that the target has no mark.
type mark struct {
	position
	number int64 // of the transaction that wrote the mark
	state  state
	done   int    // how many commands after the position were executed
	reach  int64  // while partial: the offset after the whole transaction
	sum    uint64 // while copying: the sum of the contents of all keys so far
	match  string // Patterns.id
	owner  string // id of the only process that may write
}

type state string

const (
	copying   state = "copying"   // the target has a part of a snapshot
	following state = "following" // it has a state of the source
	partial   state = "partial"   // it has a part of a transaction that was too long for it
	releasing state = "releasing" // it is becoming an ordinary Redis
	ended     state = "ended"     // it belongs to its clients, and the mark is about to be deleted
)

const markFormat = "%s %d %d %d %s %d %x %d %d"

// matchPrefix begins an optional word before the owners.
const matchPrefix = "match="

func (m mark) String() string {
	text := fmt.Sprintf(markFormat, m.history, m.offset, m.db, m.number, m.state, m.done, m.sum, m.timeMs, m.reach)
	if m.match != "" {
		text += " " + matchPrefix + m.match
	}
	return text + " " + m.owner
}

// parseMark reads a mark. The owner is the last word, because a process takes over by appending
// its id.
func parseMark(text string) (m mark) {
	_, err := fmt.Sscanf(text, markFormat,
		&m.history, &m.offset, &m.db, &m.number, &m.state, &m.done, &m.sum, &m.timeMs, &m.reach)
	if err != nil {
		return mark{}
	}
	words := strings.Fields(text)
	for _, word := range words {
		if id, ok := strings.CutPrefix(word, matchPrefix); ok {
			m.match = id
		}
	}
	m.owner = words[len(words)-1]
	return m
}
