package fsm

import (
	"cmp"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"strconv"

	"redoubt/fsm/access"
	"redoubt/fsm/acl"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/registry"
	"redoubt/internal/wire"
)

// Keys are evicted if the data takes more than maxmemory and the policy allows it. The limit
// and the policy are settings in the log. No policy evicts a lock.

// evictionPolicy is a value of maxmemory-policy.
type evictionPolicy struct {
	name       string
	order      evictionOrder
	isVolatile bool // it evicts only keys with an expiry
}

type evictionOrder uint8

const (
	evictsNothing evictionOrder = iota
	byExpiry
	atRandom
	byLastAccess // LRU
	byFrequency  // LFU
	byLastChange // LRM
)

// The numbers of the policies in the settings.
const (
	noEviction     uint64 = 0
	volatileTTL    uint64 = 1
	volatileRandom uint64 = 2
	allKeysRandom  uint64 = 3
	volatileLRU    uint64 = 4
	allKeysLRU     uint64 = 5
	volatileLFU    uint64 = 6
	allKeysLFU     uint64 = 7
	volatileLRM    uint64 = 8
	allKeysLRM     uint64 = 9
)

var policies = [...]evictionPolicy{
	noEviction:     {"noeviction", evictsNothing, false},
	volatileTTL:    {"volatile-ttl", byExpiry, true},
	volatileRandom: {"volatile-random", atRandom, true},
	allKeysRandom:  {"allkeys-random", atRandom, false},
	volatileLRU:    {"volatile-lru", byLastAccess, true},
	allKeysLRU:     {"allkeys-lru", byLastAccess, false},
	volatileLFU:    {"volatile-lfu", byFrequency, true},
	allKeysLFU:     {"allkeys-lfu", byFrequency, false},
	volatileLRM:    {"volatile-lrm", byLastChange, true},
	allKeysLRM:     {"allkeys-lrm", byLastChange, false},
}

func policyNames() (names []string) {
	for _, p := range policies {
		names = append(names, p.name)
	}
	return names
}

func (s *Settings) policy() evictionPolicy { return policies[s[maxMemoryPolicy]] }

// isByAge reports whether the leader chooses the victims.
func (p evictionPolicy) isByAge() bool { return p.order >= byLastAccess }

// needsAccesses reports whether reads matter for the order.
func (p evictionPolicy) needsAccesses() bool {
	return p.order == byLastAccess || p.order == byFrequency
}

// evictable returns the keys that the policy may evict.
func (p evictionPolicy) evictable() keyspace.Subset {
	if p.isVolatile {
		return keyspace.ExpiringButLocks
	}
	return keyspace.AllButLocks
}

func (p evictionPolicy) allows(r *keyspace.Record) bool { return p.evictable().Has(r) }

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
func (s *Settings) MaxMemoryPolicy() string { return s.policy().name }

// MaxMemoryOfNodes returns Settings.MaxMemoryOfNodes of the current settings.
func (s *executor) MaxMemoryOfNodes() int64 { return s.settings.MaxMemoryOfNodes() }

// MaxPinnedBytes returns the limit for Store.PinnedBytes, 0 for none. It follows from the member with the least
// memory. The leader updates it.
func (s *Settings) MaxPinnedBytes() int64 { return int64(s[maxPinned]) }

// MaxPinnedBytes returns Settings.MaxPinnedBytes of the current settings.
func (s *executor) MaxPinnedBytes() int64 { return s.settings.MaxPinnedBytes() }

func (s *Settings) hasLimit() bool { return s.MaxMemoryBytes() > 0 || s.MaxPinnedBytes() > 0 }

// MaxMemoryEntry returns the log entry that sets what MaxMemoryOfNodes returns.
func MaxMemoryEntry(bytes int64) []byte { return limitEntry(maxMemoryOfNodes, bytes) }

