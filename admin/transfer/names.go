package transfer

import (
	"fmt"
	"slices"
	"strings"
)

// key is a key in a database.
type key struct {
	db   int
	name string
}

func (k key) String() string { return fmt.Sprintf("%.200q of database %d", k.name, k.db) }

// names counts things and keeps the names of the first ones, for a message.
type names struct {
	count int
	first []string
}

const maxNames = 20

func (n *names) add(format string, args ...any) {
	name := fmt.Sprintf(format, args...)
	if slices.Contains(n.first, name) {
		return
	}
	n.count++
	if n.count <= maxNames {
		n.first = append(n.first, name)
	}
}

func (n *names) String() string {
	if n.count > len(n.first) {
		return strings.Join(n.first, ", ") + ", …"
	}
	return strings.Join(n.first, ", ")
}

// keyQueue has each key at most once, in the order of arrival.
type keyQueue struct {
	order []key
	has   map[key]bool
}

func (q *keyQueue) add(k key) {
	if q.has == nil {
		q.has = map[key]bool{}
	}
	if !q.has[k] {
		q.has[k] = true
		q.order = append(q.order, k)
	}
}

// take removes and returns the first n keys, or all if there are fewer.
func (q *keyQueue) take(n int) []key {
	n = min(n, len(q.order))
	taken := q.order[:n:n]
	q.order = q.order[n:]
	for _, k := range taken {
		delete(q.has, k)
	}
	return taken
}

func (q *keyQueue) len() int { return len(q.order) }
