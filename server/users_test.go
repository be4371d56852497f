package server

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/resp"
	"redoubt/server/config"
)

// After the reply to ACL SETUSER, the change is valid on all nodes.
func TestUsersOnAllNodes(t *testing.T) {
	nodes := startCluster(t, 3, nil)
	admin := dial(t, "tcp", nodes[0].addr)
	for i, in := range nodes {
		admin.want(t, "ACL SETUSER ann on >secret ~a* +@all -config", "+OK\r\n")
		w := dial(t, "tcp", in.addr)
		w.want(t, "AUTH ann secret", "+OK\r\n")
		w.want(t, "SET a 1", "+OK\r\n")
		admin.want(t, "ACL SETUSER ann -set <secret >other", "+OK\r\n")
		w.want(t, "SET a 1", "-NOPERM User ann has no permissions to run the 'set' command\r\n")
		w.want(t, "AUTH ann secret", "-WRONGPASS invalid username-password pair or user is disabled.\r\n")
		w.want(t, "AUTH ann other", "+OK\r\n")
		admin.want(t, "ACL DELUSER ann", ":1\r\n")
		if rest := w.closed(t); rest != "" {
			t.Errorf("node %d: the client of a deleted user got %q", i, rest)
		}
	}
}

// A blocked command ends when its user is deleted.
func TestDeletedUserWithABlockedCommand(t *testing.T) {
	in := start(t, nil)
	admin, w := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	admin.want(t, "ACL SETUSER ann on nopass ~* +@all", "+OK\r\n")
	w.want(t, "AUTH ann x", "+OK\r\n")
	w.send(t, "BLPOP l 0\r\n")
	awaitField(t, admin, "INFO clients", "blocked_clients:1")
	admin.want(t, "ACL DELUSER ann", ":1\r\n")
	if rest := w.closed(t); rest != "" {
		t.Errorf("the client of a deleted user got %q", rest)
	}
	admin.want(t, "RPUSH l 1", ":1\r\n")
	admin.want(t, "LLEN l", ":1\r\n")
}

// Passwords are not visible in MONITOR, in the slow log, or in the replies about users and clients.
func TestPasswordsAreNotShown(t *testing.T) {
	in := start(t, func(v *config.Settings) { v.SlowerThanMicros = 0 })
	w, m := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	m.want(t, "MONITOR", "+OK\r\n")
	w.do(t, "ACL SETUSER ann on >topsecret", "AUTH ann topsecret", "AUTH default x", "ACL SETUSER ann <topsecrets",
		"MULTI", "ACL SETUSER bob >topsecret", "EXEC", "AUTH ann topsecrets", "ACL DRYRUN ann AUTH topsecret")
	seen := w.do(t, "ACL LIST", "ACL GETUSER ann", "SLOWLOG GET -1", "ACL LOG", "CLIENT LIST", "PING")
	m.send(t, "RESET\r\n")
	for line := ""; line != "+RESET\r\n"; seen += line {
		line = m.reply(t)
	}
	if strings.Contains(seen, "topsecret") {
		t.Errorf("a password is shown: %s", seen)
	}
	page := in.Server.users.Load().File()
	if !strings.Contains(page, "#") || strings.Contains(page, "topsecret") {
		t.Errorf("the users have no hashes: %s", page)
	}
}

func TestACLLog(t *testing.T) {
	in := start(t, nil)
	admin, w := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	admin.want(t, "ACL SETUSER ann on >x ~a* &news +get +set +multi +exec +publish", "+OK\r\n")
	for _, line := range []string{"AUTH ann wrong", "AUTH ann x", "GET b", "GET b", "DEL a", "PING", "PUBLISH other x", "MULTI", "GET a", "GET c", "EXEC"} {
		w.do(t, line)
	}
	shown := regexp.MustCompile(`count\r\n:(\d+)\r\n\$\d+\r\nreason\r\n\$\d+\r\n(\w+)\r\n\$\d+\r\ncontext\r\n\$\d+\r\n(\w+)\r\n\$\d+\r\nobject\r\n\$\d+\r\n(\w+)\r\n\$\d+\r\nusername\r\n\$\d+\r\n(\w+)`)
	list := func() string {
		var all []string
		for _, found := range shown.FindAllStringSubmatch(admin.do(t, "ACL LOG 100"), -1) {
			all = append(all, strings.Join(found[1:], " "))
		}
		return strings.Join(all, ", ")
	}
	want := "1 key multi c ann, 1 channel toplevel other ann, 1 command toplevel ping ann, 1 command toplevel del ann, 2 key toplevel b ann, 1 auth toplevel AUTH ann"
	if got := list(); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	admin.want(t, "CONFIG SET acllog-max-len 2", "+OK\r\n")
	w.do(t, "GET d")
	if got := list(); got != "1 key toplevel d ann, 1 key multi c ann" {
		t.Errorf("shortened: %s", got)
	}
}

