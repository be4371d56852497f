package fsm

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// The index must have exactly the labels of the keys, whatever has changed them. The followers play the same effects.
func TestTheIndexOfLabelsFollowsEachChange(t *testing.T) {
	seed := cmp.Or(*compatSeed, rand.Uint64())
	t.Logf("replay with -compat.seed=%d", seed)
	rng, s := rand.New(rand.NewPCG(seed, 0)), newest(Config{})
	payload := payloadOfKey(storeWith(t, s, "TS.CREATE a LABELS room y"), "a")
	effects, nowMs := checkEffectsOf(t, s), int64(1000)
	keys := []string{"a", "b", "c", "", strings.Repeat("k", 1500)}
	choices := map[string][]string{"key": keys, "text": {"x", "y"}, "db": {"0", "1", "2"}, "payload": {payload}}
	const script = "redis.call('ts.add', 'b', '*', 1, 'LABELS', 'room', 'x') redis.call('del', 'a')"
	choices["script"] = []string{script}
	for range 2000 {
		words := strings.Fields(pickOf(rng,
			"TS.CREATE key LABELS room text", "TS.ADD key * 1 LABELS room text room text",
			"TS.INCRBY key 1 LABELS room text", "MOVE key db",
			"TS.ALTER key LABELS room text", "TS.ALTER key LABELS", "TS.CREATERULE key key AGGREGATION sum 2",
			"DEL key", "SET key 1", "MSET key 1 key 2", "SUNIONSTORE key none", "PEXPIRE key 3", "RENAME key key",
			"COPY key key DB db REPLACE", "RESTORE key 0 payload REPLACE", "SWAPDB db db",
			pickOf(rng, "FLUSHDB", "FLUSHALL", "FT.CREATE i SCHEMA f TAG", "EVAL script 0", "EVAL script 0")))
		for i, word := range words {
			if choices[word] != nil {
				words[i] = pickOf(rng, choices[word]...)
			}
		}
		c := commandIn(rng.IntN(2), words...)
		nowMs++
		effects.apply(s.Index()+1, entryOf(nowMs, 1, c))
		for db := range 3 {
			checkLabels(t, s, db, words[0])
		}
	}
	checkStore(t, s)
	storeWith(t, s, "FLUSHALL")
	if s.space.Len(s.indexDB()) > 0 {
		t.Error("FLUSHALL leaves hidden keys")
	}
}

func checkLabels(t *testing.T, s *Store, db int, after string) {
	t.Helper()
	read := func(words ...string) any { return decodeReply(s.ReadBatch([]Command{commandIn(db, words...)}, 1, nil)) }
	for _, text := range []string{"x", "y"} {
		var got, want []string
		for _, key := range read("KEYS", "*").([]any) {
			if strings.Contains(fmt.Sprint(read("TS.INFO", key.(string))), "[room "+text+"]") {
				want = append(want, key.(string))
			}
		}
		for _, key := range read("TS.QUERYINDEX", "room="+text).([]any) {
			got = append(got, key.(string))
		}
		slices.Sort(want)
		c := registeredCall{typeContext: typeContext{&call{store: &s.executor, db: db}}}
		if count := c.CountLabeled([]byte("room=" + text)); !slices.Equal(got, want) || count != len(want) {
			t.Fatalf("after %s, database %d has %d postings and finds %.5q, want %.5q", after, db, count, got, want)
		}
	}
}

func TestEvictionRemovesLabels(t *testing.T) {
	s := newest(Config{})
	for i := range 300 {
		storeWith(t, s, fmt.Sprintf("TS.ADD k%d 1 1 LABELS room x id %d", i, i))
	}
	storeWith(t, s, "REDOUBT SET maxmemory-policy allkeys-random",
		fmt.Sprint("REDOUBT SET maxmemory ", s.MemoryBytes()/2))
	for range 20 {
		applyAlone(s, lineOf(0, "SET other 1"))
	}
	if s.evicted < 100 {
		t.Fatalf("%d keys were evicted", s.evicted)
	}
	checkLabels(t, s, 0, "an eviction")
}

func TestAQueryByLabelDoesNotPayForOtherKeys(t *testing.T) {
	s := storeWith(t, newest(Config{}), "TS.ADD k 1 1 LABELS room x id 0")
	want, fewSteps := replyAndSteps(s, "TS.MGET FILTER room=x id=0")
	storeWith(t, s, "EVAL¦for i = 1, 3000 do redis.call('set', i, i) "+
		"redis.call('ts.create', 'k' .. i, 'LABELS', 'room', 'x', 'id', i) end¦0")
	if got, steps := replyAndSteps(s, "TS.MGET FILTER room=x id=0"); got != want || steps > 3*fewSteps {
		t.Errorf("%q in %d steps, want %q in about %d", got, steps, want, fewSteps)
	}
}

func TestLabelsShowOnlyKeysThatTheUserMayRead(t *testing.T) {
	for _, line := range []string{
		"TS.QUERYINDEX room=x", "TS.MGET FILTER room=x", "TS.MRANGE - + FILTER room=x",
		"TS.MREVRANGE - + WITHLABELS FILTER room=x GROUPBY room REDUCE sum",
	} {
		for rules, want := range map[string]string{
			"~* +@timeseries": "mine secret", "%R~mine +@read": "mine", "~m* %W~secret +@all": "mine", "+@all": "",
			"~mine +@all (~secret +get)": "mine", "~* +@all -@timeseries": "NOPERM",
		} {
			s := storeWith(t, newest(Config{}), "TS.ADD mine 1 1 LABELS room x", "TS.ADD secret 1 1 LABELS room x",
				"ACL SETUSER ann on "+rules)
			c := commandsOf(line)[0]
			c.User = s.users.Named("ann").ID
			reply := applyAlone(s, c)
			got := slices.DeleteFunc([]string{"mine", "secret", "NOPERM"},
				func(w string) bool { return !strings.Contains(reply, w) })
			if strings.Join(got, " ") != want {
				t.Errorf("with %s, %s replies %q, want %q", rules, line, reply, want)
			}
		}
	}
}
