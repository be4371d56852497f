package e2e

import (
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"redoubt/resp"
)

const marker = "TopSecret"

// commandsWithSecrets has every command that takes a password, also in wrong forms. _ is a space within
// an argument.
var commandsWithSecrets = strings.Split(strings.ReplaceAll(`AUTH default $0
AUTH $0
AUTH ann $ more
HELLO 2 AUTH default $0
HELLO 2 SETNAME x AUTH default $0
HELLO 2 AUTH $
HELLO AUTH ann $
ACL SETUSER ann on >$
ACL SETUSER ann <$ <$
ACL SETUSER ann nosuch >$
ACL SETUSER ann on_>$
ACL SETUSER ann (>$_+get)
ACL SETUSER ann (+get >$
ACL SETUSER ann #$
ACL SETUSER ann !$
REDOUBT USERS INIT user_ann_on_>$
REDOUBT USERS LOAD user_ann_on_>$ user_ann_(>$)
REDOUBT USERS LOAD user ann on >$
REDOUBT USERS user_ann_on_>$
MIGRATE 127.0.0.1 1 k 0 1 AUTH $
MIGRATE 127.0.0.1 1 k 0 1 COPY AUTH2 ann $
MIGRATE 127.0.0.1 1 k 0 1 AUTH2 $
MIGRATE 127.0.0.1 1 k 0 AUTH $
CONFIG SET requirepass $0
CONFIG SET maxmemory 0 requirepass-second $
CONFIG SET maxmemory requirepass $
CONFIG SET masterauth $
CONFIG SET cluster-secret $
CONFIG SET http-token $
CONFIG SET requirepas $
REDOUBT SET requirepass $
REDOUBT SET maxmemory requirepass $
SENTINEL SET redoubt auth-pass $`, "$", marker), "\n")

// wrapped returns a command in all wrappers, as lists of commands.
func wrapped(line string, id func() string) (all [][][]string) {
	var args []string
	for word := range strings.FieldsSeq(line) {
		args = append(args, strings.ReplaceAll(word, "_", " "))
	}
	once := func(args []string) []string { return append([]string{"REDOUBT", "ONCE", id()}, args...) }
	// The text and the arguments of a script are data. So this script puts the password together itself.
	script := []string{"EVAL", "for i, a in ipairs(ARGV) do ARGV[i] = a:gsub('@', 'Secret') end return redis.pcall(unpack(ARGV))", "0"}
	for _, arg := range args {
		script = append(script, strings.ReplaceAll(arg, "Secret", "@"))
	}
	multi, write, exec := []string{"MULTI"}, []string{"SET", "k", "v"}, []string{"EXEC"}
	dryRun, getKeys := append([]string{"ACL", "DRYRUN", "default"}, args...), append([]string{"COMMAND", "GETKEYS"}, args...)
	for _, c := range [][]string{args, once(args), once(once(args)), script, once(script), dryRun, once(dryRun), getKeys} {
		all = append(all, [][]string{c}, [][]string{multi, write, c, exec}, [][]string{multi, once(nil), c, exec})
	}
	return all
}

// TestSecretsAreNowhere sends a password through every command that takes one, in every wrapper, with
// and without the right. Then it searches everything that a node shows or stores.
func TestSecretsAreNowhere(t *testing.T) {
	t.Parallel()
	const password = marker + "0"
	c := newCluster(t, 1, "--requirepass", password, "--cluster-secret="+marker+"-of-the-cluster", "--http-token", marker+"-of-the-actions", "--masterauth", marker,
		"--pprof", "--fsync", "no", "--changes-retention", "1h", "--slowlog-log-slower-than", "0", "--slowlog-max-len", "100000", "--log-level", "debug")
	n := c.nodes[0]
	c.start(n)
	search := func(where, text string) {
		t.Helper()
		if at := strings.Index(text, marker); at >= 0 {
			t.Errorf("%s has a password: %q", where, text[max(at-100, 0):min(at+30, len(text))])
		}
	}
	admin, monitor := c.awaitLogin(n, "default", password), c.awaitLogin(n, "default", password)
	must(t, admin, "ACL", "SETUSER", "weak", "on", ">x", "~*", "+multi", "+exec", "+set", "+eval", "+redoubt|once")
	must(t, monitor, "MONITOR")
	requests := 0
	id := func() string { requests++; return fmt.Sprint(time.Now().UnixMilli(), "-", requests) }
	for _, line := range commandsWithSecrets {
		for _, user := range [][]string{{"AUTH", "default", password}, {"AUTH", "weak", "x"}} {
			for _, commands := range wrapped(line, id) {
				for _, args := range slices.Insert(commands, 0, user) {
					v, err := admin.Do(args...)
					if err != nil {
						t.Fatalf("%q: %v", args, err)
					}
					search(fmt.Sprintf("the reply to %q", args), v.String())
				}
			}
		}
	}
	must(t, admin, "AUTH", "default", password)
	if _, err := resp.Login(n.Addr, []resp.Credential{{User: "ann", Password: marker + "?"}}, time.Minute); err == nil {
		t.Error("a wrong password is accepted")
	}
	for _, line := range []string{"SLOWLOG GET -1", "ACL LOG 1000", "ACL LIST", "CLIENT LIST", "INFO everything", "REDOUBT STATUS", "REDOUBT CHANGES AFTER 0 COUNT 10000", "ECHO end"} {
		search(line, must(t, admin, strings.Fields(line)...).String())
	}
	for line := ""; !strings.HasSuffix(line, `"ECHO" "end"`); search("MONITOR", line) {
		v, err := monitor.Receive()
		line = v.Str
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, path := range []string{"/status", "/metrics", "/v1/cluster", "/readyz?verbose", "/debug/pprof/cmdline"} {
		res, err := http.Get("http://" + n.HTTPAddr + path)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(res.Body)
		res.Body.Close()
		search(path, string(body))
	}
	if commandLine, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", n.Pid())); err == nil {
		search("the list of processes", string(commandLine))
	}
	backup := filepath.Join(t.TempDir(), "backup")
	searchFiles(t, search, n.DataDir) // before a snapshot cuts the log
	search("the output of backup", say(t, exitOK, "backup", "--to", backup, "--addr", n.Addr, "--password", password))
	must(t, admin, "SAVE")
	searchFiles(t, search, n.DataDir, n.LogFile, backup)
}

func searchFiles(t *testing.T, search func(where, text string), roots ...string) {
	for _, root := range roots {
		err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() {
				content, _ := os.ReadFile(path) // the node may have renamed it
				search(path, string(content))
			}
			return err
		})
		if err != nil {
			t.Error(err)
		}
	}
}
