package fsm

import (
	"bytes"
	"fmt"
	"testing"
)

// A large result is built in another way than a small one, see keyspace.Batch. It must not differ from a key that
// has got the same members one by one.
func TestLargeResultsEqualKeysThatGotTheirMembersOneByOne(t *testing.T) {
	const members = 6000
	isInA, isInB := func(i int) bool { return i%2 == 0 }, func(i int) bool { return i%3 == 0 }
	scoreIn := func(has func(int) bool, i int) int {
		if has(i) {
			return i % 100
		}
		return 0
	}
	inEither, inBoth := func(i int) bool { return isInA(i) || isInB(i) }, func(i int) bool { return isInA(i) && isInB(i) }
	onlyInA := func(i int) bool { return isInA(i) && !isInB(i) }
	fill := func(key string, has func(int) bool, score func(int) int) (commands [][][]byte) {
		for i := range members {
			if member := fmt.Sprint("m", i); has(i) {
				commands = append(commands, words("SADD", "s"+key, member), words("ZADD", "z"+key, fmt.Sprint(score(i)), member))
			}
		}
		return commands
	}
	ofA, ofB := func(i int) int { return scoreIn(isInA, i) }, func(i int) int { return scoreIn(isInB, i) }
	weighted := func(i int) int { return 2*ofA(i) + 3*ofB(i) }
	for _, c := range []struct {
		command [][]byte
		has     func(int) bool
		score   func(int) int // nil: the result is a set
	}{
		{words("SUNIONSTORE", "got", "sa", "sb", "sa"), inEither, nil},
		{words("SDIFFSTORE", "got", "sa", "sb"), onlyInA, nil},
		{words("SDIFFSTORE", "got", "sa", "sb", "sb", "sb", "sb", "sb", "sb"), onlyInA, nil},
		{words("ZUNIONSTORE", "got", "2", "za", "zb", "WEIGHTS", "2", "3"), inEither, weighted},
		{words("ZINTERSTORE", "got", "2", "za", "sa"), isInA, func(i int) int { return ofA(i) + 1 }},
		{words("ZINTERSTORE", "got", "2", "za", "zb", "WEIGHTS", "2", "3"), inBoth, weighted},
		{words("ZDIFFSTORE", "got", "2", "za", "zb"), onlyInA, ofA},
		{words("ZRANGESTORE", "got", "za", "0", "-1"), isInA, ofA},
	} {
		s := fixedSession()
		s.run(t, append(fill("a", isInA, ofA), fill("b", isInB, ofB)...))
		reads := [][][]byte{words("SMEMBERS", "got"), words("SMEMBERS", "swant")}
		if c.score == nil {
			c.score = ofA
		} else {
			all := func(key string) [][]byte { return words("ZRANGE", key, "0", "-1", "WITHSCORES") }
			reads = [][][]byte{all("got"), all("zwant")}
		}
		s.run(t, append(fill("want", c.has, c.score), c.command))
		if replies := s.run(t, reads); !bytes.Equal(replies[0], replies[1]) {
			t.Errorf("%s stores %.100q, want %.100q", c.command, replies[0], replies[1])
		}
	}
}
