package e2e

import (
	"strconv"
	"strings"
	"testing"

	"redoubt/resp"
)

func send(t *testing.T, c *resp.Client, commands string) {
	t.Helper()
	for command := range strings.SplitSeq(commands, "; ") {
		must(t, c, strings.Fields(command)...)
	}
}

// Only one purpose moves, and the clients of the others never stop.
func TestImportOfSomeKeys(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	send(t, p.redis, "SET jobs:1 a; SET cart:1 b; SELECT 2; RPUSH jobs:2 a; RPUSH cart:2 b; SELECT 0")
	r := p.migrate("--match", "jobs:*").says("copied 2 keys").says("in step")
	send(t, p.redis, "MULTI; INCR jobs:n; INCR cart:n; EXEC; MSET cart:3 c jobs:3 c; DEL cart:1 jobs:1; RENAME jobs:3 jobs:4")
	p.await("the changes", func() bool { return must(t, p.node, "EXISTS", "jobs:4").Int == 1 })
	r.interrupted()
	send(t, p.redis, "INCR cart:n; INCR jobs:n")

	p.migrate().ends(exitError, "another --match", "Nothing was deleted")
	p.migrate("--match", "cart:*").ends(exitError, "another --match")

	r = p.migrate("--match", "jobs:*", "--cut-over", "--pause", "0")
	p.await("the cut-over", func() bool {
		send(t, p.redis, "INCR cart:n")
		return r.hasEnded.Load()
	})
	if said := r.ends(exitOK, "3 keys, and the contents of both sides are equal"); strings.Contains(said, "copied 3") {
		t.Errorf("the import has not continued:\n%s", said)
	}
	wantReply(t, p.node, "EXISTS jobs:4 jobs:n", "2")
	wantReply(t, p.node, "INCR jobs:n", "3")
}

// The mark counts commands. Those that are left out must not shift that count after a broken connection.
func TestImportOfSomeKeysOverBrokenConnections(t *testing.T) {
	t.Parallel()
	const rounds, perRound = 6, 50
	p := newTwoServers(t)
	r := p.migrate("--match", "jobs:*").says("in step")
	for round := 1; round <= rounds; round++ {
		for i := range perRound {
			send(t, p.redis, "INCR cart:n; MULTI; INCR cart:n; INCR jobs:n; EXEC")
			if i == perRound/2 && round%2 == 0 {
				send(t, p.redis, "CLIENT KILL TYPE replica")
			} else if i == perRound/2 {
				send(t, p.node, "CLIENT KILL TYPE normal")
			}
		}
		want := strconv.Itoa(round * perRound)
		p.await("jobs:n is "+want, func() bool { return must(t, p.node, "GET", "jobs:n").Str == want })
	}
	r.interrupted()
	p.migrate("--match", "jobs:*", "--cut-over").ends(exitOK, "1 key, and the contents of both sides are equal")
}

func TestACommandAcrossThePatternStopsTheImport(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	send(t, p.redis, "SET jobs:1 a; SET draft b")
	r := p.migrate("--match", "jobs:*").says("in step")
	send(t, p.redis, "RENAME draft jobs:2")
	r.ends(exitError, `["RENAME" "draft" "jobs:2"], which uses keys inside and outside`)
	said := p.migrate("--match", "jobs:*", "--cut-over").ends(exitError, "inside and outside")
	p.migrate("--match", "jobs:*", "--cut-over", replaceFlagIn(t, said)).ends(exitOK, "2 keys", "move their clients")
}

func TestFollowOfSomeKeys(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	follow := func(more ...string) *running {
		return p.begin(append([]string{"follow", "--to", "redis://" + p.redisAddr, "--match", "jobs:*"}, more...)...)
	}
	send(t, p.node, "SET jobs:1 a EX 100000; SET cart:1 b")
	follow("--until-caught-up").ends(exitOK, "copied 1 key,")
	send(t, p.node, "MSET cart:3 c jobs:3 c; SET cart:4 d")
	follow("--cut-over", "--pause", "0").ends(exitOK, "2 keys, and the contents of both sides are equal")
	wantReply(t, p.redis, "EXISTS jobs:1 jobs:3", "2")
	wantReply(t, p.redis, "PEXPIRETIME jobs:1", must(t, p.node, "PEXPIRETIME", "jobs:1").String())

	send(t, p.redis, "FLUSHALL")
	follow("--until-caught-up").ends(exitOK)
	send(t, p.node, "RENAME cart:4 jobs:4")
	follow("--until-caught-up").ends(exitError, "inside and outside")
}

func TestFollowLeavesOutTheIndexesOfOtherKeys(t *testing.T) {
	t.Parallel()
	from, source := nodeWithIndex(t)
	to, target := emptyNode(t)
	follow := func(more ...string) string {
		t.Helper()
		return say(t, exitOK, append([]string{"follow", "--to", "redis://" + to, "--addr", from, "--match", "doc:*"}, more...)...)
	}
	send(t, source, "FT.CREATE carts PREFIX 1 cart: SCHEMA t TEXT; FT.ALIASADD y carts; FT.SYNUPDATE carts g a b")
	wantSaid(t, follow("--until-caught-up"), `left out: the index "carts"`)
	wantReply(t, target, "FT._LIST", `["i"]`)

	send(t, source, "FT.ALTER carts SCHEMA ADD u TAG; FT.SYNUPDATE y g c; FT.ALIASUPDATE y i; FT.ALIASADD z i; "+
		"MULTI; FT.CREATE users PREFIX 1 user: SCHEMA t TAG; FT.ALIASUPDATE z users; FT.DROPINDEX carts DD; EXEC")
	follow("--cut-over", "--pause", "0")
	wantReply(t, target, "FT._LIST", `["i"]`)
	findsDocument(t, target)
	must(t, target, "FT.INFO", "y")
	if _, err := target.Call("FT.INFO", "z"); err == nil {
		t.Error("the alias z has moved to an index that is left out, but the target still has it")
	}
}

func TestFollowOfSomeKeysNeedsNoSearchForOtherIndexes(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	follow := func(more ...string) *running {
		return p.begin(append([]string{"follow", "--to", "redis://" + p.redisAddr, "--match", "jobs:*"}, more...)...)
	}
	send(t, p.node, "SET jobs:1 a; FT.CREATE carts PREFIX 1 cart: SCHEMA t TAG")
	follow("--until-caught-up").ends(exitOK, "copied 1 key,")
	send(t, p.node, "FT.ALTER carts SCHEMA ADD u TAG; FT.ALIASADD x carts; FT.CREATE users PREFIX 1 user: SCHEMA t TAG")
	follow("--cut-over", "--pause", "0").ends(exitOK, "1 key, and the contents of both sides are equal")
}
