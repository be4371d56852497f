package fsm

import (
	"math"
	"slices"
	"strconv"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
)

// An entry removes a bounded number of expired keys and fields. So a million keys with the same expiry do not
// block other commands. NextExpiry reports that more of them remain, and the leader then adds entries without
// commands.
//
// From Level4 on, an entry also removes one for each argument of its writes. So expiry keeps up with any rate of
// writes.
const (
	maxExpiredPerEntry = 256
	maxExpiredPerTick  = 4096 // by an entry without commands, from Level4 on
)

// expiryCutoff returns the log time up to which keys and fields have expired. With the setting import-mode
// another server decides what expires, so nothing expires here.
func (s *state) expiryCutoff() int64 {
	if s.settings[importMode] != 0 {
		return 0
	}
	return s.now
}

// hasExpired reports whether expired keys or fields wait for their removal.
func (s *state) hasExpired() bool { return s.space.SoonestMs() < s.expiryCutoff() }

// expireFirst is the expiry at the beginning of an entry.
func (s *executor) expireFirst(entry []byte) {
	if HasCommands(entry) || s.level < Level4 {
		s.expireDue(maxExpiredPerEntry)
		return
	}
	for range maxExpiredPerTick / maxExpiredPerEntry { // so the savepoints reuse their memory
		s.expireDue(maxExpiredPerEntry)
	}
	if s.hasExpired() {
		s.wakeExpiredLocks()
	}
}

// expireDue removes up to most expired keys and fields of hashes, in the order of their expiry.
func (s *executor) expireDue(most int) {
	if !s.hasExpired() {
		return
	}
	s.withoutLimits(func() {
		for most > 0 && s.hasExpired() {
			most -= s.expireSoonest(most)
		}
	})
}

// expireSoonest removes the key that has expired first, or up to most fields. It returns their number.
func (s *executor) expireSoonest(most int) (removed int) {
	db, place, r, _ := s.space.Soonest()
	if !r.Expired(s.expiryCutoff()) {
		return s.expireFields(db, place, &r, s.expiryCutoff(), most)
	}
	s.expireKey(db, place, r.Key)
	return 1
}

// wakeExpiredLocks lets clients get the locks that have expired behind many other keys.
func (s *executor) wakeExpiredLocks() {
	for _, w := range s.waiters.all {
		if w.kind != keyspace.String || w.isServed() {
			continue
		}
		var r keyspace.Record
		if db, key := w.command.DB, w.keys[0]; s.space.Get(db, s.space.Place(key), key, &r) && r.Expired(s.now) {
			s.waiters.keyChanged(db, key)
		}
	}
}

// expireKeys removes those keys and fields that are due and that the command may read. For the
// command itself they do not exist any more. But another server that repeats the command must
// remove them first.
func (c *call) expireKeys() {
	keys, err := c.spec.Keys(c.args)
	if err != nil {
		return
	}
	for _, key := range keys {
		c.edit(key)
	}
}

// expireKey removes an expired key.
func (s *executor) expireKey(db int, place keyspace.Place, key []byte) {
	s.dropKey(db, place, key, "expired")
	s.expired++
}

// dropKey removes a key without a command of a client.
func (s *executor) dropKey(db int, place keyspace.Place, key []byte, event string) {
	// The report comes before the removal, because key may point into the keyspace.
	s.observer.changedBy([][]byte{[]byte("DEL"), key}, db, event, key, false)
	s.waiters.keyChanged(db, key)
	s.space.Remove(db, place, key)
}

// expireFields removes up to most fields of a hash that expire before beforeMs. With the last
// field, it removes the key. It returns the number of removed fields. After the call, the
// record is invalid.
func (s *executor) expireFields(
	db int, place keyspace.Place, r *keyspace.Record, beforeMs int64, most int,
) (removed int) {
	items, command := s.space.EditItems(r, keyspace.Hash), [][]byte{[]byte("HDEL"), r.Key}
	for ; removed < most && items.SoonestMs() < beforeMs; removed++ {
		first := items.Soonest()
		command = append(command, slices.Clone(first.Key))
		items.Remove(first.Key)
	}
	s.observer.changedBy(command, db, "hexpired", r.Key, false)
	if items.Len() == 0 {
		s.observer.changedBy(nil, db, "del", r.Key, false)
		s.space.Remove(db, place, r.Key)
		return removed
	}
	r.Version = s.nextVersion()
	s.space.Put(db, place, r)
	return removed
}

