package server

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/wal"
)

// TestBackup reads the state and the log of a cluster from different nodes.
func TestBackup(t *testing.T) {
	nodes := startCluster(t, 3, nil)
	clients := make([]*wire, len(nodes))
	for i, in := range nodes {
		clients[i] = dial(t, "tcp", in.addr)
	}
	clients[0].want(t, "SET k 1", "+OK\r\n")
	clients[1].send(t, "REDOUBT BACKUP STATE\r\n")
	var cluster, mark string
	var databases int
	var index, ms, hash uint64
	if _, err := fmt.Sscanf(clients[1].reply(t), "+STATE %s %d %d %d %x", &cluster, &databases, &index, &ms, &hash); err != nil {
		t.Fatal(err)
	}
	line, _ := clients[1].r.ReadString('\n')
	mark = strings.TrimPrefix(strings.TrimSpace(line), "$EOF:")
	file, isWhole := strings.CutSuffix(clients[1].rest(t), mark)
	if !isWhole {
		t.Fatal("the mark is not at the end")
	}
	r, err := wal.ReadSnapshot(strings.NewReader(file), "state")
	if err != nil {
		t.Fatal(err)
	}
	store, err := fsm.Restore(r, fsm.Config{Databases: databases})
	if err != nil || r.Meta().Index != index || r.Meta().Term == 0 || store.Hash() != hash {
		t.Fatalf("got %v, %+v, want index %d with hash %x", err, r.Meta(), index, hash)
	}

	clients[0].want(t, "SET k 2", "+OK\r\n")
	got := clients[2].do(t, fmt.Sprint("REDOUBT BACKUP AFTER ", index))
	if !strings.HasPrefix(got, "*3\r\n$32\r\n"+cluster+"\r\n:") || !bytes.Contains([]byte(got), []byte("\x03SET\x01k\x012")) {
		t.Errorf("the log after entry %d is %q", index, got)
	}
	clients[2].want(t, "REDOUBT BACKUP DONE", "+OK\r\n")
	if nodes[2].Stats().LastBackupMs.Load() == 0 || nodes[0].Stats().LastBackupMs.Load() != 0 {
		t.Error("only the node that got REDOUBT BACKUP DONE must have the time of the backup")
	}
	for line, want := range map[string]string{
		"REDOUBT BACKUP AFTER 9999999": "-ERR This cluster has never had entry 9999999: its log ends at entry ",
		"REDOUBT BACKUP AFTER x":       "-ERR value is not an integer or out of range",
		"REDOUBT BACKUP STATE now":     "-ERR syntax error",
		"REDOUBT BACKUP":               "-ERR wrong number of arguments",
	} {
		if got := clients[2].do(t, line); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q…", line, got, want)
		}
	}
	clients[0].want(t, "ACL SETUSER reader on nopass ~k +redoubt|backup", "+OK\r\n")
	clients[0].want(t, "AUTH reader x", "+OK\r\n")
	clients[0].want(t, "REDOUBT BACKUP AFTER 1", "-NOPERM this user has no permissions to read all keys\r\n")
}
