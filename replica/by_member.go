package replica

import "redoubt/raft"

// byMember is a map from members to values. Each message reads and writes several of these. For a
// few members, a search is faster than a hash. The zero value is empty.
type byMember[V any] []memberValue[V]

type memberValue[V any] struct {
	id    raft.NodeID
	value V
}

func (b byMember[V]) find(id raft.NodeID) (value V, known bool) {
	for i := range b {
		if b[i].id == id {
			return b[i].value, true
		}
	}
	return value, false
}

// get returns the zero value for an unknown member.
func (b byMember[V]) get(id raft.NodeID) V {
	value, _ := b.find(id)
	return value
}

func (b *byMember[V]) set(id raft.NodeID, value V) {
	for i := range *b {
		if (*b)[i].id == id {
			(*b)[i].value = value
			return
		}
	}
	*b = append(*b, memberValue[V]{id, value})
}