// NextExpiry returns the log time in ms at which an entry is needed even if no client writes: for
// nextRemoval, for nextDrop, or for a waiting client that is due. ok is false if there is no such time.
func (s *executor) NextExpiry() (ms int64, ok bool) {
	ms, ok = s.nextRemoval()
	if dropMs, drops := s.nextDrop(); drops && (!ok || dropMs < ms) {
		ms, ok = dropMs, true
	}
	if dueMs := s.waiters.nextDueMs(); dueMs != 0 && (!ok || dueMs < ms) {
		return dueMs, true
	}
	return ms, ok
}

// nextRemoval returns the log time in ms at which the next key expires. If there are keys to
// evict, it returns the current log time. With import-mode it returns the end of the mode. ok is
// false if nothing is due at any time. It visits each database.
func (s *executor) nextRemoval() (ms int64, ok bool) {
	if s.excessBytes() > 0 && s.canEvict() {
		return s.now, true
	}
	if s.settings[importMode] != 0 {
		return s.importEnd()
	}
	at := s.space.SoonestMs()
	if at == math.MaxInt64 {
		return at, false // an expiry at the highest time is never reached
	}
	return at + 1, true
}

// Keys are evicted if the data takes more than maxmemory and the policy allows it. The limit
// and the policy are settings in the log. The memory estimate depends only on the content, and
// the random numbers on the entry. So all nodes evict the same keys at the same log position.

// The values of maxmemory-policy. Redis has others, which need the time or the number of reads
// of a key. Reads are not in the log, so these policies are not possible.
const (
	noEviction uint64 = iota
	volatileTTL
	volatileRandom
	allKeysRandom
)

var policyNames = []string{
	noEviction:     "noeviction",
	volatileTTL:    "volatile-ttl",
	volatileRandom: "volatile-random",
	allKeysRandom:  "allkeys-random",
}

// MaxMemoryBytes returns the current limit, 0 for none. It is the value of CONFIG SET. If
// nobody has set one, it is the lowest maxmemory in the configuration of any member.
func (s *Settings) MaxMemoryBytes() int64 {
	if limit := int64(s[maxMemory]); limit != automatic {
		return limit
	}
	return s.MaxMemoryOfNodes()
}

// MaxMemoryOfNodes returns the lowest maxmemory in the configuration of any member, 0 for none.
// The leader updates it.
func (s *Settings) MaxMemoryOfNodes() int64 { return int64(s[maxMemoryOfNodes]) }

// MaxMemoryPolicy returns the name of the policy that applies above MaxMemoryBytes.
func (s *Settings) MaxMemoryPolicy() string { return policyNames[s[maxMemoryPolicy]] }

// MaxMemoryOfNodes returns Settings.MaxMemoryOfNodes of the current settings.
func (s *executor) MaxMemoryOfNodes() int64 { return s.settings.MaxMemoryOfNodes() }

// MaxMemoryEntry returns the log entry that sets what MaxMemoryOfNodes returns.
func MaxMemoryEntry(bytes int64) []byte {
	args := [][]byte{[]byte("REDOUBT"), []byte("SET"), []byte("maxmemory-nodes"), strconv.AppendInt(nil, bytes, 10)}
	return AppendEntry(nil, []Command{{User: acl.Node, Proto: 2, Spec: command.LookupArgs(args), Args: args}})
}

// dropsBelowData reports whether a MaxMemoryEntry would lower the limit to less than the data. The
// leader cannot know this if writes come before the entry that it has not applied yet.
func (s *executor) dropsBelowData(limit int64) bool {
	old := s.settings.MaxMemoryOfNodes()
	return limit > 0 && limit < s.MemoryBytes() && (old == 0 || limit < old)
}

