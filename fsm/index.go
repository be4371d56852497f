package fsm

import (
	"slices"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/document"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/registry"
	"redoubt/fsm/search"
	"redoubt/fsm/search/index"
	"redoubt/fsm/search/schema"
)

// This file connects the indexes of package search/index with the engine. keys.go notes each changed key that an index
// covers. The indexes follow when the command ends, or after each removal by expiry or eviction. So they never change
// while an edit is open, and a command that changes a key twice pays once.

// indexDB returns the hidden database. It comes after those of the clients, so no command can name it.
func (s *state) indexDB() int { return s.databases() }

// indexEngine implements index.Engine.
type indexEngine struct {
	typeContext
	store   index.Store
	ownCall call // for work that is no search command
}

// openIndexes returns the Store for work without a reply. It is valid until the next call.
func (s *executor) openIndexes() *index.Store {
	e := &s.indexEngine
	e.ownCall.store = s
	return e.open(&e.ownCall)
}

func (e *indexEngine) open(c *call) *index.Store {
	s := c.store
	e.call = c
	e.store = index.Store{
		Engine: e, Space: s.space, DB: s.indexDB(), Catalog: s.indexes, Level: s.level, CutoffMs: s.expiryCutoff(),
	}
	return &e.store
}

// Allocate asks for room also if no limit applies, as in a deletion or an expiry.
func (e *indexEngine) Allocate(bytes int) {
	s := e.call.store
	if !s.meter.isOn {
		s.room.take(bytes)
	}
	e.typeContext.Allocate(bytes)
}

func (e *indexEngine) Attempt(leftSteps *int64, work func()) (ok bool) {
	s := e.call.store
	m := s.newMeter()
	m.steps = *leftSteps
	outer, takenBytes := s.guard, s.room.takenBytes // its memory is garbage afterwards
	s.guard.mayRefuse, s.guard.mayGrow = true, true
	ok = s.metered(&m, work) == ""
	s.guard, s.room.takenBytes = outer, takenBytes
	steps := *leftSteps - max(m.steps, 0)
	*leftSteps -= steps
	e.count(int(steps))
	return ok
}

func (e *indexEngine) Editing(place keyspace.Place) { e.call.store.edited.add(place) }

func (e *indexEngine) JSON(r *keyspace.Record) document.Node {
	v := new(registeredValue)
	v.open(edit{Record: *r, call: e.call}, registry.OfKind(document.Kind))
	return document.Root(e, v)
}

func (e *indexEngine) CountLookup(key []byte, r *keyspace.Record) {
	e.countKey(key)
	e.countValueRead(r)
}

// Changes of keys.

// noteChange is called before a key changes.
func (s *executor) noteChange(db int, key []byte) {
	if !s.hasIndexesOn(db) {
		return
	}
	s.meter.Count(s.indexes.LookupSteps(key), 0)
	if n := len(s.changedKeys); n > 0 && slices.Equal(s.changedKeys[n-1], key) {
		return
	}
	for range s.indexes.Covering(key) {
		s.meter.MakeRoom(len(key))
		s.changedKeys = append(withRoomFor(s.changedKeys, 1, s.room), slices.Clone(key))
		return
	}
}

// updateIndexes follows the keys that a command has changed.
func (c *call) updateIndexes() {
	if s := c.store; len(s.changedKeys)+len(s.relabeled) > 0 {
		c.followKeys()
	}
}

// followKeys is a function of its own, so that the check of updateIndexes is inlined into each command.
func (c *call) followKeys() {
	c.store.followChanges(c.spec.Frees >= command.Later)
	c.store.followLabels()
}

// unindexRemoved follows the keys that expiry or eviction have changed.
func (s *executor) unindexRemoved() {
	if len(s.changedKeys)+len(s.relabeled) > 0 {
		s.followChanges(true)
		s.followLabels()
	}
}