func TestACLLogShowsTheDeniedCommandOfTheClient(t *testing.T) {
	in := start(t, nil)
	admin, w := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	admin.want(t, "ACL SETUSER ann on >secret +get", "+OK\r\n")
	w.want(t, "AUTH ann secret", "+OK\r\n")
	w.do(t, "GET a")
	awaitField(t, admin, "ACL LOG", " cmd=get user=ann ")
}

func TestACLLogLeavesOutMaintNotifications(t *testing.T) {
	in := start(t, nil)
	admin, w := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	awaitField(t, admin, "INFO raft", "raft_command_level:3")
	admin.want(t, "ACL SETUSER ann on >secret +get", "+OK\r\n")
	w.want(t, "AUTH ann secret", "+OK\r\n")
	w.wantError(t, "CLIENT MAINT_NOTIFICATIONS ON", "NOPERM")
	admin.want(t, "ACL LOG", "*0\r\n")
	w.wantError(t, "CLIENT SETINFO LIB-NAME lib", "NOPERM")
	awaitField(t, admin, "ACL LOG", "client|setinfo")
}

// REDOUBT CHANGES needs the right to all keys, because the feed has the values of all keys.
func TestChangesNeedTheRightToAllKeys(t *testing.T) {
	in, feed := startWithChanges(t)
	addChanges(feed, 1000, "a")
	w := dial(t, "tcp", in.addr)
	w.do(t, "ACL SETUSER ann on nopass ~a* +@all", "AUTH ann x")
	w.want(t, "REDOUBT CHANGES AFTER 0", "-NOPERM this user has no permissions to read all keys\r\n")
	w.do(t, "ACL SETUSER ann %R~*")
	if got := w.do(t, "REDOUBT CHANGES AFTER 0"); !strings.Contains(got, "1000") {
		t.Errorf("got %q", got)
	}
}

