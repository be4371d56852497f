package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/search"
	"redoubt/fsm/search/index"
	"redoubt/resp"
)

// wantReplies takes a command and its decoded reply in turn.
func wantReplies(t *testing.T, s *Store, linesAndReplies ...string) {
	t.Helper()
	for pair := range slices.Chunk(linesAndReplies, 2) {
		if got := fmt.Sprint(decodeReply([]byte(applyAlone(s, commandsOf(pair[0])...)))); !strings.Contains(got, pair[1]) {
			t.Errorf("%s replies %s, want %s", pair[0], got, pair[1])
		}
	}
}

func TestSearchesObeyTheSettings(t *testing.T) {
	s := newest(Config{})
	applyAlone(s, commandsOf("FT.CREATE i SCHEMA s TAG c TAG t TEXT",
		"HSET a s open c red t x", "HSET b s closed c red", "HSET c s open c blue")...)
	wantReplies(t, s,
		"FT.SEARCH i -@s:{closed}@c:{red} NOCONTENT", "[2 a c]",
		"REDOUBT SET search-default-dialect 2 search-default-scorer docscore", "OK")
	s = restored(t, s)
	wantReplies(t, s,
		"FT.SEARCH i -@s:{closed}@c:{red} NOCONTENT", "[1 a]",
		"FT.SEARCH i -@s:{closed}@c:{red} NOCONTENT DIALECT 1", "[2 a c]",
		"FT.SEARCH i x NOCONTENT WITHSCORES", "[1 a 1]",
		"REDOUBT SET search-default-scorer NONE", "must be one of",
		"REDOUBT SET search-timeout 1", "OK")
	for i := range 5000 {
		applyAlone(s, commandIn(0, "HSET", fmt.Sprint(i), "t", fmt.Sprint("word", i)))
	}
	wantReplies(t, s,
		"FT.SEARCH i %%%word12%%% SORTBY t", "word0",
		"FT.SEARCH i %%%word12%%% SORTBY t TIMEOUT 1", "Timeout limit was reached",
		"REDOUBT SET search-on-timeout fail", "OK",
		"FT.SEARCH i %%%word12%%% SORTBY t", "Timeout limit was reached",
		"FT.SEARCH i %%%word12%%% SORTBY t TIMEOUT 0", "word0")
}

func TestEachScorerCanBeTheDefault(t *testing.T) {
	for _, scorer := range index.Scorers {
		if !slices.Contains(search.DefaultScorers, string(scorer)) {
			t.Errorf("search.DefaultScorers lacks %s", scorer)
		}
	}
}

func TestNewValuesAndSettingsWaitForTheLevel(t *testing.T) {
	source := newest(Config{})
	applyAlone(source, commandsOf("FT.SUGADD k a 1")...)
	for _, c := range append(commandsOf(
		"REDOUBT SET search-default-dialect 2", "REDOUBT SET search-timeout 1", "FT.SUGADD k a 1", "FT.SUGADD k a 0",
		"FT.DICTADD d a", "FT.CREATE i ON JSON SCHEMA $.a~b TAG", "FT.CREATE i ON JSON SCORE_FIELD $.a~b SCHEMA $.a TAG",
	),
		commandIn(0, "FT.CREATE", "i", "ON", "JSON", "SCHEMA", `$[?(@=~"\\pL")]`, "TAG"),
		commandIn(0, "RESTORE", "k", "0", payloadOfKey(source, "k")),
	) {
		s := newest(Config{HighestLevel: LevelEffects})
		reply := applyAlone(s, c)
		if reply != "-"+resp.ErrLevel+"\r\n" || s.space.Len(0)+s.space.Len(s.indexDB()) > 0 || s.settings != source.settings {
			t.Errorf("at level 6, %s replies %q, or has stored something", quoteCommand(c.Args), reply)
		}
		if reply := applyAlone(newest(Config{}), c); reply[0] == '-' {
			t.Errorf("at level 7, %s replies %q", quoteCommand(c.Args), reply)
		}
	}
	wantReplies(t, newest(Config{HighestLevel: LevelEffects}), "REDOUBT SET search-default-dialect 1", "OK")
}

func TestInfoCountsTheFailuresOfEachField(t *testing.T) {
	s := newest(Config{})
	applyAlone(s, commandsOf("FT.CREATE i SCHEMA m NUMERIC n NUMERIC")...)
	applyAlone(s, commandsOf("HSET a n x", "HSET b n y", "HSET c m 1")...)
	wantReplies(t, s,
		"FT.INFO i", "attribute m Index Errors [indexing failures 0",
		"FT.INFO i", "attribute n Index Errors [indexing failures 2 last indexing error Invalid numeric value: 'y' "+
			"last indexing error key b]",
		"HSET c m z", "0",
		"FT.SEARCH i *", "[0]")
}
