package main

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"testing"

	"redoubt/lab/prove"
	"redoubt/resp/redistest"
)

func TestProveKeepsCommasInCommands(t *testing.T) {
	c, args, _ := findCommand([]string{"prove", "a:1", "--fault", "cut 6379,16379", "--fault", "kill"})
	err := c.parse(args)
	if got := c.flags.(*proveCommand).Fault; err != nil || len(got) != 2 || got[0] != "cut 6379,16379" {
		t.Errorf("commands %q, %v", got, err)
	}
}

func TestProveUsage(t *testing.T) {
	for _, args := range []string{"", "http://a", "a:1 --duration 1h", "a:1 --rounds 0", "a:1 --wait=-1", "a:1 --patience 0s", "a:1 --user u"} {
		var stdout, stderr bytes.Buffer
		if code := runCommand(t.Context(), "prove", strings.Fields(args), &stdout, &stderr); code != exitUsage || stderr.Len() == 0 {
			t.Errorf("prove %s: code %d, %q", args, code, &stderr)
		}
	}
}

// The primary is cut off until Sentinel has replaced it. That takes at least three seconds, in which the
// old primary confirms writes that cannot reach a replica. So their loss is certain.
func TestProveFindsTheLossesOfRedisAndNoneOfRedoubt(t *testing.T) {
	slow(t)
	if out, err := exec.Command("unshare", "--map-root-user", "--net", "--mount", "--pid", "--fork", "--mount-proc",
		"sh", "-c", "ip link add switch type bridge && redis-cli --version").CombinedOutput(); err != nil {
		t.Skipf("no namespaces, ip or redis-cli: %v: %s", err, out)
	}
	binary, err := built()
	if err != nil {
		t.Fatal(err)
	}
	for setup, wantCode := range map[string]int{"redoubt": exitOK, string(redistest.Redis72): 5} {
		t.Run(setup, func(t *testing.T) {
			if _, err := os.Stat(redistest.Redis72.Program()); err != nil && setup != "redoubt" {
				t.Skip(err)
			}
			var log bytes.Buffer
			cmd := exec.Command("../../lab/prove.sh", setup, "cut")
			cmd.Env, cmd.Stderr = append(os.Environ(), "REDOUBT="+binary, "PROVEFLAGS=--json --calm 2s"), &log
			out, err := cmd.Output()
			var r prove.Report
			if json.Unmarshal(out, &r) != nil || cmd.ProcessState.ExitCode() != wantCode || r.NotCleanedUp != "" ||
				r.LostWrites.Of == 0 || (r.LostWrites.Count > 0) != (setup != "redoubt") {
				t.Errorf("want exit code %d, got %v:\n%s\n%s", wantCode, err, &log, out)
			}
		})
	}
}
