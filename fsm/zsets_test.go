package fsm

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"redoubt/fsm/command"
	"redoubt/fsm/syntax"
)

// TestRankWithScore: the option exists since Redis 7.2, which is not available for a
// comparison.
func TestRankWithScore(t *testing.T) {
	for _, test := range []struct{ command, resp2, resp3 string }{
		{"ZRANK z b WITHSCORE", `[:1 "2.5"]`, `[:1 ,2.5]`},
		{"ZREVRANK z a withscore", `[:2 "1"]`, `[:2 ,1]`},
		{"ZRANK z nothing WITHSCORE", "nil-array", "nil3"},
		{"ZRANK nothing a WITHSCORE", "nil-array", "nil3"},
		{"ZRANK z a WITHSCORES", "-ERR syntax error", "-ERR syntax error"},
		{"ZRANK z a WITHSCORE x", "-ERR wrong number of arguments for 'zrank' command", "-ERR wrong number of arguments for 'zrank' command"},
		{"ZRANK s a WITHSCORE", "-WRONGTYPE Operation against a key holding the wrong kind of value", "-WRONGTYPE Operation against a key holding the wrong kind of value"},
	} {
		for proto, want := range map[int]string{2: test.resp2, 3: test.resp3} {
			s := newSession(proto, func() int64 { return transcriptAt })
			s.run(t, [][][]byte{words("ZADD", "z", "1", "a", "2.5", "b", "3", "c"), words("SET", "s", "text")})
			reply := s.run(t, [][][]byte{words(strings.Fields(test.command)...)})[0]
			if got := showReply(reply); got != want {
				t.Errorf("RESP%d, %s: got %s, want %s", proto, test.command, got, want)
			}
		}
	}
}

// TestCompatLargeSortedSet compares commands on a sorted set with hundreds of members. Redis
// and redoubt store it in another format than small ones. Ranges by name are only defined if
// all scores are equal.
func TestCompatLargeSortedSet(t *testing.T) {
	dial := startRedis(t)
	redis, subscriber := dial(2), dial(2)
	subscriber.subscribe(t)
	var forms []syntax.Form
	for _, f := range command.Forms() {
		if f.Group == "sorted-set" {
			forms = append(forms, f)
		}
	}
	for seed := range uint64(40) {
		rng := rand.New(rand.NewPCG(seed, 0))
		oneScore := seed%2 == 0
		populate := words("ZADD", "z")
		for i := range 700 {
			score := "0"
			if !oneScore {
				score = fmt.Sprint(rng.IntN(40) - 20)
			}
			populate = append(populate, []byte(score), fmt.Appendf(nil, "%c%d", "abcd"[i%4], i))
		}
		g := syntax.NewGenerator(rng, syntax.Config{Forms: forms, Keys: []string{"z"}, OddShare: 0.1,
			Value: func() string { return randomValue(rng) }})
		pipeline := [][][]byte{populate}
		for len(pipeline) < 100 {
			if args := g.Make(&forms[rng.IntN(len(forms))]); isByName(args) == oneScore && !isUnsent(args, &compatSession{oneScore: oneScore}) {
				pipeline = append(pipeline, args)
			}
		}
		r := &comparison{t: t, proto: 2, redis: redis, subscriber: subscriber}
		if d := r.run([][][][]byte{pipeline}); d != nil {
			t.Fatalf("seed %d: %.2000s", seed, d.text)
		}
	}
}
