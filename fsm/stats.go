package fsm

// Stats contains numbers for INFO and for metrics.
type Stats struct {
	Databases   []DatabaseStats // only those with keys, by number
	Keys        int             // of all databases, including expired keys that were not removed yet
	Expires     int             // keys with an expiry
	MemoryBytes int64           // see Store.MemoryBytes
	Settings    Settings
	Import      ImportStats
	Scripts     int    // that EVALSHA can find
	Libraries   int    // of functions
	Functions   int    // in them
	CodeBytes   int64  // estimated memory for the text of scripts and libraries
	WaitedKeys  int    // for which a client of any node waits
	GroupKeys   int    // those of them for which a consumer of a group waits
	ExpiredKeys uint64 // removed because they had expired, since the start of the log
	EvictedKeys uint64 // removed to free memory, since the start of the log

	// Since the start of the process, on this node only.
	KeyspaceHits, KeyspaceMisses uint64
	Commands                     uint64 // executed, including those within a transaction
}

// DatabaseStats contains the numbers of one database.
type DatabaseStats struct {
	DB, Keys, Expires int
	AverageTTLMs      int64
}

// Stats returns the current numbers. It visits each database.
func (s *Store) Stats() Stats {
	st := Stats{
		Settings:       s.settings,
		Import:         s.Import(),
		Scripts:        s.code.Len(scriptCode),
		Libraries:      s.code.Len(libraryCode),
		Functions:      s.code.Len(functionNames),
		CodeBytes:      s.code.Bytes(),
		WaitedKeys:     s.waiters.keys,
		GroupKeys:      s.waiters.groupKeys,
		ExpiredKeys:    s.expired,
		EvictedKeys:    s.evicted,
		KeyspaceHits:   s.observer.hits,
		KeyspaceMisses: s.observer.misses,
		Commands:       s.observer.commands,
		MemoryBytes:    s.MemoryBytes(),
	}
	for db := range s.space.Databases() {
		keys := s.space.Len(db)
		if keys == 0 {
			continue
		}
		expires, average := s.space.Expires(db)
		if expires > 0 {
			average = max(average-s.now, 0)
		}
		st.Databases = append(st.Databases, DatabaseStats{db, keys, expires, average})
		st.Keys += keys
		st.Expires += expires
	}
	return st
}

// emptyBytes is the approximate size of an empty store. So even the lowest maxmemory refuses
// writes, as in Redis.
const emptyBytes = 1 << 10

// MemoryBytes estimates the memory of the data, as in Stats. It is the same on all nodes.
func (s *state) MemoryBytes() int64 { return emptyBytes + s.space.Bytes() }
