package e2e

import (
	"strings"
	"testing"
)

// BITFIELD grows its string even if every operation fails. Redis does not write such a command to its log.
// The target must still have the string after a restart.
func TestTargetKeepsAStringThatBitfieldHasOnlyGrown(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, "--changes-retention", "1gb")
	c.startAll()
	source := c.dialled(c.nodes[0].Addr)
	target, addr := newTarget(t)
	c.dialled(addr)
	catchUp := func() {
		t.Helper()
		newFollow(t, c, "redis://"+addr, "--until-caught-up").wantSuccess()
	}
	must(t, source, "MSET", "short", "a", "long", "abcdefghi", "written", "a")
	catchUp()
	for _, key := range []string{"new", "short", "long"} {
		must(t, source, strings.Fields("BITFIELD "+key+" OVERFLOW FAIL SET u4 57 99")...)
	}
	must(t, source, strings.Fields("BITFIELD written OVERFLOW FAIL SET u4 57 99 SET u8 8 1")...)
	catchUp()
	target.Kill()
	target.start()
	get := strings.Fields("MGET new short long written")
	if want, got := must(t, source, get...).String(), must(t, c.dialled(addr), get...).String(); got != want {
		t.Errorf("the source has %s, and the target %s", want, got)
	}
}
