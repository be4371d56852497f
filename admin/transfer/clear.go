package transfer

import (
	"fmt"
	"slices"
)

// holdings describes the data of a target, without the mark.
type holdings struct {
	keys      int64
	libraries int
	indexes   int
	sum       uint64      // of the libraries, the names of the indexes, and the keys that were read
	temporary []dbCommand // delete what an unfinished copy has left
}

func (h holdings) isEmpty() bool { return h.keys == 0 && h.libraries == 0 && h.indexes == 0 }

func (h holdings) String() string {
	if h.indexes > 0 {
		return fmt.Sprintf("%d keys, %d libraries and %d indexes", h.keys, h.libraries, h.indexes)
	}
	return fmt.Sprintf("%d keys and %d libraries", h.keys, h.libraries)
}

// nameOf returns what a person must give to delete the data. It changes with the position, when keys
// come or go, and when one of the keys that were read changes. So a flag that stays in a script does
// not delete other data.
func (t *target) nameOf(h holdings) string {
	hash := hashOf(h.sum+uint64(h.keys), []byte(t.mark.history), []byte(decimal(t.mark.offset)))
	return fmt.Sprintf("%08x", uint32(hash))
}

// survey reads the libraries, the indexes and all keys, or only the first page of each database. Of
// that page, it reads only the names of long values.
func (t *target) survey(readsAll bool) (h holdings, err error) {
	restarts := t.restarts
	libraries, err := t.libraries()
	if err != nil {
		return h, err
	}
	for _, code := range libraries {
		h.libraries++
		h.sum += hashOf(0, []byte(code))
	}
	indexes, err := t.indexNames()
	if err != nil {
		return h, err
	}
	for _, name := range indexes {
		h.indexes++
		h.sum += indexShare(name)
	}
	now, err := t.askInfo()
	if err != nil {
		return h, err
	}
	for _, db := range now.databases() {
		if err := t.surveyDatabase(&h, db, readsAll); err != nil {
			return h, err
		}
	}
	if t.restarts != restarts { // the scan may have missed keys
		return t.survey(readsAll)
	}
	return h, nil
}

func (t *target) surveyDatabase(h *holdings, db int, readsAll bool) error {
	seen := map[uint64]bool{} // a scan may return a key twice
	for cursor := "0"; ; {
		keys, next, err := t.scan(db, cursor)
		if err != nil {
			return err
		}
		keys = slices.DeleteFunc(keys, func(k key) bool {
			hash := hashOf(0, []byte(k.name))
			defer func() { seen[hash] = true }()
			if t.isOwn(k.name) && k.name != t.key {
				h.temporary = append(h.temporary, in(k.db, "DEL", k.name))
			}
			return seen[hash] || t.isOwn(k.name)
		})
		contents, err := t.read(keys, !readsAll)
		if err != nil {
			return err
		}
		for i := range contents {
			h.sum += contents[i].share(keys[i])
			if !readsAll {
				h.sum += hashOf(uint64(db), []byte(keys[i].name))
			}
		}
		h.keys += int64(len(keys))
		if next == "0" {
			return nil
		}
		cursor = next
		if !readsAll && len(seen) >= pageKeys {
			size, err := t.askIn(db, "DBSIZE")
			if db == 0 && t.mark != (mark{}) {
				seen[hashOf(0, []byte(t.key))] = true
			}
			h.keys += max(size.Int-int64(len(seen)), 0)
			return err
		}
		if err := t.step(func() string { return fmt.Sprintf("checking %d keys of the target", h.keys) }); err != nil {
			return err
		}
	}
}

// clearing returns the commands that empty the target for a snapshot. It refuses if they could
// delete data of others. why says why the target cannot continue from its mark.
//
// isOurs means that the target has a mark of this source, and that the source has a newer state.
// Then the data may go if nobody else has written: a cluster in import mode knows that, and an
// unfinished copy has the sum of its contents in the mark.
func (t *target) clearing(why string, isOurs bool) ([]dbCommand, error) {
	flush := []dbCommand{in(0, "FLUSHALL", "ASYNC"), in(0, "FUNCTION", "FLUSH")}
	h, err := t.survey(false)
	switch {
	case err != nil:
		return nil, err
	case h.isEmpty():
		return h.temporary, nil
	case t.nameOf(h) == t.Replace:
		return flush, nil
	case isOurs && t.usesImportMode:
		return []dbCommand{in(0, "REDOUBT", "IMPORT", "FLUSH")}, nil
	case isOurs && t.mark.state == copying:
		all, err := t.survey(true)
		before := h.keys
		if err == nil { // again, because a key may have come during the long scan
			h, err = t.survey(false)
		}
		if err != nil || all.sum == t.mark.sum && h.keys == before {
			return flush, err
		}
		why += ", and its keys were changed since"
	}
	if t.Confirm != nil && t.Confirm(fmt.Sprintf("%s: %s. Delete its %s?", t.addr, why, h)) {
		t.Replace = t.nameOf(h)
		return flush, nil
	}
	return nil, t.refuseToDelete(why, h)
}

func (t *target) refuseToDelete(why string, h holdings) error {
	return refuse("%s: %s. Nothing was deleted. The target has %s: "+
		"--replace=%s deletes exactly these and copies the source", t.addr, why, h, t.nameOf(h))
}

// isNamed reports whether the user has named the data of the target, to get a new copy.
func (t *target) isNamed() (bool, error) {
	if t.Replace == "" {
		return false, nil
	}
	h, err := t.survey(false)
	return t.nameOf(h) == t.Replace, err
}

// clear executes the commands of clearing, and marks the target as an unfinished copy.
func (t *target) clear(commands []dbCommand, at position) error {
	if _, err := t.commit(commands, mark{position: at, state: copying}); err != nil {
		return err
	}
	t.Replace, t.Confirm = "", nil // the user has allowed it once
	h, err := t.survey(false)
	if err != nil || h.isEmpty() {
		return err
	}
	if err := t.end(0); err != nil {
		return err
	}
	return t.refuseToDelete("the target needs a new copy, but other clients have written to it", h)
}
