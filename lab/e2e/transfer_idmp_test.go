package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"redoubt/resp"
	"redoubt/resp/redistest"
)

// messages has the id that each XADD has got.
type messages map[string]string

// produce makes a short and a long stream. The entries of some iids are trimmed, and one message comes twice.
func (m messages) produce(t *testing.T, c *resp.Client, name string) {
	t.Helper()
	for key, bytes := range map[string]int{name + "short": 1, name + "long": 2 << 20} {
		must(t, c, "XADD", key, "1", "f", "v")
		must(t, c, "XCFGSET", key, "IDMP-DURATION", "9000")
		for _, options := range []string{"IDMP p 1", "MAXLEN 0 IDMP p 2", "IDMPAUTO q MAXLEN ~ 5", "IDMP p 1"} {
			line := "XADD " + key + " " + options + " * f v"
			m[line] = must(t, c, strings.Fields(line)...).Str
		}
		must(t, c, "XADD", key, "*", "f", strings.Repeat("x", bytes))
	}
}

func (m messages) areKnownTo(t *testing.T, c *resp.Client) {
	t.Helper()
	for line, id := range m {
		wantReply(t, c, line, fmt.Sprintf("%q", id))
	}
}

func TestIIDsAreImported(t *testing.T) {
	t.Parallel()
	for _, v := range []redistest.Version{redistest.Redis8, redistest.Redis88} {
		t.Run(string(v), func(t *testing.T) {
			t.Parallel()
			p, dir, m := nodeAlone(t), t.TempDir(), messages{}
			p.redisAddr, p.redis = runVersion(t, v, dir, "--appendonly", "yes", "--appendfsync", "always")
			m.produce(t, p.redis, "before")
			following := p.migrate().says("in step")
			m.produce(t, p.redis, "during")
			must(t, p.redis, "SET", "last", "1")
			p.await("the last key", func() bool {
				return must(t, p.node, "EXISTS", "last").Int == 1 || following.hasEnded.Load()
			})
			m.areKnownTo(t, p.node)
			following.interrupted()
			p.migrate("--cut-over", "--pause", "0").ends(exitOK, "equal")

			must(t, p.redis, "SAVE")
			for _, file := range []string{"dump.rdb", "appendonlydir"} {
				must(t, p.node, "FLUSHALL")
				p.begin("import", filepath.Join(dir, file)).ends(exitOK)
				m.areKnownTo(t, p.node)
			}
		})
	}
}

func TestAnImportNeedsTheLimitsOfIDMP(t *testing.T) {
	t.Parallel()
	p := nodeAlone(t)
	p.redisAddr, p.redis = runVersion(t, redistest.Redis8, t.TempDir())
	for _, name := range []string{"stream-idmp-duration", "stream-idmp-maxsize"} {
		must(t, p.redis, "CONFIG", "SET", name, "1000")
		p.migrate().ends(exitError, "CONFIG SET "+name+" 1000")
		must(t, p.node, "CONFIG", "SET", name, "1000")
	}
	p.migrate("--cut-over", "--pause", "0").ends(exitOK, "equal")
}

// A server that lacks IDMP or XNACK still gets the entries, and has the released ones as pending.
func TestIIDsAndReleasedEntriesGoBack(t *testing.T) {
	t.Parallel()
	for _, v := range []redistest.Version{redistest.Redis72, redistest.Redis8, redistest.Redis88} {
		t.Run(string(v), func(t *testing.T) {
			t.Parallel()
			p, dir, m := nodeAlone(t), t.TempDir(), messages{}
			write := func(name string) {
				m.produce(t, p.node, name)
				for _, key := range []string{name + "short", name + "long"} {
					must(t, p.node, "XGROUP", "CREATE", key, "g", "0")
					id := must(t, p.node, "XADD", key, "*", "f", "v").Str
					must(t, p.node, "XNACK", key, "g", "FATAL", "IDS", "1", id, "FORCE")
				}
			}
			check := func(redis *resp.Client) {
				t.Helper()
				if v != redistest.Redis72 {
					m.areKnownTo(t, redis)
				}
				for _, key := range flat(must(t, p.node, "KEYS", "*")) {
					pending := must(t, redis, "XPENDING", key, "g", "IDLE", "1000000", "-", "+", "9").String()
					if !strings.HasSuffix(pending, " 9223372036854775807]]") {
						t.Errorf("%s has the pending entries %s", key, pending)
					}
				}
			}
			write("before")
			p.begin("export", "--to", filepath.Join(dir, "dump.rdb"), "--for", string(v)).ends(exitOK)
			addr, redis := runVersion(t, v, dir)
			check(redis)

			must(t, redis, "FLUSHALL")
			follow := []string{"follow", "--to", "redis://" + addr, "--until-caught-up"}
			p.begin(follow...).ends(exitOK)
			write("during")
			p.begin(follow...).ends(exitOK)
			check(redis)
			p.begin("follow", "--to", "redis://"+addr, "--cut-over", "--pause", "0").ends(exitOK, "equal")
		})
	}
}
