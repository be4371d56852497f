package fsm

import (
	"strconv"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/rdb"
	"redoubt/fsm/script"
)

// PositionInfo is the name of a field in an RDB file. Its value is the last log entry that the file
// contains. The file lacks the changes after it.
const PositionInfo = "redoubt-position"

// HistoryInfo is the name of the field with the history id, see Store.History. The position is valid
// only in this history.
const HistoryInfo = "redoubt-history"

// WriteRDB writes the state as an RDB file that Redis 7.0 can load. It passes the file to send
// in pieces. The file contains the function libraries and, unless onlyFunctions is set, all
// keys. WriteRDB returns the first error of send. Use a View if entries are applied at the same
// time.
func (s *Store) WriteRDB(onlyFunctions bool, send func(piece []byte) error) error {
	w := rdb.NewFileWriter(send)
	w.Info("redis-ver", script.RedisVersion)
	w.Info("redis-bits", "64")
	w.Info("ctime", strconv.FormatInt(s.Date()/1000, 10))
	w.Info(PositionInfo, strconv.FormatUint(s.index, 10))
	w.Info(HistoryInfo, s.History())
	s.eachCode(libraryCode, func(r *keyspace.Record) { w.Library(r.Bytes()) })
	for db := 0; db < s.space.Databases() && !onlyFunctions; db++ {
		if s.space.Len(db) > 0 {
			s.writeDatabase(w, db)
		}
	}
	return w.End()
}

func (s *Store) writeDatabase(w *rdb.Writer, db int) {
	expiring, _ := s.space.Expires(db)
	w.Database(db, s.space.Len(db), expiring)
	c := call{store: &s.executor, db: db, now: s.now}
	s.space.Walk(db, 0, func(_ keyspace.Place, r *keyspace.Record) bool {
		if r.Expired(s.expiryCutoff()) {
			return true
		}
		live := *r
		if r.Items != nil && r.Items.SoonestMs() < s.expiryCutoff() {
			live = c.withoutExpired(r)
		}
		if live.Exists() {
			w.Key(live.Key, s.dateOf(live.ExpireAt))
			c.dumpValue(w, &live)
		}
		return w.Err() == nil
	})
}
