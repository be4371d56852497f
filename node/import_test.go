package node

import (
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"redoubt/internal/await"
	"redoubt/resp"
)

// oldVolume returns a directory with a read-only AOF, and with files of others.
func oldVolume(t *testing.T, commands ...string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	var file []byte
	for _, command := range commands {
		file = resp.AppendCommand(file, strings.Fields(command)...)
	}
	for name, content := range map[string][]byte{"appendonly.aof": file, "nodes.conf": nil, "temp-1.rdb": nil} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o400); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func withAOF(dir string, flags ...string) Config {
	return onFreePorts(dir, append(flags, "--appendonly", "yes")...)
}

func TestOldDataIsImportedOnce(t *testing.T) {
	t.Parallel()
	dir := oldVolume(t, "INCR a")
	for _, step := range []struct{ command, want string }{
		{"INCR a", "2"}, {"INCR a", "3"}, {"FLUSHALL", "OK"}, {"DBSIZE", "0"},
	} {
		n := mustStart(t, withAOF(dir))
		if got := call(t, n, strings.Fields(step.command)...).String(); got != step.want {
			t.Errorf("%s after a start: got %s, want %s", step.command, got, step.want)
		}
		n.Kill()
	}
	file, err := os.ReadFile(filepath.Join(dir, "appendonly.aof"))
	if want := resp.AppendCommand(nil, "INCR", "a"); string(file) != string(want) {
		t.Errorf("the file has %q, %v", file, err)
	}
}

func TestImportKeepsThePasswordsOfTheNewNode(t *testing.T) {
	t.Parallel()
	users := filepath.Join(t.TempDir(), "users.acl")
	if err := os.WriteFile(users, []byte("user default on >secret ~* +get\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for flag, value := range map[string]string{"--requirepass": "secret", "--aclfile": users} {
		client := dial(t, mustStart(t, withAOF(oldVolume(t, "SET a 1"), flag, value)))
		_, refusal := client.Call("GET", "a")
		_, _ = client.Call("AUTH", "secret")
		if got, err := client.Call("GET", "a"); got.Str != "1" || resp.ErrorCode(refusal) != "NOAUTH" {
			t.Errorf("%s: without the password %v; with it %v, %v", flag, refusal, got, err)
		}
	}
}

func TestImportedCacheHasItsLimitAndPolicy(t *testing.T) {
	t.Parallel()
	value := strings.Repeat("x", 600<<10)
	dir := oldVolume(t, "SET a "+value, "SET b "+value, "SET c "+value)
	n := mustStart(t, withAOF(dir, "--maxmemory", "1mb", "--maxmemory-policy", "allkeys-lru"))
	if keys := call(t, n, "DBSIZE").Int; keys != 1 {
		t.Errorf("%d keys are left", keys)
	}
	if policy := call(t, n, "CONFIG", "GET", "maxmemory-policy").Array[1].Str; policy != "allkeys-lru" {
		t.Errorf("the policy is %s", policy)
	}
}

func TestRefusedImportLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	dir := oldVolume(t, "SELECT 3", "SETRANGE a 0 "+strings.Repeat("x", 2<<20))
	for flags, want := range map[string]string{
		"":                               "start with --appendonly yes",
		"--appendonly yes --databases 2": "needs the setting databases 4 or more",
		"--appendonly yes --maxmemory 1mb --maxmemory-policy volatile-lru":     "eviction cannot make it fit",
		"--appendonly yes --maxmemory 1mb":                                     "but maxmemory is 1.0 MB",
		"--appendonly yes --id n2 --join 127.0.0.1:1 --announce 127.0.0.1:2@3": "load them with redoubt import",
		"--appendonly yes --id n1 --cluster n1=127.0.0.1:1@2,n2=127.0.0.1:3@4": "load them with redoubt import",
	} {
		c := onFreePorts(dir, append(strings.Fields(flags), "--addr", "127.0.0.1:1", "--http-addr", "")...)
		c.Listen = func(network, _ string) (net.Listener, error) { return net.Listen(network, "127.0.0.1:0") }
		if _, err := Start(t.Context(), c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", flags, err, want)
		}
		if files, _ := os.ReadDir(dir); len(files) != 3 {
			t.Fatalf("%q has left %v", flags, files)
		}
	}
	if got := call(t, mustStart(t, withAOF(dir)), "INFO", "keyspace").Str; !strings.Contains(got, "db3:keys=1") {
		t.Errorf("after the refusals: %s", got)
	}
}

// lineHook calls a function for each line of a log.
type lineHook func(line string)

func (h lineHook) Write(line []byte) (int, error) {
	h(string(line))
	return len(line), nil
}

func TestClientsWaitForTheImport(t *testing.T) {
	t.Parallel()
	c := withAOF(oldVolume(t, "SET a 1"))
	var addr string
	c.Listen = func(network, at string) (net.Listener, error) {
		l, err := net.Listen(network, at)
		if err == nil && addr == "" {
			addr = l.Addr().String()
		}
		return l, err
	}
	var replies []string
	c.Log = slog.New(slog.NewTextHandler(lineHook(func(line string) {
		if !strings.Contains(line, "the data of Redis") { // the beginning and the end
			return
		}
		if client, err := resp.Dial(addr, await.Patience); err == nil {
			_, err := client.Call("SET", "a", "2")
			replies = append(replies, resp.ErrorCode(err))
			client.Close()
		}
	}), nil))
	if got := call(t, mustStart(t, c), "GET", "a").Str; got != "1" || strings.Join(replies, " ") != "LOADING LOADING" {
		t.Errorf("writes got %q, and the key has %q", replies, got)
	}
}

// The files have the names that the next attempt needs, and they take its room.
func TestImportRemovesTheValueFilesOfAnInterruptedOne(t *testing.T) {
	t.Parallel()
	dir := oldVolume(t, "SETRANGE a 0 "+strings.Repeat("x", 2<<20))
	if err := os.Mkdir(filepath.Join(dir, "values"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"NEW-IDENTITY.tmp", "values/0000000000000001", "values/of-a-user"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("old"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := Start(t.Context(), withAOF(dir, "--maxmemory", "1mb")); err == nil {
		t.Fatal("the data fit")
	}
	if files, _ := os.ReadDir(filepath.Join(dir, "values")); len(files) != 1 || files[0].Name() != "of-a-user" {
		t.Errorf("these files are left: %v", files)
	}
}

func TestDataJustAboveTheLimitAreImportedAndKeepThatLimit(t *testing.T) {
	t.Parallel()
	n := mustStart(t, withAOF(oldVolume(t, "SET a "+strings.Repeat("x", 1100<<10)), "--maxmemory", "1mb"))
	client := dial(t, n)
	for _, step := range []struct{ command, code string }{{"SET b 1", "OOM"}, {"DEL a", ""}, {"SET b 1", ""}} {
		if _, err := client.Call(strings.Fields(step.command)...); resp.ErrorCode(err) != step.code {
			t.Errorf("%s: %v", step.command, err)
		}
	}
}
