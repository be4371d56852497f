package fsm

import (
	"fmt"
	"strings"
	"testing"

	"redoubt/fsm/registry"
)

func TestDictionaries(t *testing.T) {
	s, follower, feed := newest(Config{}), newest(Config{}), &heard{}
	s.Listen(feed)
	wantReplies(t, s,
		"FT.DICTDUMP d", "[]", "FT.DICTDEL d a", "0",
		"FT.DICTADD d c a B a", "3", "FT.DICTADD d a e", "1", "FT.DICTDEL d e x", "1",
		"DBSIZE", "0")
	for _, change := range feed.changes {
		applyAlone(follower, Command{Proto: 2, Spec: registry.Commands.LookupArgs(change.Command), Args: change.Command})
	}
	executeAlone(s, undone(s, commandsOf("FT.DICTADD d x", "FT.DICTDEL d a B c x", "FLUSHALL")))
	applyAlone(s, commandsOf("FT.CREATE i SCHEMA t TEXT", "SWAPDB 0 1", "FT.DROPINDEX i")...)
	applyAlone(s, commandIn(1, "FLUSHDB"))
	for _, s := range []*Store{s, restored(t, s), follower} {
		wantReplies(t, s, "FT.DICTDUMP d", "[B a c]")
	}
	applyAlone(s, commandsOf("FLUSHALL")...)
	applyAlone(follower, commandsOf("FT.DICTDEL d a B c")...)
	if s.space.Len(s.indexDB())+follower.space.Len(s.indexDB()) > 0 {
		t.Error("a dictionary stays after a flush, or without words")
	}
}

func TestFollowersPlayTheChangesOfDictionaries(t *testing.T) {
	effects := checkEffectsOf(t, newest(Config{}))
	long := commandIn(0, "FT.DICTADD", "d", "a")
	for i := range 3000 {
		long.Args = append(long.Args, fmt.Append(nil, "word", i))
	}
	for _, c := range append([]Command{long}, commandsOf("FT.DICTDEL d word7", "FT.DICTADD e a", "FT.DICTDEL e a", "FLUSHALL")...) {
		effects.apply(effects.leader.Index()+1, entryOf(1000, 1, c))
	}
}

func TestSpellCheck(t *testing.T) {
	documents := commandsOf(
		"HSET 1 a name1 b name1", "HSET 2 a name2 b name1", "HSET 3 a name2 c names", "HSET 4 b name3", "HSET 5 a name4",
		"DEL 5", "FT.DICTADD in Name5 name2 other", "FT.DICTADD out NAME")
	create := commandsOf("FT.CREATE i SCHEMA a TEXT b TEXT c TAG")
	indexed, backfilling := newest(Config{}), newest(Config{})
	applyAlone(indexed, append(create, documents...)...)
	applyAlone(backfilling, documents...)
	for _, check := range [][2]string{
		{"name", "[[TERM name [[0.5 name1] [0.5 name2] [0.25 name3]]]]"},
		{"@b:Name", "[[TERM name [[0.5 name1] [0.25 name3]]]]"},
		{"name1|the|nam*|@c:{name}", "[]"},
		{"@a:name3", "[]"},
		{"zzz|-ame3", "[[TERM zzz []] [TERM ame3 [[0.25 name3]]]]"},
		{"3 DISTANCE 4", "[[TERM 3 [[0.25 name3]]]]"},
		{"@a:name TERMS INCLUDE in DIALECT 2", "[[TERM name [[0.5 name1] [0.5 name2] [0 Name5]]]]"},
		{"name TERMS EXCLUDE out", "[]"},
	} {
		c := commandsOf("FT.SPELLCHECK i " + check[0])[0]
		during := applyAlone(restored(t, backfilling), inTransaction(create[0], c))
		for _, reply := range []any{decodeReply([]byte(applyAlone(indexed, c))), decodeReply([]byte(during)).([]any)[1]} {
			if got := fmt.Sprint(reply); got != check[1] {
				t.Errorf("%s replies %s, want %s", quoteCommand(c.Args), got, check[1])
			}
		}
	}
	wantReplies(t, indexed,
		"FT.SPELLCHECK j name", "Unknown Index name", "FT.SPELLCHECK i name DISTANCE 5", "bad distance",
		"FT.SPELLCHECK i name TERMS INCLUDE x", "Dict does not exist: x", "FT.SPELLCHECK i name TERMS a b", "bad format")
	c := commandsOf("FT.SPELLCHECK i ame3")[0]
	c.Proto = 3
	want := strings.ReplaceAll("%1 +results %1 $4 ame3 *1 %1 $5 name3 ,0.25 ", " ", "\r\n")
	if reply := applyAlone(indexed, c); reply != want {
		t.Errorf("in RESP3 the reply is %q", reply)
	}
}
