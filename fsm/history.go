package fsm

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"io"

	"redoubt/fsm/keyspace"
)

// HistoryBytes is the length of a history id, which consists of hexadecimal digits.
const HistoryBytes = 16

// History returns the history id. It says whose data this is. It is the same on all nodes, and new
// after a cluster was created, restored or recovered. It is "" before the first entry with a time, so
// only while the state is empty.
//
// It needs no entry of its own, and so no command level. The secret is random and comes from the first
// entry. A restore and a recovery keep the secret, and choose a random cluster id.
func (s *Store) History() string { return historyID(s.config.ClusterID, s.secret) }

func historyID(clusterID string, secret keyspace.Secret) string {
	if secret == (keyspace.Secret{}) {
		return ""
	}
	text := binary.LittleEndian.AppendUint64([]byte(clusterID), secret.K0)
	sum := sha256.Sum256(binary.LittleEndian.AppendUint64(text, secret.K1))
	return hex.EncodeToString(sum[:HistoryBytes/2])
}

// Head is the beginning of a snapshot.
type Head struct {
	Databases int
	Index     uint64 // of the last entry with a time
	secret    keyspace.Secret
}

// ReadHead reads the beginning of a snapshot of any level.
func ReadHead(r io.Reader) (Head, error) {
	start, err := readStart(r)
	if err != nil {
		return Head{}, err
	}
	var fields struct { // the first of Store.fields
		Index    uint64
		Counters [5]uint64
		Secret   keyspace.Secret
	}
	err = binary.Read(r, binary.LittleEndian, &fields)
	return Head{int(start.Databases), fields.Index, fields.Secret}, err
}

// History returns the history id that the state has in a cluster.
func (h Head) History(clusterID string) string { return historyID(clusterID, h.secret) }