// MaxPinnedEntry returns the log entry that sets what MaxPinnedBytes returns.
func MaxPinnedEntry(bytes int64) []byte { return limitEntry(maxPinned, bytes) }

// MaxMemoryOfDisksEntry is MaxMemoryEntry for a majority whose disks are short. If Store.EvictsForDisks is true, the
// limit may be below the data.
func MaxMemoryOfDisksEntry(bytes int64) []byte {
	return limitEntry(maxMemoryOfNodes, bytes, []byte("DISKS"))
}

// EvictsForDisks reports whether short disks may lower the limit to less than the data, so that keys are evicted.
func (s *executor) EvictsForDisks() bool {
	isAutomatic := int64(s.settings[maxMemory]) == automatic && s.settings[importMode] == 0
	return isAutomatic && s.settings.policy().order != evictsNothing
}

func limitEntry(setting int, bytes int64, options ...[]byte) []byte {
	args := append([][]byte{[]byte("REDOUBT"), []byte("SET")}, options...)
	args = append(args, []byte(settingRows[setting].name), strconv.AppendInt(nil, bytes, 10))
	return AppendEntry(nil, []Command{{User: acl.Node, Proto: 2, Spec: registry.Commands.LookupArgs(args), Args: args}})
}

// keepAboveData takes back a change of a limitEntry that would lower the limit to less than is used. The
// leader cannot know this if writes come before the entry that it has not applied yet.
func (s *executor) keepAboveData(changed *Settings, setting int, usedBytes int64) {
	limit, old := int64(changed[setting]), int64(s.settings[setting])
	if limit > 0 && limit < usedBytes && (old == 0 || limit < old) {
		changed[setting] = uint64(old)
	}
}

// ImportLimits sets the limits of the nodes in an imported state. An entry cannot set a limit below the data.
func (s *Store) ImportLimits(maxMemoryBytes, maxPinnedBytes int64) {
	s.settings[maxMemoryOfNodes], s.settings[maxPinned] = uint64(maxMemoryBytes), uint64(maxPinnedBytes)
}

// pinnedBytesUnder returns what counts against a new limit for keys. A much lower one is for a smaller member, which
// must also hold what commands have left behind.
func (s *executor) pinnedBytesUnder(limit int64) int64 {
	if s.followsPlan() && IsMuchLower(uint64(limit), uint64(s.settings.MaxPinnedBytes())) {
		return NeededKeyBytes(s.PinnedBytes(), s.KeptBytes())
	}
	return s.PinnedBytes()
}

// IsMuchLower reports whether a limit is more than an eighth below another one. 0 means no limit, and is never lower.
func IsMuchLower(limit, than uint64) bool { return limit > 0 && limit < than-than/8 }

