package fsm

import (
	"math/rand/v2"
	"strings"
	"testing"

	"redoubt/fsm/command"
	"redoubt/fsm/syntax"
)

// TestRepliesThatShowAnAge runs every read before and after log time has advanced. Nothing
// expires in between. If the replies differ, the command needs the clock. Otherwise its reply
// would stay the same for as long as nobody writes.
func TestRepliesThatShowAnAge(t *testing.T) {
	keys := []string{"string", "list", "hash", "set", "zset", "stream"}
	var writes []Command
	for _, line := range []string{
		"SET string 1", "RPUSH list a", "HSET hash a 1 b 2", "HEXPIRE hash 9000 FIELDS 2 a b", "SADD set a", "ZADD zset 1 a",
		"XADD stream 1-1 a b", "XGROUP CREATE stream g1 0", "XREADGROUP GROUP g1 c1 STREAMS stream >",
	} {
		writes = append(writes, commandIn(0, strings.Fields(line)...))
	}
	for _, key := range keys {
		writes = append(writes, commandIn(0, "EXPIRE", key, "9000"))
	}
	later := newest(Config{})
	later.Apply(1, entryOf(1000, 1, writes...), nil)
	earlier := later.View()
	later.Apply(2, entryOf(3_000_000, 1), nil)

	for _, form := range command.Forms() {
		var c Command
		var aging [][]byte
		for _, key := range keys {
			g := syntax.NewGenerator(rand.New(rand.NewPCG(1, 1)), syntax.Config{
				Forms: command.Forms(), Keys: []string{key}, Databases: 1,
				Value: func() string { return "a" }, DurationMs: func() int64 { return 1 }, MomentMs: func() int64 { return 1 },
			})
			for range 100 {
				c = commandIn(0, texts(g.Make(&form))...)
				if c.Class() != command.Read {
					break
				}
				if batch := []Command{c}; string(earlier.ReadBatch(batch, 1, nil)) != string(later.ReadBatch(batch, 1, nil)) {
					aging = c.Args
				}
			}
		}
		if aging != nil && !c.NeedsClock() {
			t.Errorf("the reply to %q changes with time, but the command does not have NeedsClock", aging)
		}
		if aging == nil && c.NeedsClock() && !c.RunsScripts() {
			t.Errorf("%s has NeedsClock, but no reply has changed with time", form.Name)
		}
	}
}