const (
	// maxEvictedPerEntry bounds the evictions of one entry to some milliseconds of work. So a
	// lower limit does not block other commands. NextExpiry reports that more evictions are
	// due.
	maxEvictedPerEntry = 2048
	// From Level4 on, an entry may remove one more key for each smallKeyBytes that it has added, up to
	// maxEvictedForGrowth. So small keys can make room for large values.
	smallKeyBytes       = 64
	maxEvictedForGrowth = 64 << 10
	// volatileTries is how many random keys volatile-random examines. If none of them has an
	// expiry, such keys are rare. Then the key with the earliest expiry is evicted.
	volatileTries = 16
)

// excessBytes returns by how much the data exceeds maxmemory.
func (s *executor) excessBytes() int64 {
	if limit := s.settings.MaxMemoryBytes(); limit > 0 {
		return s.MemoryBytes() - limit
	}
	return 0
}

// MemoryIsFull reports whether commands that may need memory must be refused. This is so if the
// data exceeds maxmemory and no key can be removed. Evictions may be delayed, but the data must
// not exceed the configured limit of the nodes by more than an eighth.
func (s *executor) MemoryIsFull() bool {
	excess, ofNodes := s.excessBytes(), s.settings.MaxMemoryOfNodes()
	return excess > 0 && (!s.canFree() || ofNodes > 0 && s.MemoryBytes()-ofNodes > ofNodes/8)
}

func (s *executor) canFree() bool { return s.expiresFirst() || s.canEvict() }

// expiresFirst reports whether expired keys can make room. They go before any other.
func (s *executor) expiresFirst() bool { return s.level >= Level4 && s.hasExpired() }

func (s *executor) canEvict() bool {
	if s.settings[importMode] != 0 {
		return false
	}
	switch s.settings[maxMemoryPolicy] {
	case volatileTTL, volatileRandom:
		return s.space.SoonestMs() != math.MaxInt64
	case allKeysRandom:
		return s.space.Bytes() > 0
	}
	return false
}

// evictExcess removes keys until the data is within the limit, or until the maximum for one
// entry is reached.
func (s *executor) evictExcess() {
	seeds, left := seeds{mix(s.entry.seed)}, maxEvictedPerEntry
	if s.level >= Level4 {
		left += int(min(max(0, s.space.Bytes()-s.share.dataBytes)/smallKeyBytes, maxEvictedForGrowth))
	}
	for ; left > 0 && s.excessBytes() > 0 && s.canFree(); left-- {
		if s.expiresFirst() {
			s.expireSoonest(1)
			continue
		}
		s.evictOne(&seeds)
		s.evicted++
	}
}

func (s *executor) evictOne(seeds *seeds) {
	switch s.settings[maxMemoryPolicy] {
	case allKeysRandom:
		s.evictKey(s.sampleKey(seeds))
		return
	case volatileRandom:
		for range volatileTries {
			if db, r := s.sampleKey(seeds); r.ExpireAt != 0 {
				s.evictKey(db, r)
				return
			}
		}
	}
	soonestMs := s.space.SoonestMs()
	db, place, r, _ := s.space.Soonest()
	if r.ExpireAt == soonestMs {
		s.evictKey(db, r)
	} else { // a hash field with an expiry is evicted like a key
		s.expireFields(db, place, &r, soonestMs+1, 1)
	}
}

func (s *executor) evictKey(db int, r keyspace.Record) {
	s.dropKey(db, s.space.Place(r.Key), r.Key, "evicted")
}

// sampleKey returns a random key of all databases. All keys have the same probability.
func (s *executor) sampleKey(seeds *seeds) (db int, r keyspace.Record) {
	keys := 0
	for db := range s.space.Databases() {
		keys += s.space.Len(db)
	}
	at := int(seeds.next() % uint64(keys))
	for at >= s.space.Len(db) {
		at -= s.space.Len(db)
		db++
	}
	return db, s.space.At(db, at)
}