// lowerLimit returns the lower of two limits, for which 0 means none.
func lowerLimit(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// withinPinned lowers a limit of the data to the size at which data of the present shape reach MaxPinnedBytes. So one
// set of rules serves both limits.
func (s *state) withinPinned(limit int64) int64 {
	maxPinned := s.settings.MaxPinnedBytes()
	if maxPinned == 0 {
		return limit
	}
	high, low := bits.Mul64(uint64(maxPinned), uint64(s.MemoryBytes()))
	pinned := uint64(s.PinnedBytes())
	if high >= pinned/4 { // the result would overflow
		return limit
	}
	bytes, _ := bits.Div64(high, low, pinned)
	return lowerLimit(limit, max(1, int64(bytes)))
}

// limitBytes returns the limit for MemoryBytes, 0 for none.
func (s *state) limitBytes() int64 { return s.withinPinned(s.settings.MaxMemoryBytes()) }

// evictionTries is how many keys a random policy examines. If it may evict none of them, such keys are rare. Then it
// takes one that expires soon.
const evictionTries = 16

// excessBytes returns by how much the data exceeds its limit.
func (s *executor) excessBytes() int64 {
	if limit := s.limitBytes(); limit > 0 {
		return s.MemoryBytes() - limit
	}
	return 0
}

// MemoryIsFull reports whether commands that may need memory must be refused. This is so if the
// data exceeds maxmemory and no key can be removed. Evictions may be delayed, but the data must
// not exceed the configured limit of the nodes by more than an eighth, or twice minOvershootBytes.
func (s *executor) MemoryIsFull() bool {
	if s.excessBytes() <= 0 {
		return false
	}
	ofNodes := s.withinPinned(s.settings.MaxMemoryOfNodes())
	spare := ofNodes / 8
	if s.settings.policy().isByAge() {
		spare = max(spare, 2*minOvershootBytes)
	}
	return !s.canFree() || ofNodes > 0 && s.MemoryBytes()-ofNodes > spare || s.keysOutrunEviction()
}

// keysOutrunEviction reports whether the keys have passed their limit by more than the plan and one entry allow.
// Values beyond their limit only take more disk, but keys cannot leave the memory.
func (s *executor) keysOutrunEviction() bool {
	keyBytes := s.settings.MaxPinnedBytes()
	return keyBytes > 0 && s.PinnedBytes() > keyBytes+keyOvershootBytes(keyBytes)+quotaBytes
}

// canFree reports whether keys can make room. Expired keys go before any other.
func (s *executor) canFree() bool { return s.canExpire() || s.canEvict() }

func (s *executor) canEvict() bool {
	p := s.settings.policy()
	if p.order == evictsNothing || s.settings[importMode] != 0 {
		return false
	}
	if s.settings.MaxMemoryBytes() == 0 {
		return false // as in Redis, although the limit for pinned data may be passed
	}
	if p.isVolatile && !p.isByAge() && !s.IsFieldExpiryPaused() && s.sumOfDatabases(s.space.Locks) == 0 {
		return s.space.SoonestMs() != math.MaxInt64 // it may be that of a field
	}
	return s.sumOfDatabases(s.evictableKeys) > 0
}

// evictableKeys returns the number of keys that the policy allows to evict, if it evicts at all.
func (s *state) evictableKeys(db int) int { return s.space.LenOf(db, s.settings.policy().evictable()) }

func (s *state) sumOfDatabases(count func(db int) int) (sum int) {
	for db := range s.databases() {
		sum += count(db)
	}
	return sum
}

// evictExcess removes keys until the data is within the limit. That is background work, so a lower limit does not block
// other commands.
func (s *executor) evictExcess() {
	seeds, j := seeds{mix(s.entry.seed)}, s.beginJob()
	for (j.hasTime() || s.mustEvict()) && s.excessBytes() > 0 && j.hasRoom() {
		switch {
		case s.canExpire():
			s.expireSoonest(onlyOne)
		case s.settings.policy().isByAge() && !s.mustEvict() || !s.canEvict():
			return
		default:
			s.evictOne(&seeds)
			s.evicted++
		}
		s.unindexRemoved()
	}
}

// needsEviction reports whether an entry without commands would evict keys.
func (s *executor) needsEviction() bool {
	return s.settings.policy().order != evictsNothing && (s.NeedsVictims() || s.excessBytes() > 0 && s.canEvict())
}

// mustEvict reports whether the writes of the entry have outrun the eviction, so that it can wait neither for time nor
// for victims. They never evict more than they have added. So after the limit was lowered, the right keys go.
func (s *executor) mustEvict() bool {
	overshoot := s.limitBytes() / overshootDivisor
	if s.settings.policy().isByAge() {
		overshoot = max(overshoot, minOvershootBytes)
	}
	isFar := s.excessBytes() > overshoot
	if keyBytes := s.settings.MaxPinnedBytes(); s.followsPlan() {
		isFar = isFar || s.PinnedBytes() > keyBytes+keyOvershootBytes(keyBytes)/2
	}
	return isFar && s.hasGrown()
}

// hasGrown reports whether the commands of the entry have added data, or have raised the pinned bytes.
func (s *executor) hasGrown() bool {
	return s.space.Bytes() > s.quota.dataBytes || s.followsPlan() && s.space.PinnedBytes() > s.quota.pinnedBytes
}

func (s *executor) evictOne(seeds *seeds) {
	p := s.settings.policy()
	switch {
	case p.isByAge():
		s.evictKey(s.soonestOfSample(seeds, 1))
		return
	case p.order == atRandom:
		for range evictionTries {
			if db, r := s.sampleKey(seeds); p.allows(&r) {
				s.evictKey(db, r)
				return
			}
		}
	}
	soonestMs := s.space.SoonestMs()
	switch db, place, r, ok := s.space.Soonest(); {
	case !ok || r.IsLock() || !p.isVolatile:
		s.evictKey(s.soonestOfSample(seeds, evictionTries))
	case r.ExpireAt == soonestMs:
		s.evictKey(db, r)
	case s.IsFieldExpiryPaused():
		s.evictKey(s.soonestOfSample(seeds, evictionTries))
	default: // a hash field with an expiry is evicted like a key
		s.expireFields(db, place, &r, soonestMs+1, onlyOne)
	}
}

func (s *executor) evictKey(db int, r keyspace.Record) {
	s.dropKey(db, s.space.Place(r.Key), r.Key, "evicted")
}

// sampleKey returns a random key of all databases. All keys have the same probability.
func (s *state) sampleKey(seeds *seeds) (db int, r keyspace.Record) {
	db, position := s.samplePosition(seeds, s.space.Len)
	return db, s.space.At(db, position)
}

// samplePosition returns a random one of the things that count counts.
func (s *state) samplePosition(seeds *seeds, count func(db int) int) (db, position int) {
	position = int(seeds.next() % uint64(s.sumOfDatabases(count)))
	for position >= count(db) {
		position -= count(db)
		db++
	}
	return db, position
}

// keyVisitor gets a record that is valid until the keyspace changes.
type keyVisitor func(db int, place keyspace.Place, r *keyspace.Record)

// sampleEvictable visits from 1 to n keys that the policy allows to evict, which must exist. They follow each
// other from a random key on. That is much cheaper than n random keys.
func (s *state) sampleEvictable(seeds *seeds, n int, visit keyVisitor) {
	db, _ := s.samplePosition(seeds, s.evictableKeys)
	from := s.space.PlaceAt(db, int(seeds.next()%uint64(s.space.Len(db))))
	subset, left := s.settings.policy().evictable(), min(n, s.sumOfDatabases(s.evictableKeys))
	for i := 0; i <= s.databases() && left > 0; i++ {
		s.space.WalkSubset(db, subset, from, func(place keyspace.Place, r *keyspace.Record) bool {
			visit(db, place, r)
			left--
			return left > 0
		})
		db, from = (db+1)%s.databases(), 0
	}
}

// soonestOfSample returns the key of sampleEvictable that expires first.
func (s *state) soonestOfSample(seeds *seeds, n int) (soonestDB int, soonest keyspace.Record) {
	s.sampleEvictable(seeds, n, func(db int, _ keyspace.Place, r *keyspace.Record) {
		if !soonest.Exists() || uint64(r.ExpireAt-1) < uint64(soonest.ExpireAt-1) { // no expiry is the latest
			soonestDB, soonest = db, *r
		}
	})
	return soonestDB, soonest
}

// LRU and LFU need to know which keys are read, and no entry can know that. So the leader chooses the victims with
// its table of accesses, and names them in an entry without commands before it executes that. LRM takes the same way.
//
// Writes go on until such an entry has its turn. So the leader begins a little below the limit, and the data may
// pass the limit for a moment. If writes are faster than the leader, their entries evict random keys.

const (
	// The leader begins when less than 1/startDivisor of the limit is free, and frees 1/goalDivisor.
	startDivisor = 128
	goalDivisor  = 64
	// The data may pass the limit by 1/overshootDivisor, or by minOvershootBytes: the quota of some entries.
	overshootDivisor  = 16
	minOvershootBytes = 4 * quotaBytes

	// Keys are compared in samples of sampleRuns runs.
	sampleRuns       = 20
	sampleRunKeys    = 16
	samplesPerVictim = 10
)

// lackingBytes returns how much victims must free so that 1/divisor of the limit is free. It returns 0 if
// victims must not be evicted now.
func (s *executor) lackingBytes(divisor int64) int64 {
	if !s.settings.policy().isByAge() || s.limitBytes() == 0 {
		return 0
	}
	lacking := s.excessBytes() + s.limitBytes()/divisor
	if lacking <= 0 || s.canExpire() || !s.canEvict() {
		return 0
	}
	return lacking
}

// NeedsVictims reports whether the leader should add an entry for Store.WithVictims.
func (s *executor) NeedsVictims() bool { return s.lackingBytes(startDivisor) > 0 }

// victim names a key in few bytes. A later change of the key spares it.
type victim struct {
	db      int
	place   keyspace.Place
	version uint64
}

// evictVictims executes the rest of an entry with tagVictims.
func (s *executor) evictVictims(list []byte) {
	goalBytes, j := s.MemoryBytes()-s.lackingBytes(goalDivisor), s.beginJob()
	for d := (wire.Decoder{Rest: list}); j.goesOn() && len(d.Rest) > 0 && s.MemoryBytes() > goalBytes; {
		v := victim{int(d.Uvarint() % uint64(s.databases())), keyspace.Place(d.Uvarint()), d.Uvarint()}
		if key, ok := s.findVictim(v); ok {
			s.dropKey(v.db, v.place, key, "evicted")
			s.unindexRemoved()
			s.evicted++
		}
	}
}

// findVictim returns the key of a victim, if it may still be evicted.
func (s *state) findVictim(v victim) (key []byte, ok bool) {
	s.space.Walk(v.db, v.place, func(place keyspace.Place, r *keyspace.Record) bool {
		key, ok = r.Key, place == v.place && r.Version == v.version && s.settings.policy().allows(r)
		return place == v.place && !ok
	})
	return key, ok
}

// WithVictims takes a stamped entry without commands. It returns a copy that also evicts the keys which this node ranks
// lowest, or the entry itself if none must go.
func (s *Store) WithVictims(entry []byte) []byte {
	if !s.NeedsVictims() {
		return entry
	}
	lacking := s.lackingBytes(goalDivisor)
	seeds, isNamed := seeds{binary.LittleEndian.Uint64(entry[seedOffset:])}, map[victim]bool{}
	entry, j := append(slices.Clip(entry), tagVictims), s.beginJob()
	for s.pieces = 0; j.hasTime() && lacking > 0; s.pieces = len(isNamed) { // each takes a piece of the entry
		sample := s.rankedSample(&seeds, isNamed)
		if len(sample) == 0 {
			break
		}
		if s.settings.policy().order == byFrequency {
			sample = withoutRecent(sample)
		}
		for _, c := range sample[:max(len(sample)/samplesPerVictim, 1)] {
			isNamed[c.victim] = true
			lacking -= s.space.RecordBytes(c.db, c.place, c.key)
			for _, n := range [...]uint64{uint64(c.db), uint64(c.place), c.version} {
				entry = binary.AppendUvarint(entry, n)
			}
		}
	}
	return entry
}

// candidate is a key that may become a victim.
type candidate struct {
	victim
	key  []byte // it points into the keyspace
	rank access.Rank
}

// withoutRecent removes the third of a ranked sample that was used last, like the window of W-TinyLFU (Einziger,
// Friedman and Manes 2017). A pure LFU evicts a new key before its counter can grow, and keeps the old hot set.
func withoutRecent(sample []candidate) []candidate {
	slices.SortStableFunc(sample, func(a, b candidate) int { return cmp.Compare(b.rank.IdleMs(), a.rank.IdleMs()) })
	sample = sample[:len(sample)-len(sample)/3]
	slices.SortStableFunc(sample, func(a, b candidate) int { return cmp.Compare(a.rank, b.rank) })
	return sample
}

// rankedSample returns random keys that are not named yet, with the lowest rank first. Few keys are all in it.
func (s *Store) rankedSample(seeds *seeds, isNamed map[victim]bool) []candidate {
	const keys = sampleRuns * sampleRunKeys
	runs, runKeys := sampleRuns, sampleRunKeys
	if s.sumOfDatabases(s.evictableKeys) <= keys {
		runs, runKeys = 1, keys
	}
	sample, hashes := make([]candidate, 0, keys), make([]access.Hash, 0, keys)
	for range runs {
		s.sampleEvictable(seeds, runKeys, func(db int, place keyspace.Place, r *keyspace.Record) {
			if v := (victim{db, place, r.Version}); !isNamed[v] {
				sample, hashes = append(sample, candidate{victim: v, key: r.Key}), append(hashes, s.accessHash(db, r.Key))
			}
		})
	}
	table := s.observer.updatedAccesses()
	if !s.settings.policy().needsAccesses() {
		table = s.noAccesses()
	}
	table.Prefetch(hashes)
	for i := range sample {
		sample[i].rank = table.Rank(access.Key{Hash: hashes[i], ChangedMs: versionTime(sample[i].version)})
	}
	slices.SortFunc(sample, func(a, b candidate) int { // runs may overlap, and equal keys must be neighbours
		return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.version, b.version), cmp.Compare(a.place, b.place))
	})
	return slices.CompactFunc(sample, func(a, b candidate) bool { return a.victim == b.victim })
}