// A new cluster first loads the users of aclfile. Until then clients get an error. Later changes of the
// file apply only after ACL LOAD.
func TestFirstUsers(t *testing.T) {
	file := filepath.Join(t.TempDir(), "users.acl")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("user default off\nuser ann on >secret ~* &* +@all\n")
	in := start(t, func(v *config.Settings) { v.ACLFile = file })
	w := dial(t, "tcp", in.addr)
	w.want(t, "GET a", "-LOADING Redis is loading the dataset in memory\r\n")
	w.want(t, "CONFIG GET requirepass", "-LOADING Redis is loading the dataset in memory\r\n")
	w.want(t, "MULTI", "+OK\r\n")
	w.want(t, "EXEC", "*0\r\n")
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	in.TakeFirstUsers(ctx)
	dial(t, "tcp", in.addr).want(t, "GET a", "-NOAUTH Authentication required.\r\n")
	w = dial(t, "tcp", in.addr)
	w.want(t, "AUTH ann secret", "+OK\r\n")
	w.want(t, "SET a 1", "+OK\r\n")

	w.want(t, "ACL SETUSER bob on", "+OK\r\n")
	w.want(t, "ACL SAVE", "+OK\r\n")
	if text, err := os.ReadFile(file); err != nil || !strings.Contains(string(text), "\nuser bob on resetchannels -@all\n") {
		t.Errorf("saved: %v\n%s", err, text)
	}
	w.want(t, `ACL SETUSER bob "(~f(x) +get)"`, "+OK\r\n") // in a file, the pattern would end the selector
	w.want(t, "ACL SAVE", "-"+resp.ErrACLSave+"\r\n")
	if err := config.CheckUsers(file); err != nil {
		t.Errorf("the node could not start with the saved file: %v", err)
	}
	write("user ann on >secret ~* &* +@all\nuser eve\n")
	w.want(t, "ACL LOAD", "+OK\r\n")
	w.want(t, "ACL USERS", "*3\r\n$3\r\nann\r\n$7\r\ndefault\r\n$3\r\neve\r\n")
	write("user ann +nosuch\n")
	if got := w.do(t, "ACL LOAD"); !strings.HasPrefix(got, "-ERR line 1: Error in ACL SETUSER modifier '+nosuch'") {
		t.Errorf("ACL LOAD of an invalid file replied %s", got)
	}
	if err := config.CheckUsers(file); err == nil {
		t.Error("CheckUsers accepts an invalid file")
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	if got := w.do(t, "ACL LOAD"); !strings.HasPrefix(got, "-ERR Error loading ACLs, open") {
		t.Errorf("ACL LOAD of a missing file replied %s", got)
	}
}

// requirepass is one more password of the default user, valid on this node only.
func TestRequirePass(t *testing.T) {
	in := start(t, func(v *config.Settings) { v.RequirePass = "own" })
	w := dial(t, "tcp", in.addr)
	w.want(t, "AUTH any", "-WRONGPASS invalid username-password pair or user is disabled.\r\n")
	w.want(t, "AUTH own", "+OK\r\n")
	w.want(t, "ACL SETUSER default >common", "+OK\r\n")
	for password, want := range map[string]string{"own": "+OK", "common": "+OK", "any": "-WRONGPASS invalid username-password pair or user is disabled."} {
		dial(t, "tcp", in.addr).want(t, "AUTH "+password, want+"\r\n")
	}
	w.want(t, "ACL SETUSER default off", "+OK\r\n")
	w.want(t, "AUTH own", "-WRONGPASS invalid username-password pair or user is disabled.\r\n")
	w.want(t, "ACL WHOAMI", "$7\r\ndefault\r\n") // existing connections stay open
}

// Without a leader, a node still checks passwords and answers INFO.
func TestUsersWithoutLeader(t *testing.T) {
	nodes := startCluster(t, 2, nil)
	dial(t, "tcp", nodes[0].addr).want(t, "ACL SETUSER ann on >x +info", "+OK\r\n")
	w := dial(t, "tcp", nodes[1].addr)
	w.want(t, "AUTH ann x", "+OK\r\n")
	nodes[0].nodeClosed = true
	if err := nodes[0].replica.Close(); err != nil {
		t.Fatal(err)
	}
	// Until then, AUTH waits for a confirmation as long as any command, which is very long in these tests.
	await.Until(t, "the node knows that it has no majority", func() bool { return !nodes[1].IsCurrent() })
	w = dial(t, "tcp", nodes[1].addr)
	w.want(t, "AUTH ann x", "+OK\r\n")
	w.want(t, "AUTH ann y", "-WRONGPASS invalid username-password pair or user is disabled.\r\n")
	if got := w.do(t, "INFO server"); !strings.Contains(got, "redis_version") {
		t.Errorf("INFO: %s", got)
	}
}

// A client subscribes while its user loses the right to the channel. The subscription must end.
func TestSubscribeWhileTheRightIsRemoved(t *testing.T) {
	in := start(t, nil)
	admin := dial(t, "tcp", in.addr)
	for range 20 {
		admin.want(t, "ACL SETUSER ann on nopass resetchannels &a +@all", "+OK\r\n")
		w := dial(t, "tcp", in.addr)
		w.want(t, "AUTH ann x", "+OK\r\n")
		w.send(t, "SUBSCRIBE a\r\n")
		admin.want(t, "ACL SETUSER ann resetchannels", "+OK\r\n")
		if reply, err := w.readReply(nil); err == nil && !strings.HasPrefix(string(reply), "-NOPERM") {
			w.rest(t) // the client had subscribed, so the server closes the connection
		}
		admin.want(t, "PUBLISH a x", ":0\r\n")
	}
	if in.users.Load().Named("ann").ID == fsm.NewUsers().Default().ID {
		t.Error("ann is the default user")
	}
}

// A SELECT whose right is removed before EXEC does not move the commands after it.
func TestQueuedSelectWithoutTheRight(t *testing.T) {
	in := start(t, nil)
	admin, w := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	admin.want(t, "ACL SETUSER ann on nopass ~* +@all", "+OK\r\n")
	w.do(t, "AUTH ann x", "MULTI", "SELECT 1", "SET a 1")
	admin.want(t, "ACL SETUSER ann -select", "+OK\r\n")
	w.do(t, "EXEC")
	if got := admin.do(t, "SELECT 1", "DBSIZE"); got != "+OK\r\n:0\r\n" {
		t.Errorf("database 1: %q", got)
	}
}

// The log gets ACL DRYRUN without passwords. Its reply must stay the same.
func TestDryRunInTheLog(t *testing.T) {
	w := dial(t, "tcp", start(t, nil).addr)
	w.want(t, "ACL SETUSER ann ~a +migrate +config|set +acl|dryrun +redoubt|once", "+OK\r\n")
	for _, asked := range []string{
		"AUTH pw", "AUTH", "NOSUCH pw", "ACL SETUSER bob >pw", "ACL SETUSER", "ACL NOSUCH", "CONFIG SET requirepass pw", "ACL DRYRUN ann AUTH pw",
		"MIGRATE h 1 a 0 1 AUTH pw", `MIGRATE h 1 "" 0 1 AUTH2 bob pw KEYS a b`, "REDOUBT ONCE 1-a ACL SETUSER bob >pw",
	} {
		line := "ACL DRYRUN ann " + asked
		want := "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n" + w.do(t, line)
		if got := w.do(t, "MULTI", "SET a 1", line, "EXEC"); got != want {
			t.Errorf("%s: %q, want %q", asked, got, want)
		}
	}
}
