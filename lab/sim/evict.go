package sim

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/raft"
)

// lockPrefix begins the keys of locks. Each is used once.
const lockPrefix = "held:"

// withCache adds the commands of a cache that is too small to a workload. Its policy changes now and then.
type withCache struct {
	workload
	user, locks int
}

func (c *withCache) next(rng *rand.Rand) [][][]byte {
	out := c.workload.next(rng)
	if len(out) == 0 {
		return nil
	}
	for range 1 + rng.IntN(8) {
		out = slices.Insert(out, 0, c.command(rng))
	}
	return out
}

func (c *withCache) command(rng *rand.Rand) [][]byte {
	key := "cache:" + strconv.Itoa(rng.IntN(1+rng.IntN(40)))
	switch rng.IntN(16) {
	case 0, 1:
		policy := pick(rng, "allkeys-", "volatile-") + pick(rng, "lru", "lru", "lfu", "lfu", "lrm", "random")
		return words("REDOUBT", "SET", "maxmemory", pick(rng, "1", "2000", "4000"), "maxmemory-policy", policy)
	case 2:
		c.locks++
		return words("REDOUBT", "LOCK", lockPrefix+strconv.Itoa(c.user)+"."+strconv.Itoa(c.locks), "owner", "9000000")
	case 3: // the nodes know different accesses, but must store the same
		const script = "return redis.call('set','seen',cjson.encode(redis.pcall('object',ARGV[1],KEYS[1])))"
		return words("EVAL", script, "1", key, pick(rng, "idletime", "freq"))
	case 4, 5, 6:
		return words("SET", key, strings.Repeat("v", rng.IntN(400)))
	case 7, 8, 9:
		return words("SET", key, strings.Repeat("v", rng.IntN(400)), "PX", pick(rng, "100", "9000000"))
	}
	return words(pick(rng, "GET", "GET", "TOUCH"), key)
}

// evictions listens to the changes of one reference.
type evictions struct {
	w      *World
	store  *fsm.Store
	isLock map[string]bool
}

func (o *oracle) watchEvictions(store *fsm.Store) {
	if o.w.plan.Evicts {
		store.Listen(&evictions{o.w, store, map[string]bool{}})
	}
}

// Changed checks that no lock is evicted.
func (e *evictions) Changed(c *fsm.Change) {
	switch key := string(c.Key); {
	case c.Event == "set" && strings.HasPrefix(key, lockPrefix):
		e.isLock[key] = true
	case c.Event == "evicted" && e.isLock[key]:
		e.w.fail("locks stay", "entry %d evicts the lock %s", c.Index, key)
	}
}

func (*evictions) Published(*fsm.Message) int { return 0 }
func (*evictions) HearsChanges() bool         { return true }
func (*evictions) UsersChanged(*acl.Users)    {}
func (*evictions) ChangesEnd()                {}
func (*evictions) Missed()                    {}

// markVictims is called for an entry that a node has applied.
func (o *oracle) markVictims(n *node, e *raft.Entry) {
	if _, isEntry := fsm.EntryTime(e.Data); !o.w.plan.Evicts || !isEntry {
		return
	}
	namesVictims := !fsm.HasCommands(e.Data) && len(e.Data) > len(fsm.AppendEntry(nil, nil))
	_, term := n.machine.Core.Leader()
	o.w.Marks.VictimsNamed.reachIf(namesVictims)
	o.w.Marks.VictimsOfFormerLeader.reachIf(namesVictims && e.Term < term)
}