// Each node records the accesses of its own clients, and reports them to the others (package access). Only
// the policies LRU and LFU record all commands. With the others, only TOUCH and RESTORE reach the table.

// touchMode says which accesses of the current command are recorded.
type touchMode uint8

const (
	touchNothing  touchMode = iota // the client is one of another node
	touchOnDemand                  // only TOUCH
	touchAll
)

// accessLog is the part of the observer that records accesses.
type accessLog struct {
	accesses  *access.Table
	saved     SavedAccesses
	touchMode touchMode
	touches   bool // the current command is recorded, also within a script

	// Log time stands still while nobody writes. So the node adds the time since the newest entry.
	upMs, entryUpMs int64
}

func (o *observer) beginEntry() { o.touchMode, o.entryUpMs = touchNothing, o.upMs }

// beginOwn is called before a command of a client of this node.
func (o *observer) beginOwn(c *Command) {
	o.touchMode = touchOnDemand
	if !c.NoTouch && o.state.settings.policy().needsAccesses() {
		o.touchMode = touchAll
	}
}

// accessed is called for each key that a command finds.
func (o *observer) accessed(db int, key []byte) {
	if o.touches {
		o.touched(db, key)
	}
}

// replaced is called for a key that a command writes without a look at it. For LRU its new version is enough.
func (o *observer) replaced(db int, key []byte) {
	if o.touches && o.state.settings.policy().order == byFrequency && o.state.has(db, key) {
		o.touched(db, key)
	}
}

