package fsm

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"

	"redoubt/keyspace"
)

// HistoryBytes is the length of a history id, which consists of hexadecimal digits.
const HistoryBytes = 16

// History returns the history id. It says whose data this is. It is the same on all nodes, and new
// after a cluster was created, restored or recovered. It is "" before the first entry with a time, so
// only while the state is empty.
//
// It needs no entry of its own, and so no command level. The secret is random and comes from the first
// entry. A restore and a recovery keep the secret, and choose a random cluster id.
func (s *Store) History() string {
	if s.secret == (keyspace.Secret{}) {
		return ""
	}
	text := binary.LittleEndian.AppendUint64([]byte(s.config.ClusterID), s.secret.K0)
	sum := sha256.Sum256(binary.LittleEndian.AppendUint64(text, s.secret.K1))
	return hex.EncodeToString(sum[:HistoryBytes/2])
}
