package server

import "math/rand/v2"

// The ID of a client must name only this client in the whole cluster, also after its node has restarted.
// A node gives out IDs before it has read its disk or reached another node. So each process counts up from
// a random number. After a billion connections at each of two processes, the chance that they have a
// common ID is 1 in 3 million.
//
// All IDs have 16 digits. They stay below 2^53, so JavaScript and Lua do not round them. The preview
// counts from 1, so its IDs differ too.
const (
	minClientID   = 1e15
	clientIDRange = 7e15
)

func firstClientID() int64 { return minClientID + rand.Int64N(clientIDRange) }

// hasIssued reports whether this process has given the ID to a client. That client may have left.
func (s *Server) hasIssued(id int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.firstID <= id && id < s.nextID
}