// touched is called for each key of TOUCH.
func (o *observer) touched(db int, key []byte) {
	if o.touchMode != touchNothing {
		o.accesses.Touch(o.state.accessHash(db, key))
	}
}

// restored takes the options IDLETIME and FREQ of RESTORE, on all nodes. A negative value is missing.
func (o *observer) restored(k access.Key, idleSeconds, frequency int64) {
	if idleSeconds >= 0 || frequency >= 0 {
		setAccess(o.updatedAccesses(), k, idleSeconds, frequency)
		if o.round != nil {
			o.round.recordAccess(k, idleSeconds, frequency)
		}
	}
}

func setAccess(t *access.Table, k access.Key, idleSeconds, frequency int64) {
	if idleSeconds >= 0 {
		t.SetIdleMs(k, 1000*min(idleSeconds, math.MaxInt32))
	}
	if frequency >= 0 {
		t.SetFrequency(k, uint8(frequency))
	}
}

func (o *observer) updatedAccesses() *access.Table {
	s := o.state
	o.accesses.Update(s.accessRules(), s.now+o.upMs-o.entryUpMs, s.trackedKeys())
	return o.accesses
}

// trackedKeys returns for how many keys the table of accesses has room. Among more keys, it keeps the hottest.
func (s *state) trackedKeys() int {
	keys := int64(s.sumOfDatabases(s.space.Len))
	if s.settings.MaxPinnedBytes() == 0 {
		return int(keys)
	}
	return int(min(keys, s.settings.leastPlan().MaxAccessTableBytes()/access.KeyBytes))
}

