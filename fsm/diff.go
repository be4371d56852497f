package fsm

import (
	"fmt"
	"slices"

	"redoubt/fsm/keyspace"
)

// Diff describes how two states differ, with one call of report for each key or other part. If one
// state is newer, Diff leaves out the keys that were written or have expired since the other. It
// cannot tell whether a key was deleted since.
func Diff(a, b *Store, report func(line string)) {
	isLater := func(r *keyspace.Record) bool {
		return a.index != b.index && (r.Version > min(a.version, b.version) || r.Expired(max(a.now, b.now)))
	}
	versions := 0
	for db := range a.space.Databases() {
		keyspace.Diff(a.space, b.space, db, func(key []byte, inA, inB *keyspace.Record) {
			switch {
			case isLater(inA) || isLater(inB):
			case inA.SameValue(inB) && inA.ExpireAt == inB.ExpireAt:
				versions++
			default:
				report(fmt.Sprintf("db %d key %q: %s | %s%s", db, key,
					describeRecord(a.space, inA), describeRecord(b.space, inB),
					firstOtherItem(a.space, b.space, inA, inB)))
			}
		})
	}
	keyspace.Diff(a.requests, b.requests, 0, func(id []byte, inA, inB *keyspace.Record) {
		if !inA.SameValue(inB) && (a.index == b.index || inA.Exists() && inB.Exists()) {
			report(fmt.Sprintf("the reply to REDOUBT ONCE %q", id))
		}
	})
	for _, part := range []struct {
		name    string
		differs bool
	}{
		{fmt.Sprintf("the versions of %d keys with equal values", versions), versions > 0},
		{"scripts or functions", a.code.Digest() != b.code.Digest()},
		{"users", a.users.Digest() != b.users.Digest()},
		{"settings", a.settings != b.settings},
		{"the state of the import", a.index == b.index && a.imports != b.imports},
		{"the pieces of long entries", a.index == b.index && !slices.EqualFunc(a.longEntries, b.longEntries,
			func(x, y longEntry) bool { return x.numbers() == y.numbers() })},
		{"waiting clients", a.index == b.index && a.waiters.digest != b.waiters.digest},
	} {
		if part.differs {
			report(part.name)
		}
	}
}

// firstOtherItem describes the first position at which two collections have different items.
func firstOtherItem(a, b *keyspace.Space, inA, inB *keyspace.Record) string {
	if inA.Kind != inB.Kind || inA.Kind == keyspace.String || inA.Kind == keyspace.Stream {
		return ""
	}
	itemsA, itemsB := a.Items(inA), b.Items(inB)
	for i := range min(itemsA.Len(), itemsB.Len()) {
		x, y := itemsA.At(i), itemsB.At(i)
		if textA, textB := describeItem(inA.Kind, &x), describeItem(inA.Kind, &y); textA != textB {
			return fmt.Sprintf(", first in %.80s | %.80s", textA, textB)
		}
	}
	return ""
}

func describeItem(kind keyspace.Kind, item *keyspace.Record) string {
	switch kind {
	case keyspace.List:
		return fmt.Sprintf("%q", item.Bytes())
	case keyspace.Hash:
		return fmt.Sprintf("%q %q", item.Key, item.Bytes())
	case keyspace.SortedSet:
		score, member := keyspace.ScoreOf(item)
		return fmt.Sprintf("%v %q", score, member)
	}
	return fmt.Sprintf("%q", item.Key)
}

func describeRecord(space *keyspace.Space, r *keyspace.Record) (text string) {
	switch r.Kind {
	case keyspace.Missing:
		return "missing"
	case keyspace.String:
		text = fmt.Sprintf("string of %d bytes %.40q", r.Len(), r.Bytes())
	case keyspace.Stream:
		text = "stream"
	default:
		items := space.Items(r)
		text = fmt.Sprintf("%s of %d", r.Kind, items.Len())
	}
	if r.ExpireAt != 0 {
		text += fmt.Sprintf(", expires at %d", r.ExpireAt)
	}
	return text
}
