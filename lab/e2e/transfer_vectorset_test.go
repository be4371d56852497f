package e2e

import (
	"encoding/binary"
	"math"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"redoubt/resp/redistest"
)

// For the node, the graph of these vectors would take too long.
func TestLargeVectorSetsFollowToRedis(t *testing.T) {
	t.Parallel()
	p := nodeAlone(t)
	addr, redis := runVersion(t, redistest.Redis8, t.TempDir())
	vector := func(i int) string { // each has its own direction
		blob := make([]byte, 4*32768)
		binary.LittleEndian.PutUint32(blob[4*i:], math.Float32bits(1.7))
		binary.LittleEndian.PutUint32(blob[4*i+4:], math.Float32bits(0.3))
		return string(blob)
	}
	for i := range 330 {
		must(t, p.node, "VADD", "large", "FP32", vector(i), "e"+strconv.Itoa(i), "SETATTR", `{"a":1}`)
	}
	p.begin("export", "--to", filepath.Join(t.TempDir(), "dump.rdb")).ends(exitOK, "only redoubt can load")

	follow := []string{"follow", "--to", "redis://" + addr, "--until-caught-up"}
	p.begin(follow...).ends(exitOK)
	must(t, p.node, "COPY", "large", "copy")
	must(t, p.node, "VREM", "large", "e0")
	must(t, p.node, strings.Fields("VADD new VALUES 2 1 2 x")...)
	must(t, p.node, strings.Fields("VADD new VALUES 2 1 3 y CAS SETATTR {}")...)
	p.begin(follow...).ends(exitOK)
	p.begin("follow", "--to", "redis://"+addr, "--cut-over", "--pause", "0").ends(exitOK, "equal")
	for _, key := range []string{"large", "copy"} {
		if got := must(t, redis, "VSIM", key, "FP32", vector(9), "COUNT", "1").String(); got != `["e9"]` {
			t.Errorf("in %s, Redis finds %s", key, got)
		}
	}
}

func TestACutOverFindsAttributesThatRedisDoesNotSave(t *testing.T) {
	t.Parallel()
	p := nodeAlone(t)
	p.redisAddr, p.redis = runVersion(t, redistest.Redis8, t.TempDir())
	for _, line := range []string{"v VALUES 2 1 2 x", `v VALUES 2 1 3 y CAS SETATTR {"a":1}`, "plain VALUES 2 1 2 x"} {
		must(t, p.redis, strings.Fields("VADD "+line)...)
	}
	p.migrate("--cut-over", "--pause", "0").ends(exitError, "SETATTR and without CAS")

	must(t, p.redis, "ACL", "SETUSER", "default", "-vgetattr")
	p.migrate("--cut-over", "--pause", "0").ends(exitError, "NOPERM")
	must(t, p.redis, "ACL", "SETUSER", "default", "+vgetattr")

	must(t, p.redis, strings.Fields("VADD v VALUES 2 1 4 z SETATTR {}")...)
	must(t, p.node, "FLUSHALL")
	p.migrate("--cut-over", "--pause", "0").ends(exitOK, "equal")
	wantReply(t, p.node, "VGETATTR v y", strconv.Quote(`{"a":1}`))
}

func TestMatchKeepsBothSeriesOfARuleTogether(t *testing.T) {
	t.Parallel()
	p, other := nodeAlone(t), nodeAlone(t)
	for _, line := range []string{"TS.CREATE a:s", "TS.CREATE b:d", "TS.CREATERULE a:s b:d AGGREGATION sum 10"} {
		must(t, p.node, strings.Fields(line)...)
	}
	follow := func(flags string) *running {
		return p.begin(strings.Fields("follow --until-caught-up --to redis://" + other.nodeAddr + " " + flags)...)
	}
	follow("--match a:*").ends(exitError, `linked with "b:d"`)
	follow("--match b:*").ends(exitError, `linked with "a:s"`)
	follow("--match a:* --match b:*").ends(exitOK)
}
