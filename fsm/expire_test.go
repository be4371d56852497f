package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/command"
	"redoubt/fsm/registry"
)

// Each write on the hash k names the field 1, which has expired, and the field 7.
var writesOnAHash = strings.Split("HSET k 1 x 7 y,HMSET k 1 x 7 y,HSETNX k 1 x,HDEL k 1 7,HINCRBY k 1 5,HINCRBYFLOAT k 1 0.5,"+
	"HEXPIRE k 99 FIELDS 2 1 7,HPEXPIRE k 99 GT FIELDS 2 1 7,HEXPIREAT k 1 FIELDS 2 1 7,HPEXPIREAT k 9999 FIELDS 2 1 7,"+
	"HPERSIST k FIELDS 2 1 7,HGETDEL k FIELDS 2 1 7,HGETEX k PERSIST FIELDS 2 1 7,HSETEX k KEEPTTL FIELDS 2 1 x 7 y,"+
	"HSETEX k FNX FIELDS 1 1 x,HSETEX k FXX FIELDS 1 1 x,EVAL return(redis.call(unpack(ARGV))) 0 HSETNX k 1 x,"+
	"DEL k,UNLINK k,SET k v,SETNX k v,EXPIRE k 99,PERSIST k,RENAME k m,RENAMENX l k,MOVE k 1,COPY k m,SADD k a,INCR k", ",")

// A write does not pay for the expired fields that it does not name. Yet it acts as if all of them were gone, and
// another server that repeats the reported changes gets the same data.
func TestWritesToAHashWithExpiredFields(t *testing.T) {
	const n = 3000
	for _, s := range registry.Commands.Rows() {
		isTried := strings.Contains(","+strings.ToLower(strings.Join(writesOnAHash, ",")), ","+s.Name+" ")
		if s.Group == "hash" && s.Class == command.Write && !isTried {
			t.Errorf("%s is not tried", s.Name)
		}
	}
	for name, change := range map[string]string{
		"all have expired": "", "one never expires": "r('hpersist','k','fields',1,7)",
		"one expires later": "r('hpexpire','k',9999,'fields',1,7)",
	} {
		fill := "for i=1,n do r('hsetex','k','px',1,'fields',1,i,i) end r('pexpire','k',5000) " + change
		full := (&shape{fill: fill}).store(n)
		full.now += 2
		removed := restored(t, full)
		removed.expireWhile(func() bool { return true })
		for _, c := range commandsOf(writesOnAHash...) {
			behind, current, target := fork(full), fork(removed), fork(full)
			target.settings[importMode] = 1
			events := &heard{}
			behind.Listen(events)
			got, want := applyAlone(behind, c), applyAlone(current, c)
			words := 0
			for _, change := range events.changes {
				words += len(change.Command)
				if len(change.Command) > 0 {
					applyAlone(target, commandIn(change.DB, texts(change.Command)...))
				}
			}
			if got != want || words > piecesWithoutBudget+50 {
				t.Errorf("%s: %s replies %q, want %q, and its entry reports %d words", name, c.Args, got, want, words)
			}
			if steps := measure(fork(full), c).steps; steps > n/4 && c.Spec.Name != "copy" {
				t.Errorf("%s: %s takes %d steps", name, c.Args, steps)
			}
			target.settings[importMode] = 0
			for _, other := range []*Store{behind, target} {
				if got, want := contentOfHashes(other), contentOfHashes(current); !bytes.Equal(got, want) {
					t.Errorf("%s: after %s the data are %q, want %q", name, c.Args, got, want)
				}
			}
		}
	}
}

func contentOfHashes(s *Store) []byte {
	var reads []Command
	for _, at := range []struct {
		db  int
		key string
	}{{0, "k"}, {0, "m"}, {1, "k"}} {
		for _, line := range []string{"TYPE %s", "PTTL %s", "HLEN %s", "HMGET %s 1 2 7", "HPTTL %s FIELDS 3 1 2 7"} {
			reads = append(reads, commandIn(at.db, strings.Fields(fmt.Sprintf(line, at.key))...))
		}
	}
	return s.ReadBatch(reads, 1, nil)
}

// Each name may be in four events, so their number is no bound for the memory.
func TestAnEntryRemovesFewLongNames(t *testing.T) {
	const keys, nameBytes = 1000, 10_000
	for name, test := range map[string]struct{ write, policy string }{
		"keys expire":    {"r('set',long,1,'px',9)", ""},
		"fields expire":  {"r('hsetex',i,'px',9,'fields',1,long,1)", ""},
		"hashes expire":  {"r('hsetex',long,'px',9,'fields',1,1,1)", ""},
		"random victims": {"r('set',long,1)", "allkeys-random"},
		"chosen victims": {"r('set',long,1)", "allkeys-lru"},
	} {
		s := newest(Config{})
		s.applyHeard(1, entryOf(1, 1, evalOf(fmt.Sprintf("for i=1,%d do local long = i..('k'):rep(%d) %s end", keys, nameBytes, test.write))), nil)
		s.settings[maxPinned] = 46 << 20
		s.UseTimeBudget(fixedTime(true))
		s.Listen(idleFeed{})
		if test.policy != "" {
			s.settings[maxMemoryPolicy], s.settings[maxMemoryOfNodes] = uint64(slices.Index(policyNames(), test.policy)), 1
		}
		for left := keys; left > 0; left = s.space.Len(0) {
			s.applyHeard(s.index+1, s.WithVictims(entryOf(100, 1)), nil)
			if removed := left - s.space.Len(0); removed == 0 || removed*nameBytes > 2<<20 {
				t.Errorf("%s: an entry removes %d of %d keys", name, removed, left)
				break
			}
		}
	}
}
