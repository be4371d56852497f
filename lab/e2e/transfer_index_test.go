package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"redoubt/resp"
)

// mustAll executes commands, which are separated by semicolons.
func mustAll(t *testing.T, c *resp.Client, commands string) {
	t.Helper()
	for command := range strings.SplitSeq(commands, ";") {
		must(t, c, strings.Fields(command)...)
	}
}

// nodeWithIndex returns a node on which findsDocument succeeds.
func nodeWithIndex(t *testing.T) (addr string, client *resp.Client) {
	t.Helper()
	addr, client = emptyNode(t)
	mustAll(t, client, `JSON.SET doc:1 $ {"n":1}; FT.CREATE i ON JSON PREFIX 1 doc: SCHEMA $.n AS n NUMERIC; FT.ALIASADD x i`)
	return addr, client
}

func emptyNode(t *testing.T) (addr string, client *resp.Client) {
	t.Helper()
	c := newCluster(t, 1, "--changes-retention", "1gb")
	c.startAll()
	return c.nodes[0].Addr, c.dialled(c.nodes[0].Addr)
}

func findsDocument(t *testing.T, c *resp.Client) {
	t.Helper()
	if got := must(t, c, "FT.SEARCH", "x", "@n:[1 1]", "NOCONTENT").Array; len(got) != 2 || got[1].Str != "doc:1" {
		t.Errorf("the search finds %v", got)
	}
}

func wantSaid(t *testing.T, said, part string) {
	t.Helper()
	if !strings.Contains(said, part) {
		t.Errorf("no %q in:\n%s", part, said)
	}
}

func TestIndexesAndLongDocumentsInAFile(t *testing.T) {
	t.Parallel()
	from, source := nodeWithIndex(t)
	long := strings.Repeat("x", 3<<20)
	must(t, source, "JSON.SET", "doc:long", "$", `{"n":2,"s":"`+long+`","a":[]}`)
	mustAll(t, source, "JSON.ARRAPPEND doc:long $.a 1")
	file := filepath.Join(t.TempDir(), "dump.rdb")
	say(t, exitOK, "export", "--to", file, "--addr", from)

	to, target := emptyNode(t)
	say(t, exitOK, "import", file, "--addr", to)
	findsDocument(t, target)
	wantReply(t, target, "JSON.GET doc:long", must(t, source, "JSON.GET", "doc:long").String())
	wantSaid(t, say(t, exitOK, "import", file, "--addr", to), `1 indexes existed and were not changed`)

	mustAll(t, target, "FT.DROPINDEX i; FT.CREATE i SCHEMA t TAG; FT.ALIASADD own i; FT.CREATE j SCHEMA t TAG; FT.ALIASADD x j")
	wantSaid(t, say(t, exitOK, "import", file, "--addr", to), `"i" (another list of fields)`)
	say(t, exitOK, "import", file, "--addr", to, "--replace")
	findsDocument(t, target)
	must(t, target, "FT.INFO", "own")

	mustAll(t, target, "FT.DROPINDEX i; FT.ALIASADD x j")
	wantSaid(t, say(t, exitError, "import", file, "--addr", to), `the alias "x" (it does not lead to "i")`)
}

func TestFollowComparesIndexes(t *testing.T) {
	t.Parallel()
	from, source := nodeWithIndex(t)
	to, target := emptyNode(t)
	follow := func(wantCode int, more ...string) string {
		t.Helper()
		return say(t, wantCode, append([]string{"follow", "--to", "redis://" + to, "--addr", from, "--match", "doc:*"}, more...)...)
	}
	mustAll(t, target, "FT.CREATE theirs SCHEMA t TAG")
	said := follow(exitError, "--until-caught-up")
	wantSaid(t, said, "0 keys, 0 libraries and 1 indexes")
	follow(exitOK, "--until-caught-up", replaceFlagIn(t, said))
	findsDocument(t, target)

	mustAll(t, source, `FT.ALTER i SCHEMA ADD $.t AS t TAG; JSON.MSET doc:2 $ {"t":"a"} other $ 1`)
	follow(exitOK, "--until-caught-up")
	wantReply(t, target, "FT.TAGVALS i t", `["a"]`)
	wantReply(t, target, "EXISTS other", "0")

	mustAll(t, target, "FT.ALIASDEL x; FT.ALTER i SCHEMA ADD $.u TAG; FT.CREATE more SCHEMA t TAG")
	said = follow(exitError, "--cut-over")
	wantSaid(t, said, `the index "i" (another list of fields)`)
	wantSaid(t, said, `the index "more" (only at the target)`)
	wantSaid(t, said, `the index "x" (missing at the target)`)
	follow(exitOK, "--cut-over", replaceFlagIn(t, said))
	findsDocument(t, target)
}

func TestFollowToARedisWithoutSearch(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	if _, err := p.redis.Call("FT._LIST"); err == nil {
		t.Skip("this Redis has search")
	}
	mustAll(t, p.node, "HSET h t a; FT.CREATE i SCHEMA t TAG")
	p.begin("follow", "--to", "redis://"+p.redisAddr, "--until-caught-up").
		ends(exitError, `the index "i" (the target lacks the module for search)`)
	p.begin("follow", "--to", "redis://"+p.redisAddr, "--cut-over", "--ignore-differences").ends(exitOK, `the index "i"`)
	wantReply(t, p.redis, "HGET h t", `"a"`)
}

func TestBackupKeepsIndexes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.startAll()
	addr, place := c.nodes[0].Addr, filepath.Join(t.TempDir(), "backup")
	source := c.dialled(addr)
	mustAll(t, source, `FT.CREATE i ON JSON SCHEMA $.n AS n NUMERIC; FT.CREATE j SCHEMA t TAG`)
	say(t, exitOK, "backup", "--to", place, "--addr", addr)
	mustAll(t, source, `JSON.SET doc:1 $ {"n":1}; FT.ALIASADD x i; GET a`)
	status, _ := c.nodes[0].status()
	until := fmt.Sprint("--until=", status.Applied)
	mustAll(t, source, "FT.DROPINDEX i DD")
	say(t, exitOK, "backup", "--to", place, "--addr", addr)

	restored := func(more ...string) *resp.Client {
		c := newCluster(t, 1)
		n := c.nodes[0]
		args := []string{"restore", "--from", place, "--data-dir", n.DataDir, "--id", n.ID, "--announce", n.Announced()}
		say(t, exitOK, append(args, more...)...)
		c.startAll()
		return c.dialled(n.Addr)
	}
	wantReply(t, restored(), "FT._LIST", `["j"]`)
	findsDocument(t, restored(until))
	to, target := emptyNode(t)
	say(t, exitOK, "import", "--backup", place, until, "--addr", to)
	findsDocument(t, target)
}