func (s *state) accessRules() access.Rules {
	return access.Rules{
		IsLFU:     s.settings.policy().order == byFrequency,
		LogFactor: int64(s.settings[lfuLogFactor]), DecayMinutes: int64(s.settings[lfuDecayTime]),
	}
}

func (s *state) accessHash(db int, key []byte) access.Hash {
	return access.Hash(s.space.Hash(key) + mix(uint64(db)))
}

func (s *state) accessKey(db int, r *keyspace.Record) access.Key {
	return access.Key{Hash: s.accessHash(db, r.Key), ChangedMs: versionTime(r.Version)}
}

// noAccesses returns an empty table. Its estimates follow from the state alone.
func (s *state) noAccesses() *access.Table {
	var t access.Table
	t.Update(s.accessRules(), s.now, 0)
	return &t
}

// accesses returns the table that a command may read.
func (c *call) accesses() *access.Table {
	if c.logged || c.store.readAccesses == nil {
		return c.store.noAccesses()
	}
	return c.store.readAccesses()
}

// SetUptime sets the time of a clock that never jumps. Only the table of accesses depends on it.
func (s *Store) SetUptime(ms int64) { s.observer.upMs = ms }

// RecordAccesses puts the accesses since its last call into the table. Call it after each few batches.
func (s *Store) RecordAccesses() {
	s.useSavedAccesses()
	if !s.observer.accesses.IsEmpty() {
		s.observer.updatedAccesses()
	}
}

