package fsm

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"redoubt/fsm/registry"
	"redoubt/fsm/search/index"
	"redoubt/resp"
)

func TestWordsOfAllLanguages(t *testing.T) {
	s := storeWith(t, newest(Config{}), "FT.CREATE i LANGUAGE_FIELD language STOPWORDS 3 the 的 喜欢 SCHEMA t TEXT g TAG",
		"HSET a language chinese t 我喜欢吃苹果 g 苹果，梨",
		"HSET¦b¦t¦苹果iPhone手机，很好",
		"HSET¦c¦t¦the baker’s “ovens”—hot\u00a0bread",
		"HSET¦d¦language¦korean¦t¦한국어 책을 コーヒーを飲む",
		"HSET¦e¦language¦greek¦t¦«Καλημέρα» κόσμε")
	for query, want := range map[string]string{
		"苹果": "a b", "果": "a b", "我": "a", "吃苹果": "a", "我喜欢吃苹果": "a", "苹果吃": "", "果苹": "", "机很": "",
		"苹果¦LANGUAGE¦chinese": "a b", "苹果 -手机": "a", "很好　苹果": "b", "苹果 的": "a b", "喜": "a",
		"苹果iphone": "b", "iphone手": "b", "iphone苹果": "", "果iph*": "b", "*phone手机": "b", "苹*": "a b", "*欢吃*": "a",
		`"手机 很好"`: "b", `"很好 手机"`: "", `"苹果 iphone"`: "b", `"吃 苹果"`: "a",
		"$w¦PARAMS¦2¦w¦吃苹果": "a", "$w¦PARAMS¦2¦w¦很好 苹果": "b", "苹果 $w¦PARAMS¦2¦w¦…": "",
		"w'*吃苹果*'": "a", "w'我*果'": "!wildcards within a word with Chinese", "%苹果%": "!fuzzy words with Chinese",
		"@g:{苹果，梨}": "a", "@g:{苹果}": "",
		"baker": "c", "oven": "c", "baker’s": "c", "“bread”": "c", "hot—bak*": "c", `"baker’s ovens"`: "c", "bread —": "c",
		"국어": "d", "책": "d", "コーヒー": "d", "飲む": "d",
		"καλημέρα": "e", "καλημέρα¦LANGUAGE¦greek": "!the language greek",
	} {
		checkHits(t, s, 2, query, want)
	}
	checkHits(t, s, 1, `"手机 很好" 苹果`, "b")
}

func TestPairsFindWhatTheTextContains(t *testing.T) {
	seed := cmp.Or(*compatSeed, rand.Uint64())
	t.Logf("replay with -compat.seed=%d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	draw := func(most int, characters ...string) (text string) {
		for range 1 + rng.IntN(most) {
			text += pickOf(rng, characters...)
		}
		return text
	}
	s, texts := storeWith(t, newest(Config{}), "FT.CREATE i SCHEMA t TEXT"), make([]string, 40)
	for range 400 {
		i := rng.IntN(len(texts))
		texts[i] = draw(12, "苹", "果", "の", "한", "苹", "果", "。", "x")
		storeWith(t, s, fmt.Sprintf("HSET k%02d t %s", i, texts[i]))
		query := draw(5, "苹", "果", "の", "한")
		var want []string
		for i, text := range texts {
			if strings.Contains(text, query) {
				want = append(want, fmt.Sprintf("k%02d", i))
			}
		}
		checkHits(t, s, 1+rng.IntN(2), pickOf(rng, query, `"`+query+`"`, query+"*", "*"+query), strings.Join(want, " "))
	}
}

func storeOfLevel6() *Store {
	s := newest(Config{})
	s.level = LevelEffects
	return s
}

func TestAnIndexKeepsItsRuleOfWords(t *testing.T) {
	const create = "FT.CREATE i LANGUAGE_FIELD language SCHEMA t TEXT"
	write := func(s *Store, keys ...string) {
		for _, key := range keys {
			storeWith(t, s, "HSET¦"+key+"¦language¦chinese¦t¦我喜欢吃苹果 the baker’s “ovens” running "+key+fmt.Sprint(s.Index()))
		}
	}
	for level, hits := range map[uint64][2]string{LevelEffects: {"", "c d e"}, HighestLevel: {"c d e", "c d e"}} {
		s := storeOfLevel6()
		s.level = level
		write(storeWith(t, s, create), "a", "b", "c", "d")
		write(s, "a")
		if err := s.RaiseLevel(HighestLevel); err != nil {
			t.Fatal(err)
		}
		write(storeWith(t, s, "DEL a", "FT.ALIASADD x i", "FT.ALTER i SCHEMA ADD g TAG", "FT.SYNUPDATE i g p q"), "c", "e")
		s = restored(t, s)
		write(storeWith(t, s, "DEL b"), "d")
		checkHits(t, s, 2, "苹果 | baker", hits[0])
		checkHits(t, s, 2, "我喜欢吃苹果 baker’s", hits[1])

		storeWith(t, s, "DEL c d", "HSET e t “梨子”", "HDEL e t language")
		d := s.indexes.Named("i")
		x, size := s.openIndexes().Open(d), index.SizeOf(s.space, s.indexDB(), d)
		if x.Documents != 0 || x.Words != 0 || x.Terms != 0 || x.Postings != 0 || x.Blocks() != 0 || size.RowBytes > 0 {
			t.Errorf("level %d: the index keeps %+v and %+v", level, x.Stats, size)
		}
	}
}

