package e2e

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"testing"

	"redoubt/lab/prove"
	"redoubt/resp/redistest"
)

// The primary is cut off until Sentinel has replaced it. That takes at least three seconds, in which the
// old primary confirms writes that cannot reach a replica. So their loss is certain.
func TestProveFindsTheLossesOfRedisAndNoneOfRedoubt(t *testing.T) {
	t.Parallel()
	nightly(t)
	if out, err := exec.Command("unshare", "--map-root-user", "--net", "--mount", "--pid", "--fork", "--mount-proc",
		"sh", "-c", "ip link add switch type bridge && redis-cli --version").CombinedOutput(); err != nil {
		t.Skipf("no namespaces, ip or redis-cli: %v: %s", err, out)
	}
	for setup, wantCode := range map[string]int{"redoubt": exitOK, string(redistest.Redis72): 5} {
		t.Run(setup, func(t *testing.T) {
			if _, err := os.Stat(redistest.Redis72.Program()); err != nil && setup != "redoubt" {
				t.Skip(err)
			}
			var log bytes.Buffer
			cmd := exec.Command("../../lab/prove.sh", setup, "cut")
			cmd.Env, cmd.Stderr = append(os.Environ(), "REDOUBT="+program, "PROVEFLAGS=--json --calm 2s"), &log
			out, err := cmd.Output()
			var r prove.Report
			if json.Unmarshal(out, &r) != nil || cmd.ProcessState.ExitCode() != wantCode || r.NotCleanedUp != "" ||
				r.LostWrites.Of == 0 || (r.LostWrites.Count > 0) != (setup != "redoubt") {
				t.Errorf("want exit code %d, got %v:\n%s\n%s", wantCode, err, &log, out)
			}
		})
	}
}

func TestProveWithoutServersKillsItsOwnNodes(t *testing.T) {
	t.Parallel()
	out, err := exec.Command(program, "prove", "--json", "--calm", "300ms").Output()
	var r prove.Report
	if err != nil || json.Unmarshal(out, &r) != nil || r.FaultsDone != 3 || !r.FaultNoticed || r.LostWrites.Of == 0 {
		t.Errorf("%v:\n%s", err, out)
	}
}
