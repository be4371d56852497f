package transfer

import (
	"bufio"
	"bytes"
	"errors"
	"io/fs"
	"math"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/fsm/rdb"
	"redoubt/fsm/registry"
	"redoubt/resp"
)

// A Redis that is killed leaves an RDB file, and an AOF with later writes. A Redis that has run without its AOF
// leaves the same files, but then the RDB file is newer. The times of the files cannot tell the two cases apart,
// because a copy changes them. The contents can: in the first case, the AOF once had exactly the data of the RDB file.

// pastSearch looks for the data of an RDB file among the states that an AOF passes through.
//
// A comparison of all keys after each command would take too long. So the search remembers one key that differs,
// and compares the others only when this key has become equal.
type pastSearch struct {
	process *process

	dir  fs.FS
	dump *dataSet
	keys int // of the RDB file

	differing *keyDigest
	// budgetBytes is how much the search may still compare. A long value that each command changes uses it up.
	budgetBytes int64
	isFound     bool
}

// keyDigest is a key of the RDB file. Its digest leaves out the expiry.
type keyDigest struct {
	key    key
	digest uint64
}

func (p *process) newPastSearch(dir fs.FS, dump, aof *dataSet, keys int) *pastSearch {
	const passes, leastBytes = 32, 16 << 20
	budgetBytes := leastBytes + passes*(dump.bytes+aof.bytes)
	return &pastSearch{process: p, dir: dir, dump: dump, keys: keys, budgetBytes: budgetBytes}
}

// hasGivenUp reports whether the search has no answer.
func (s *pastSearch) hasGivenUp() bool { return !s.isFound && s.budgetBytes < 0 }

var errDiffers = errors.New("a key differs")

// compare is called with each state of the AOF but the last.
func (s *pastSearch) compare(store *fsm.Store) error {
	if s.isFound || s.hasGivenUp() || store.Stats().Keys != s.keys {
		return nil
	}
	if s.differing != nil && !s.has(store, *s.differing) {
		return nil
	}
	file, err := s.dir.Open(s.dump.name)
	if err != nil {
		return err
	}
	defer file.Close()
	err = s.process.eachEntry(file, false, func(_ *rdb.File, e *rdb.Entry) error {
		if e == nil || e.Value == nil {
			return nil
		}
		wanted := keyDigest{key{e.DB, string(e.Key)}, s.digestOf(e.Value)}
		if !s.has(store, wanted) {
			s.differing = &wanted
			return errDiffers
		}
		return nil
	})
	if err == errDiffers {
		return nil
	}
	s.isFound = err == nil
	return err
}

func (s *pastSearch) has(store *fsm.Store, wanted keyDigest) bool {
	usage := readFrom(store, in(wanted.key.db, "MEMORY", "USAGE", wanted.key.name))
	if usage.Int > s.process.spareBytes/commandCopies {
		s.budgetBytes = -1
		return false
	}
	reply := readFrom(store, in(wanted.key.db, "DUMP", wanted.key.name))
	if reply.Err() != nil { // the value is too long for a reply
		s.budgetBytes = -1
	}
	value, ok := rdb.OpenAnyVersion([]byte(reply.Str), math.MaxInt32)
	return ok && s.digestOf(value) == wanted.digest
}

func (s *pastSearch) digestOf(value *rdb.Value) uint64 {
	c, _ := roughContentOf(&rdb.Entry{Value: value}, 1) // a damaged value equals no other
	s.budgetBytes -= c.bytes + c.items
	return c.digest(0)
}

// readFrom executes a read in a store that no client uses.
func readFrom(store *fsm.Store, c dbCommand) resp.Value {
	args := c.argBytes()
	read := fsm.Command{User: acl.Node, DB: c.db, Proto: 2, Spec: registry.Commands.LookupArgs(args), Args: args}
	reply := store.ReadBatch([]fsm.Command{read}, 0, nil)
	value, _ := resp.ReadValue(bufio.NewReaderSize(bytes.NewReader(reply), 64)) // the reply is complete
	return value
}