func TestLevel6StoresNoNewDefinition(t *testing.T) {
	s := storeWith(t, storeOfLevel6(), "FT.CREATE i SCHEMA t TEXT")
	for _, line := range []string{
		"FT.CREATE j LANGUAGE chinese SCHEMA t TEXT", "FT.CREATE j SCHEMA s GEOSHAPE", "FT.ALTER i SCHEMA ADD s GEOSHAPE",
		"FT.SYNUPDATE i g a b",
	} {
		if reply := applyAlone(s, commandsOf(line)...); !strings.Contains(reply, resp.ErrLevel) {
			t.Errorf("%s: %q", line, reply)
		}
	}
	checkHits(t, s, 2, "苹果¦LANGUAGE¦chinese", "!create it again")
}

func TestSynonyms(t *testing.T) {
	s, feed := newest(Config{}), &heard{}
	s.Listen(feed)
	storeWith(t, s, "FT.CREATE i SCHEMA t TEXT u TEXT NOSTEM", "HSET¦a¦t¦small boy", "HSET b t child u child",
		"HSET c t babies", "HSET d t baby", "HSET e t 小男孩", "FT.SYNUPDATE i g2 SKIPINITIALSCAN baby child",
		"FT.ALIASADD x i", "FT.SYNUPDATE x g1 Boy CHILD boy", "FT.SYNUPDATE i g1 男孩 child", "FT.ALTER i SCHEMA ADD n NUMERIC")
	follower := newest(Config{})
	for _, change := range feed.changes {
		applyAlone(follower, Command{Proto: 2, Spec: registry.Commands.LookupArgs(change.Command), Args: change.Command})
	}
	for _, s := range []*Store{s, restored(t, s), follower} {
		for query, want := range map[string]string{
			"boy": "a b e", "child": "a b d e", "baby": "b c d", "男孩": "a b e", "-boy": "c d", "$w¦PARAMS¦2¦w¦BOY": "a b e",
			"small child¦SLOP¦0¦INORDER": "a", "boy¦VERBATIM": "a", `"boy"`: "a", "boy*": "a", "@u:boy": "",
		} {
			checkHits(t, s, 2, query, want)
		}
		const want = "[baby [g2] boy [g1] child [g1 g2] 男孩 [g1]]"
		if got := fmt.Sprint(decodeReply(s.ReadBatch(commandsOf("FT.SYNDUMP i"), 1, nil))); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestASynonymCostsNoMoreAmongMany(t *testing.T) {
	s := storeWith(t, newest(Config{}), "FT.CREATE i SCHEMA t TEXT")
	var first int64
	for i := range 2000 {
		applyAlone(s, commandsOf(fmt.Sprintf("FT.SYNUPDATE i g%d a%d b%d", i, i, i))...)
		first = cmp.Or(first, s.quota.steps)
		if s.quota.steps > 2*first {
			t.Fatalf("update %d takes %d steps, and the first one %d", i, s.quota.steps, first)
		}
	}
	storeWith(t, s, "FT.DROPINDEX i")
	if s.space.Len(s.indexDB()) > 0 {
		t.Error("the synonyms outlive their index")
	}
}

func TestRepliesOfExplainAndSynonyms(t *testing.T) {
	s := storeWith(t, newest(Config{}), "FT.CREATE i SCHEMA g TAG")
	for line, want := range map[string]string{
		"FT.EXPLAIN i * LIMIT 0 10 DIALECT 2": "$11\r\n<WILDCARD>\n\r\n",
		"FT.EXPLAINCLI i @g:{a}":              "*4\r\n+TAG:@g {\r\n+  a\r\n+}\r\n+\r\n",
		"FT.EXPLAIN j *":                      "-j: no such index\r\n",
		"FT.SYNDUMP i":                        "*0\r\n",
		"FT.SYNUPDATE j g a":                  "-j: no such index\r\n",
	} {
		if got := applyAlone(s, commandsOf(line)...); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
