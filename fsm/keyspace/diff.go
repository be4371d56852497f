package keyspace

import "bytes"

// Diff calls visit for each key of a database whose records in a and b are not equal. One of the two
// may be missing.
func Diff(a, b *Space, db int, visit func(key []byte, inA, inB *Record)) {
	a.Walk(db, 0, func(_ Place, r *Record) bool {
		var other Record
		a.Find(db, r.Key, r)
		b.Get(db, b.Place(r.Key), r.Key, &other)
		if !r.SameValue(&other) || r.ExpireAt != other.ExpireAt || r.Version != other.Version {
			visit(r.Key, r, &other)
		}
		return true
	})
	b.Walk(db, 0, func(_ Place, r *Record) bool {
		if _, found := a.Peek(db, r.Key, &Record{}); !found {
			b.Find(db, r.Key, r)
			visit(r.Key, &Record{}, r)
		}
		return true
	})
}

// SameValue reports whether two records have the same value in the same form. It compares large
// values by their digests.
func (r *Record) SameValue(o *Record) bool {
	return r.Kind == o.Kind && r.Encoding == o.Encoding &&
		bytes.Equal(r.Short, o.Short) && r.largeDigest() == o.largeDigest()
}

func (r *Record) largeDigest() uint64 {
	switch {
	case r.Long != nil:
		return r.Long.digest()
	case r.Items != nil:
		return r.Items.totals.digest ^ r.Items.order
	}
	return 0
}