// AccessReport returns the news for the tables of other nodes, or nil. The caller owns the result.
func (s *Store) AccessReport() []byte { return s.observer.accesses.TakeReport() }

// MergeAccesses takes the AccessReport of another node. Any bytes are valid.
func (s *Store) MergeAccesses(report []byte) { s.observer.updatedAccesses().Merge(report) }

// InheritAccesses takes over the table of a Store that s replaces.
func (s *Store) InheritAccesses(old *Store) {
	s.observer.accessLog = old.observer.accessLog
	s.observer.entryUpMs = s.observer.upMs
}

// ViewFor is View for the reads of a batch. The view knows the accesses to the keys that OBJECT asks for.
func (s *Store) ViewFor(batch []Command) *Store {
	v := s.View()
	if keys := s.keysOfObject(nil, batch); len(keys) > 0 {
		v.observer.accesses = s.observer.updatedAccesses().Extract(keys)
		v.observer.upMs, v.observer.entryUpMs = s.observer.upMs, s.observer.entryUpMs
	}
	return v
}

func (s *Store) keysOfObject(keys []access.Hash, batch []Command) []access.Hash {
	for i := range batch {
		switch c := &batch[i]; {
		case c.Exec != nil:
			keys = s.keysOfObject(keys, c.Exec.Commands)
		case c.Spec != nil && c.Spec.ShowsAccesses:
			keys = append(keys, s.accessHash(c.DB, c.Args[2]))
		}
	}
	return keys
}
