package fsm

import (
	"cmp"
	"errors"
	"math"
	"strconv"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/rdb"
	"redoubt/fsm/script"
	"redoubt/fsm/search"
	"redoubt/fsm/search/index"
	"redoubt/fsm/search/schema"
)

// An export has no limit for its memory, as DUMP has, and one value may be larger than the memory. So it collects
// nothing: it counts first where the format needs a number, and then writes item by item.

// PositionInfo is the name of a field in an RDB file. Its value is the last log entry that the file
// contains. The file lacks the changes after it.
const PositionInfo = "redoubt-position"

// HistoryInfo is the name of the field with the history id, see Store.History. The position is valid
// only in this history.
const HistoryInfo = "redoubt-history"

// RDBOptions describe an RDB file. The zero value is a file with all keys, which Redis 7.0 to 8.6 can load.
type RDBOptions struct {
	OnlyFunctions bool
	// Dialect counts only if its servers have what the state needs. Only rdb.IDMP is left out for it.
	Dialect rdb.Dialect
	// MakeRoom is called before the export copies a long entry or name of a stream. It may be nil. If it returns false,
	// the export fails.
	MakeRoom func(bytes int) (fits bool)
	// Check is called while a large value gives no piece for a long time. Its error ends the export. It may be nil.
	Check func() error
}

var errNoMemoryForExport = errors.New("the node has no memory for a long entry or name of a stream")

// WriteRDB writes the state as an RDB file: function libraries, definitions of indexes, keys and dictionaries. It
// passes the file to send in pieces. WriteRDB returns the first error, such as that of send or ErrDamaged.
// Then the file lacks its end, so no reader accepts it. Use a View if entries are applied at the same time.
func (s *Store) WriteRDB(o RDBOptions, send func(piece []byte) error) error {
	definitions, dictionaries := s.indexes.Definitions(), index.Dictionaries(s.space, s.indexDB())
	for i, d := range definitions {
		definitions[i] = index.WithSynonyms(s.space, s.indexDB(), d)
	}
	if o.Dialect == rdb.Redis6 && s.code.Len(libraryCode) > 0 || !schema.SuitsDialect(definitions, o.Dialect) ||
		o.Dialect != rdb.Redis6 && len(dictionaries) > 0 {
		o.Dialect = o.Dialect.Plain()
	}
	w := rdb.NewFileWriter(o.Dialect, send)
	w.Info("redis-ver", script.RedisVersion)
	w.Info("redis-bits", "64")
	w.Info("ctime", strconv.FormatInt(s.Date()/1000, 10))
	w.Info(PositionInfo, strconv.FormatUint(s.index, 10))
	w.Info(HistoryInfo, s.History())
	s.eachCode(libraryCode, func(r *keyspace.Record) { w.Library(r.Bytes()) })
	if err := s.code.Verify(libraryCode, nil); err != nil {
		return err
	}
	if o.OnlyFunctions {
		return w.End()
	}
	schema.WriteRDB(w, definitions)
	for db := range s.databases() {
		if err := s.writeDatabase(w, db, o); err != nil {
			return err
		}
	}
	search.WriteDictionaries(w, dictionaries)
	return w.End()
}

func (s *Store) writeDatabase(w *rdb.Writer, db int, o RDBOptions) (err error) {
	if s.space.Len(db) == 0 {
		return nil
	}
	outer := s.room
	s.room = exportRoom(o.MakeRoom)
	var stopErr error
	if o.Check != nil {
		s.space.OnWait(func() {
			stopErr = o.Check()
			if stopErr != nil {
				panic(keyspace.Miss{})
			}
		})
	}
	defer func() {
		s.room = outer
		s.space.OnWait(nil)
		switch p := recover().(type) {
		case nil, keyspace.Miss:
			err = cmp.Or(stopErr, err)
		case noRoom:
			err = errNoMemoryForExport
		default:
			panic(p)
		}
	}()
	expiring, _ := s.space.Expires(db)
	w.Database(db, s.space.Len(db), expiring)
	c := call{store: &s.executor, db: db, now: s.now}
	return s.space.Verify(db, func(r *keyspace.Record) bool {
		switch {
		case r.Expired(s.expiryCutoff()):
		case r.Kind == keyspace.Hash:
			c.exportHash(w, r)
		default:
			w.Key(r.Key, s.dateOf(r.ExpireAt))
			c.dumpValue(w, r)
		}
		return w.Err() == nil
	})
}

// exportRoom returns a room that only a long copy can end. Short ones are garbage at once.
func exportRoom(makeRoom func(bytes int) bool) *room {
	if makeRoom == nil {
		return newRoom(nil, false)
	}
	r := newRoom(func(bytes int, _ bool) bool { return bytes < 2*askStepBytes || makeRoom(bytes) }, false)
	r.begin(true)
	return r
}

// exportHash leaves out the fields that have expired, and the key if these are all.
func (c *call) exportHash(w *rdb.Writer, r *keyspace.Record) {
	items := c.store.space.Items(r)
	live, soonestMs := items.Len(), items.SoonestMs()
	if c.hasExpiredFields(r) {
		live, soonestMs = 0, math.MaxInt64
		items.Between(0, items.Len(), func(field *keyspace.Record) bool {
			if !field.Expired(c.store.expiryCutoff()) {
				live++
				soonestMs = min(soonestMs, cmp.Or(field.ExpireAt, math.MaxInt64))
			}
			return true
		})
	}
	if live > 0 {
		w.Key(r.Key, c.store.dateOf(r.ExpireAt))
		c.dumpItems(w, r.Kind, &items, live, soonestMs)
	}
}
