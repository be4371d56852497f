package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"redoubt/resp"
)

// smallNodeWithAOF has a volume of Redis, and has not started yet.
func smallNodeWithAOF(t *testing.T, volumeMB int64, aof []byte) *testCluster {
	c := newCluster(t, 1, "--appendonly", "yes", "--maxmemory", "1gb")
	c.inCgroups(128)
	c.onExt4(volumeMB)
	check(t, os.WriteFile(filepath.Join(c.nodes[0].DataDir, "appendonly.aof"), aof, 0o400))
	return c
}

// The volume has room for the file and the data, but not for the data twice.
func TestAnImportNeedsRoomForItsValuesOnlyOnce(t *testing.T) {
	var aof []byte
	value := strings.Repeat("v", 100_000)
	for i := range 2000 {
		aof = resp.AppendCommand(aof, "SET", strconv.Itoa(i), value)
	}
	c := smallNodeWithAOF(t, 560, aof)
	c.startAll()
	c.wantGet(c.nodes[0], "0", value)
}

// Each change of a cold page leaves garbage. All of it would fill the volume several times.
func TestAnImportFreesItsGarbage(t *testing.T) {
	const fields = 100_000
	var aof []byte
	for i := range fields {
		aof = resp.AppendCommand(aof, "HSET", "h", strconv.Itoa(i), fmt.Sprintf("%900d", i))
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 200_000 {
		aof = resp.AppendCommand(aof, "HSET", "h", "x"+strconv.Itoa(random.IntN(fields)), "1")
	}
	c := smallNodeWithAOF(t, 400, aof)
	c.startAll()
	wantReply(t, dialRedis(t, c.nodes[0].Addr), "HSTRLEN h 7", "900")
}

func TestAnImportCountsTheRealMemoryOfEachShape(t *testing.T) {
	var sparse, hashes []byte
	for i := range 40 {
		sparse = resp.AppendCommand(sparse, "SETRANGE", strconv.Itoa(i), "3000000", "x")
	}
	c := smallNodeWithAOF(t, 1024, sparse)
	c.startAll()
	wantReply(t, dialRedis(t, c.nodes[0].Addr), "STRLEN 39", "3000001")

	for i := range 400_000 {
		hashes = resp.AppendCommand(hashes, "HSETEX", strconv.Itoa(i), "EX", "99999", "FIELDS", "1", "f", "v")
	}
	c = smallNodeWithAOF(t, 1024, hashes)
	n := c.nodes[0]
	c.start(n)
	check(t, n.AwaitExit(patience(t)))
	if n.ExitCode() != exitError || !strings.Contains(n.logText(), "give the node more") {
		t.Errorf("with too many hashes the node has ended: %v", n.ProcessState())
	}
}