// followChanges updates the indexes. With isForced, no limit refuses the update for one key. The limit of steps still
// ends a command after each key.
func (s *executor) followChanges(isForced bool) {
	keys := s.changedKeys
	s.changedKeys = nil
	for i := 0; i < len(keys) && s.indexes != nil; i++ {
		var allowance *index.Allowance
		if isForced {
			allowance = s.allowanceOfKey()
		}
		for d := range s.indexes.Covering(keys[i]) {
			s.updateIndex(d, keys[i], allowance)
		}
		s.meter.Count(0, 0)
	}
}

// allowanceOfKey lets no removal make the indexes of a full node larger.
func (s *executor) allowanceOfKey() *index.Allowance {
	const maxSteps, maxBytes = 4 * quotaSteps, 64 << 10
	if !s.hasDiskForIndexes(s.disk.GrowthBytes) || s.MemoryIsFull() {
		return &index.Allowance{Steps: maxSteps}
	}
	return &index.Allowance{Steps: maxSteps, Bytes: maxBytes}
}

// updateIndex follows one key. With an allowance, the update is forced.
func (s *executor) updateIndex(d *schema.Definition, key []byte, allowance *index.Allowance) {
	store, m := s.openIndexes(), s.meter
	if allowance == nil {
		store.Update(d, key)
	} else {
		defer func(before bool) { m.onlyCounts = before }(m.onlyCounts)
		m.onlyCounts = true
		store.UpdateForced(d, key, allowance)
	}
	s.indexes = store.Catalog
}

// dropIndexes is for a flush of the documents. As in Redis, the indexes and the dictionaries go with them.
func (s *executor) dropIndexes() {
	if keys := s.hiddenKeysOfSearch(); len(keys) == s.space.Len(s.indexDB()) {
		s.openIndexes().DropAll()
	} else { // the labels of other databases stay
		for _, key := range keys {
			s.removeHidden(key)
		}
	}
	s.indexes = nil
}

// rebuildIndexes is for a swap of the documents.
func (s *executor) rebuildIndexes() {
	store := s.openIndexes()
	store.Rebuild()
	s.indexes, s.quota.movesBackfill = store.Catalog, true
}

// Commands.

// searchCall implements search.Call.
type searchCall struct {
	typeContext
	indexes *index.Store
}

func searchHandler(run func(search.Call)) handler {
	return func(c *call) {
		e := new(indexEngine)
		run(&searchCall{typeContext{c}, e.open(c)})
	}
}

func (c *searchCall) Indexes() *index.Store { return c.indexes }
func (c *searchCall) Set(length int)        { c.setHeader(length) }
func (c *searchCall) DB() int               { return c.db }
func (c *searchCall) Steps() int64          { return c.store.meter.progress() }
func (c *searchCall) Random() uint64        { return c.random() }

func (c *searchCall) Defaults() search.Defaults {
	s := c.store
	defaults := search.Defaults{
		Dialect: s.limit(searchDialect), Scorer: index.Scorer(s.settings.text(searchScorer)),
		TanhFactor: s.limit(searchTanhFactor),
	}
	if s.settings[searchOnTimeout] == 1 {
		defaults.TimeoutMs = s.limit(searchTimeout)
	}
	return defaults
}

func (c *searchCall) MayRead(prefixes []string) bool { return c.mayAccess(prefixes, acl.Read) }
func (c *searchCall) MayDelete(prefixes []string) bool {
	return c.mayAccess(prefixes, acl.Read|acl.Write)
}

func (c *searchCall) mayAccess(prefixes []string, access acl.Access) bool {
	if c.store.mayAll(c.user) {
		return true
	}
	users := c.store.users
	isAllowed, comparisons := users.HasPrefixes(users.ByID(c.user), aclRequest(c.spec, c.args), prefixes, access)
	c.count(comparisons / ruleComparisons)
	return isAllowed
}

func (c *searchCall) Delete(key []byte) {
	db := c.db
	c.db = index.DocumentsDB
	c.delete(key)
	c.db = db
}

func (c *searchCall) Changed(args [][]byte) {
	s := c.store
	s.indexes, s.quota.movesBackfill = c.indexes.Catalog, true
	s.dataChanged()
	c.propagate(string(args[0]), args[1:])
	c.changed(index.DocumentsDB, IndexEvent, nil)
}
