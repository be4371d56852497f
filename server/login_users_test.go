package server

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/internal/await"
	"redoubt/internal/slow"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/batch"
	"redoubt/resp"
	"redoubt/server/config"
)

// After the reply to ACL SETUSER, the change is valid on all nodes.
func TestUsersOnAllNodes(t *testing.T) {
	t.Parallel()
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
	t.Parallel()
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
	t.Parallel()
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
	page := in.Server.users.Load().File(nil)
	if !strings.Contains(page, "#") || strings.Contains(page, "topsecret") {
		t.Errorf("the users have no hashes: %s", page)
	}
}

func TestACLLog(t *testing.T) {
	t.Parallel()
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
	t.Parallel()
	in := start(t, nil)
	admin, w := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	admin.want(t, "ACL SETUSER ann on >secret +get", "+OK\r\n")
	w.want(t, "AUTH ann secret", "+OK\r\n")
	w.do(t, "GET a")
	awaitField(t, admin, "ACL LOG", " cmd=get user=ann ")
}

func TestACLLogLeavesOutMaintNotifications(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	admin, w := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	admin.want(t, "ACL SETUSER ann on >secret +get", "+OK\r\n")
	w.want(t, "AUTH ann secret", "+OK\r\n")
	w.wantError(t, "CLIENT MAINT_NOTIFICATIONS ON", "NOPERM")
	admin.want(t, "ACL LOG", "*0\r\n")
	w.wantError(t, "CLIENT SETINFO LIB-NAME lib", "NOPERM")
	awaitField(t, admin, "ACL LOG", "client|setinfo")
}

// REDOUBT CHANGES needs the right to all keys, because the feed has the values of all keys.
func TestChangesNeedTheRightToAllKeys(t *testing.T) {
	t.Parallel()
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
	t.Parallel()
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
	w.want(t, "INFO", "-LOADING Redis is loading the dataset in memory\r\n") // the file demands a login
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
	if _, err := config.CheckUsers(file); err != nil {
		t.Errorf("the node could not start with the saved file: %v", err)
	}
	write("user ann on >secret ~* &* +@all\nuser eve\n")
	w.want(t, "ACL LOAD", "+OK\r\n")
	w.want(t, "ACL USERS", "*3\r\n$3\r\nann\r\n$7\r\ndefault\r\n$3\r\neve\r\n")
	write("user ann +nosuch\n")
	if got := w.do(t, "ACL LOAD"); !strings.HasPrefix(got, "-ERR line 1: Error in ACL SETUSER modifier '+nosuch'") {
		t.Errorf("ACL LOAD of an invalid file replied %s", got)
	}
	if _, err := config.CheckUsers(file); err == nil {
		t.Error("CheckUsers accepts an invalid file")
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	if got := w.do(t, "ACL LOAD"); !strings.HasPrefix(got, "-ERR Error loading ACLs, open") {
		t.Errorf("ACL LOAD of a missing file replied %s", got)
	}
}

// While a node starts, it shows nothing to a client that the users of the start would refuse.
func TestStatusNeedsTheLoginOfTheStart(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for users, want := range map[string]string{
		"user default on >pw +@all": "-LOADING",
		"user default off":          "-LOADING",
		"user other on >pw":         "$",
	} {
		file := filepath.Join(t.TempDir(), "users.acl")
		if err := os.WriteFile(file, []byte(users), 0o600); err != nil {
			t.Fatal(err)
		}
		in := start(t, func(v *config.Settings) { v.ACLFile = file })
		for _, known := range []string{"no users", "open users of an earlier start"} {
			if got := dial(t, "tcp", in.addr).do(t, "INFO"); !strings.HasPrefix(got, want) {
				t.Errorf("%s, the node knows %s: INFO replies %.40q", users, known, got)
			}
			in.HoldClients(true)
			if err := in.ReplaceUsers(nil); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// requirepass is a password of the default user on this node only.
func TestRequirePass(t *testing.T) {
	t.Parallel()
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
	t.Parallel()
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
	t.Parallel()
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
	t.Parallel()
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
	t.Parallel()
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

// revocations take all rights from the user ann.
var revocations = []string{"ACL DELUSER ann", "ACL SETUSER ann resetkeys resetchannels -@all"}

// loginAnn creates the user ann with all rights, and returns a connection of her.
func loginAnn(t *testing.T, admin *wire, addr string) *wire {
	admin.want(t, "ACL SETUSER ann reset on nopass ~* &* +@all", "+OK\r\n")
	w := dial(t, "tcp", addr)
	w.do(t, "HELLO 3 AUTH ann x")
	return w
}

// A client can delay the end of its connection, here with a MIGRATE to a target that does not answer.
// Meanwhile it must get nothing that has happened after the loss of its right.
func TestBusyListenerLosesItsRight(t *testing.T) {
	t.Parallel()
	in, to := start(t, nil), start(t, nil)
	admin := dial(t, "tcp", in.addr)
	for _, revoke := range revocations {
		for _, command := range []string{"SUBSCRIBE a", "PSUBSCRIBE *", "MONITOR"} {
			w := loginAnn(t, admin, in.addr)
			admin.want(t, "SET k v", "+OK\r\n")
			w.do(t, command)
			l, listener := link{bytes: 1}, listen(t)
			l.between = func(step int) {
				if step == 0 {
					admin.do(t, revoke, "PUBLISH a secret", "PING")
				}
			}
			w.send(t, "MIGRATE "+strings.Replace(listener.Addr().String(), ":", " ", 1)+" k 0 60000\r\n")
			l.serve(t, listener, to.addr)
			if got := w.rest(t); strings.Contains(got, "secret") {
				t.Errorf("%s, %s: the client got %q", command, revoke, got)
			}
		}
	}
}

// Subscriptions stay after AUTH only if the new user may have them.
func TestListenerChangesItsUser(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	admin := dial(t, "tcp", in.addr)
	admin.want(t, "ACL SETUSER bob on nopass &a +ping", "+OK\r\n")
	for command, stays := range map[string]bool{"SUBSCRIBE a": true, "SUBSCRIBE b": false, "PSUBSCRIBE *": false, "MONITOR": false} {
		w := loginAnn(t, admin, in.addr)
		w.do(t, command)
		w.want(t, "AUTH bob x", "+OK\r\n")
		w.send(t, "PING\r\n")
		if _, err := w.readReply(nil); (err == nil) != stays {
			t.Errorf("%s: %v", command, err)
		}
	}
}

// The target decides how long MIGRATE takes. The user loses the right at each step of it.
func TestMigrateLosesItsRight(t *testing.T) {
	t.Parallel()
	in, to := start(t, nil), start(t, nil)
	admin, target := dial(t, "tcp", in.addr), dial(t, "tcp", to.addr)
	for _, revoke := range revocations {
		for at := range 4 { // SELECT, RESTORE and their replies
			w := loginAnn(t, admin, in.addr)
			admin.want(t, "SET k old", "+OK\r\n")
			target.do(t, "DEL k")
			l := link{bytes: 1 << 20, between: func(step int) {
				if step == at {
					admin.do(t, revoke)
				}
			}}
			reply, _ := migrateThrough(t, l, w, to.addr, "k 0 60000")
			wasSent := target.do(t, "EXISTS k") == ":1\r\n"
			if kept := admin.do(t, "EXISTS k"); reply[0] != '-' || kept != ":1\r\n" || wasSent != (at >= 2) {
				t.Errorf("%s at step %d: reply %q, kept %q, sent %v", revoke, at, reply, kept, wasSent)
			}
		}
	}
}

// A client delays the state of SYNC, because it does not read an earlier reply.
func TestStateAfterTheRightIsLost(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	admin := dial(t, "tcp", in.addr)
	admin.do(t, "SETRANGE long 16000000 x")
	for _, revoke := range revocations {
		for _, command := range []string{"SYNC", "REDOUBT BACKUP STATE"} {
			w := loginAnn(t, admin, in.addr)
			admin.do(t, "DEL k")
			w.send(t, "REPLCONF capa eof\r\nGET long\r\n"+command+"\r\n")
			awaitSyncs := func(done func(syncs, clients int) bool) {
				await.Until(t, command, func() bool { return done(int(in.syncs.Load()), len(in.connections())) })
			}
			awaitSyncs(func(syncs, clients int) bool { return syncs == 1 || clients == 1 })
			admin.do(t, revoke, "SET k secret")
			if strings.Contains(w.rest(t), "secret") {
				t.Errorf("%s, %s: the client got a later value", command, revoke)
			}
			w.Close()
			awaitSyncs(func(syncs, clients int) bool { return syncs == 0 && clients == 1 })
		}
	}
}

// The node checks some commands itself. It must know the changes of the same pipeline.
func TestRightsChangeWithinAPipeline(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	w := loginAnn(t, dial(t, "tcp", in.addr), in.addr)
	for _, tt := range []struct{ pipeline, last string }{
		{"ACL SETUSER ann -config,CONFIG SET timeout 0", "-NOPERM"},
		{"ACL SETUSER ann +config,CONFIG SET timeout 0", "+OK"},
		{"ACL SETUSER ann resetkeys,MIGRATE localhost 1 a 0 1", "-NOPERM"},
		{"ACL SETUSER ann ~a,MULTI,SET a 1,EXEC", "*1"},
	} {
		w.send(t, strings.ReplaceAll(tt.pipeline+",", ",", "\r\n"))
		var got string
		for range strings.SplitSeq(tt.pipeline, ",") {
			got = w.reply(t)
		}
		if !strings.HasPrefix(got, tt.last) {
			t.Errorf("%s: %q", tt.pipeline, got)
		}
	}
}

// Another node has confirmed a new right, and this one does not know it yet.
func TestNewRightOnANodeThatIsBehind(t *testing.T) {
	t.Parallel()
	p := startParted(t, "Strong")
	for _, calls := range [][]string{{"CONFIG GET timeout"}, {"SELECT 1"}, {"SUBSCRIBE a"}, {"MULTI", "SET a 1"}} {
		w := dial(t, "tcp", p.addr)
		p.set("eve", "-@all +multi")
		w.want(t, "AUTH eve e", "+OK\r\n")
		news := func() { p.set("eve", "+@all") }
		p.node.news.Store(&news)
		if got := w.do(t, calls...); strings.Contains(got, "-NOPERM") {
			t.Errorf("%q: %q", calls, got)
		}
		p.node.news.Store(nil)
	}
}

// A node without a leader accepts SELECT with the users that it knows. This must not outlive them.
func TestDatabaseIsCheckedAgain(t *testing.T) {
	t.Parallel()
	for rules, want := range map[string]string{"-select +select|0": "-" + resp.ErrNoAuth + "\r\n", "-select +select|1": "$-1\r\n"} {
		p := startParted(t, "Strong")
		p.node.cut(true)
		w := dial(t, "tcp", p.addr)
		w.want(t, "AUTH eve e", "+OK\r\n")
		w.want(t, "SELECT 1", "+OK\r\n")
		news := func() { p.set("eve", rules) }
		p.node.news.Store(&news)
		p.node.cut(false)
		w.want(t, "GET a", want)
	}
}

// BCAST shows the names of all changed keys. It ends with the right to CLIENT TRACKING, as MONITOR does.
func TestBroadcastLosesItsRight(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	admin := dial(t, "tcp", in.addr)
	admin.want(t, "ACL SETUSER bob on nopass +ping", "+OK\r\n")
	for _, tt := range []struct {
		own, ofAdmin string
		stays        bool
	}{{"PING", "ACL SETUSER ann -get", true}, {"PING", "ACL SETUSER ann -client|tracking", false}, {"AUTH bob x", "PING", false}} {
		w := loginAnn(t, admin, in.addr)
		w.want(t, "CLIENT TRACKING ON BCAST", "+OK\r\n")
		w.do(t, tt.own)
		admin.do(t, tt.ofAdmin, "SET secret 1")
		if got, _ := w.readReply(nil); strings.Contains(string(got), "secret") != tt.stays {
			t.Errorf("%+v: %q", tt, got)
		}
		w.Close()
	}
}

// The same holds for the right to subscribe. As in Redis, a confirmed client keeps its subscription.
func TestSubscriptionIsCheckedAgain(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"subscribe", "psubscribe", "ssubscribe"} {
		for _, isCut := range []bool{false, true} {
			p := startParted(t, "Strong")
			p.node.cut(isCut)
			w := dial(t, "tcp", p.addr)
			w.do(t, "AUTH Strong", name+" a")
			p.set("default", "-get")
			w.do(t, "PING")
			p.set("default", "-"+name)
			if got := p.connections(); (len(got) == 0 || got[0].isRevoked()) != isCut {
				t.Errorf("%s, without a leader %v: wrong state of the connection", name, isCut)
			}
		}
	}
}

// The login becomes final in the same pipeline, before the subscription is active.
func TestSubscriptionBeforeAConfirmation(t *testing.T) {
	t.Parallel()
	p := startParted(t, "Strong")
	p.node.knows.Store(true)
	w := dial(t, "tcp", p.addr)
	w.do(t, "HELLO 3 AUTH default Strong")
	news := func() { p.set("default", "-subscribe") }
	p.node.news.Store(&news)
	w.send(t, "SUBSCRIBE a\r\nCONFIG GET timeout\r\n")
	w.rest(t) // the server closes the connection
}

// A busy client has redirected its invalidations to the connection of another user.
func TestRedirectLosesItsRight(t *testing.T) {
	t.Parallel()
	in, to := start(t, nil), start(t, nil)
	admin := dial(t, "tcp", in.addr)
	for _, revoke := range revocations {
		w, other := loginAnn(t, admin, in.addr), dial(t, "tcp", in.addr)
		admin.want(t, "SET k v", "+OK\r\n")
		other.do(t, "HELLO 3", "CLIENT TRACKING ON BCAST PREFIX end")
		id := strings.Trim(other.do(t, "CLIENT ID"), ":\r\n")
		w.want(t, "CLIENT TRACKING ON BCAST PREFIX secret REDIRECT "+id, "+OK\r\n")
		l, listener := link{bytes: 1}, listen(t)
		l.between = func(int) {
			admin.do(t, revoke, "SET secret 1")
			in.tracking.CatchUp()
			admin.do(t, "SET end 1")
			if got := other.reply(t); strings.Contains(got, "secret") {
				t.Errorf("%s: the other client got %q", revoke, got)
			}
		}
		w.send(t, "MIGRATE "+strings.Replace(listener.Addr().String(), ":", " ", 1)+" k 0 60000\r\n")
		l.serve(t, listener, to.addr)
		w.rest(t)
	}
}

// partedNode is a real node whose contact with the cluster a test controls. Batches still work, so
// that only the server can refuse a command.
type partedNode struct {
	Node
	isCut    atomic.Bool            // no read is confirmed
	knows    atomic.Bool            // the status shows this
	news     atomic.Pointer[func()] // runs in the next confirmation
	confirms atomic.Int64
}

func (n *partedNode) Recent() *replica.Status {
	st := *n.Node.Recent()
	st.CaughtUp = !n.knows.Load()
	if !st.CaughtUp {
		st.Leader, st.Role = "", raft.Follower
	}
	return &st
}

func (n *partedNode) Confirm(reads batch.Consistency) error {
	n.confirms.Add(1)
	if reads == batch.ReadsLocal {
		return nil
	}
	if n.isCut.Load() {
		return resp.ErrorReply(resp.ErrClusterDown)
	}
	if news := n.news.Swap(nil); news != nil {
		(*news)()
	}
	return nil
}

func (n *partedNode) cut(isCut bool) {
	n.isCut.Store(isCut)
	n.knows.Store(isCut)
}

// parted is a server of a partedNode. Its users are default and eve, with all rights.
type parted struct {
	*Server
	*testing.T
	node              *partedNode
	addr, clusterAddr string
	stopped           atomic.Bool
}

func startParted(t *testing.T, requirePass string) *parted {
	p := &parted{T: t, node: &partedNode{Node: start(t, nil).node}}
	v := config.Default()
	v.RequirePass = requirePass
	p.Server = New(Config{
		Node: p.node, Settings: NewSettings(v), Metrics: metrics.New(prometheus.NewRegistry()).Server,
		Log: slog.New(slog.DiscardHandler), Shutdown: func() { p.stopped.Store(true) },
	})
	p.UsersChanged(fsm.NewUsers())
	p.set("eve", "on >e ~* &* +@all")
	dial(t, "tcp", p.node.Recent().Config.Members[0].Addr).want(t, "ACL SETUSER eve on >e ~* &* +@all", "+OK\r\n")
	clients, cluster := listen(t), listen(t)
	p.addr, p.clusterAddr = clients.Addr().String(), cluster.Addr().String()
	go p.Serve(clients)
	go p.ServeCluster(cluster)
	t.Cleanup(func() { _ = p.Shutdown(t.Context()) })
	return p
}

// set changes a user in the server's copy.
func (p *parted) set(name, rules string) {
	users, errText := p.users.Load().Set(name, strings.Fields(rules), acl.Options{})
	if errText != "" {
		p.Error(errText)
		return
	}
	p.UsersChanged(users)
}

// anyCall returns a command with enough arguments.
func anyCall(spec *command.Spec) string {
	if call, ok := map[string]string{
		"redoubt|set": "redoubt set maxmemory 1", "redoubt|backup": "redoubt backup state local", "redoubt|member": "redoubt member remove n1",
	}[spec.Name]; ok {
		return call
	}
	words := strings.Split(spec.Name, "|")
	for len(words) < max(spec.Arity, -spec.Arity) {
		words = append(words, "1")
	}
	return strings.Join(words, " ")
}

const clusterDown = "-" + resp.ErrClusterDown + "\r\n"

// All commands of the table are sent to a node that cannot confirm its users.
func TestWithoutALeaderOnlyTheStatus(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	// Administrators may look at these. Each other command in @admin or @dangerous must be refused.
	const shown = " info role lastsave replconf redoubt|status module|list slowlog|len cluster|count-failure-reports cluster|replicas " +
		"cluster|slaves latency|doctor latency|graph latency|histogram latency|history latency|latest sentinel|ckquorum " +
		"sentinel|get-master-addr-by-name sentinel|master sentinel|masters sentinel|myid sentinel|replicas sentinel|sentinels sentinel|slaves "
	for _, when := range []string{"login before the cut", "login after the cut", "the node does not know"} {
		p := startParted(t, "Strong")
		for _, cmd := range p.commands {
			spec := cmd.spec
			isDangerous := spec.Categories&(command.CategoryAdmin|command.CategoryDangerous) != 0 && !strings.Contains(shown, " "+spec.Name+" ")
			refused := isDangerous || cmd.confirmed || spec.Class != command.Session
			if spec.Container() || !refused || spec.Class != command.Session && when == "login before the cut" { // the state machine checks these
				continue
			}
			p.node.cut(when == "login after the cut")
			p.node.isCut.Store(when != "login before the cut")
			w, call := dial(t, "tcp", p.addr), anyCall(spec)
			w.want(t, "AUTH eve e", "+OK\r\n")
			p.node.isCut.Store(true)
			if got := w.do(t, call); got != clusterDown {
				t.Errorf("%s: %s: %q", when, call, got)
			}
			if spec.Name != "watch" {
				// EXECABORT would say that the transaction is wrong, and that it is useless to try again.
				want := "+OK\r\n+QUEUED\r\n" + clusterDown
				if got := w.do(t, "MULTI", call, "EXEC"); got != want && !strings.HasPrefix(got, "+OK\r\n-"+resp.ErrNotAllowedInMulti+"\r\n-") {
					t.Errorf("%s: %s in a transaction: %q", when, call, got)
				}
				w.want(t, "DISCARD", "-ERR DISCARD without MULTI\r\n")
			}
			w.Close()
		}
		if p.stopped.Load() {
			t.Errorf("%s: the node was stopped", when)
		}
	}
}

func TestClientsReconnectWithoutALeader(t *testing.T) {
	t.Parallel()
	p := startParted(t, "Strong")
	p.node.cut(true)
	w := dial(t, "tcp", p.addr)
	for _, line := range []string{
		"AUTH Strong", "HELLO 3 AUTH eve e SETNAME a", "SELECT 1", "CLIENT SETNAME a", "CLIENT SETINFO lib-name a", "PING", "INFO", "ROLE",
		"COMMAND DOCS get", "REDOUBT STATUS", "REDOUBT MEMBER LIST", "REDOUBT MEMBER STATUS 1", "CLIENT TRACKING ON", "SUBSCRIBE a",
	} {
		if got := w.do(t, line); got[0] == '-' {
			t.Errorf("%s: %q", line, got)
		}
	}
	if n := p.node.confirms.Load(); n > 0 {
		t.Errorf("the client has waited for a leader %d times", n)
	}
	w.want(t, "CLIENT TRACKING ON BCAST", clusterDown)
	p.node.confirms.Store(0)
	p.node.cut(false)
	w.want(t, "SET a 1", "+OK\r\n")
	w.want(t, "SET a 2", "+OK\r\n")
	if n := p.node.confirms.Load(); n != 1 {
		t.Errorf("%d confirmations of one login", n)
	}
}

// The cluster has changed the user. The node learns it while a command waits.
func TestLoginIsCheckedAgain(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ requirePass, login, user, rules string }{
		{"", "PING", "default", ">new"},
		{"", "RESET", "default", "off"},
		{"Strong", "AUTH Strong", "default", "off"},
		{"Strong", "AUTH eve e", "eve", "resetpass >new"},
		{"Strong", "HELLO 2 AUTH eve e", "eve", "off"},
	} {
		t.Run(fmt.Sprint(tt.login, " ", tt.rules), func(t *testing.T) {
			p := startParted(t, tt.requirePass)
			p.node.cut(true)
			calls := []string{"GET a", "SET a 1", "CONFIG SET requirepass evil", "SHUTDOWN", "INFO"}
			var wires []*wire
			for range len(calls) + 1 {
				wires = append(wires, dial(t, "tcp", p.addr))
				wires[len(wires)-1].do(t, tt.login)
			}
			listener := wires[len(calls)]
			listener.do(t, "SUBSCRIBE a")
			news := func() { p.set(tt.user, tt.rules) }
			p.node.news.Store(&news)
			p.node.cut(false)
			for i, call := range calls {
				wires[i].want(t, call, "-"+resp.ErrNoAuth+"\r\n")
				wires[i].closed(t)
			}
			listener.closed(t)
		})
	}
}

// A leader does not know yet that another one has changed the users.
func TestDeposedLeaderLearnsFirst(t *testing.T) {
	t.Parallel()
	p := startParted(t, "Strong")
	w := dial(t, "tcp", p.addr)
	w.want(t, "AUTH eve e", "+OK\r\n")
	for _, tt := range []struct{ user, rules, call, want string }{
		{"eve", "-config", "CONFIG GET requirepass", "-NOPERM"},
		{"default", "off", "AUTH Strong", "-WRONGPASS"},
		{"eve", "resetpass", "AUTH eve e", "-WRONGPASS"},
	} {
		news := func() { p.set(tt.user, tt.rules) }
		p.node.news.Store(&news)
		if got := w.do(t, tt.call); !strings.HasPrefix(got, tt.want) {
			t.Errorf("%+v: %q", tt, got)
		}
	}
}

func TestLocalReadsNeedNoConfirmation(t *testing.T) {
	t.Parallel()
	p := startParted(t, "Strong")
	p.node.cut(true)
	w := dial(t, "tcp", p.clusterAddr)
	w.do(t, "AUTH eve e", "READONLY")
	if got := w.do(t, "DBSIZE"); got != ":0\r\n" {
		t.Errorf("%q", got)
	}
}

// The same with a real partition: the majority ends.
func TestLastNodeAcceptsNothing(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2, nil, func(c *replica.Config) { c.CommandTimeout = 300 * time.Millisecond })
	w := dial(t, "tcp", nodes[0].addr)
	nodes[1].nodeClosed = true
	_ = nodes[1].replica.Close()
	got := w.do(t, "CONFIG SET requirepass evil", "SHUTDOWN", "ECHO a")
	if strings.Count(got, "-CLUSTERDOWN") != 2 || !strings.HasSuffix(got, "a\r\n") || nodes[0].NeedsPassword() {
		t.Errorf("%q", got)
	}
	await.Until(t, "the node knows it", func() bool { return !nodes[0].IsCurrent() })
}

// A login is provisional while the values of the start are not in force. These take the old password away.
func TestOldPasswordEndsWithTheUsersOfTheStart(t *testing.T) {
	t.Parallel()
	s := start(t, func(v *config.Settings) { v.RequirePass = "new" })
	dial(t, "tcp", s.addr).do(t, "AUTH new", "ACL SETUSER default >old")
	s.HoldClients(true)
	w := dial(t, "tcp", s.addr)
	w.want(t, "AUTH old", "+OK\r\n")
	if err := s.ReplaceUsers(nil); err != nil {
		t.Fatal(err)
	}
	s.HoldClients(false)
	w.send(t, "GET k\r\n")
	if reply, _ := bufio.NewReader(w.Conn).ReadString('\n'); reply == "$-1\r\n" {
		t.Error("the client is still logged in")
	}
}

// PUBLISH has counted the subscriber, so the message must not be lost in the queue of the hub.
func TestRevokedSubscriberGetsTheEarlierMessagesOnly(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	admin := dial(t, "tcp", in.addr)
	for _, revoke := range []string{"ACL SETUSER eve resetchannels", "ACL DELUSER eve"} {
		for _, commands := range [][]string{
			{"PUBLISH one early", revoke, "PUBLISH one late"},
			{"PUBLISH one early", "MULTI", revoke, "PUBLISH one late", "EXEC"},
		} {
			for range 20 {
				admin.want(t, "ACL SETUSER eve on nopass allchannels +@all", "+OK\r\n")
				eve := dial(t, "tcp", in.addr)
				eve.do(t, "AUTH eve x", "SUBSCRIBE one")
				admin.do(t, commands...)
				if got := eve.rest(t); !strings.Contains(got, "early") || strings.Contains(got, "late") {
					t.Fatalf("%q: the subscriber got %q", commands, got)
				}
				eve.Close()
			}
		}
	}
}

// The last bytes of a full disk are kept for FLUSHALL.
func TestADeniedFlushIsNotLogged(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	w := dial(t, "tcp", in.addr)
	w.do(t, "ACL SETUSER ann on nopass ~* +@all -flushall", "AUTH ann x")
	before := in.replica.Status().LastIndex
	const tries = 50
	for range tries {
		w.want(t, "FLUSHALL", "-NOPERM User ann has no permissions to run the 'flushall' command\r\n")
	}
	if entries := in.replica.Status().LastIndex - before; entries >= tries {
		t.Errorf("the log has %d more entries", entries)
	}
}

// startWithSubscriber returns two clients of a new node. The second is the user u, who may use all channels.
func startWithSubscriber(t *testing.T) (admin, subscriber *wire) {
	in := start(t, nil)
	admin, subscriber = dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	admin.want(t, "ACL SETUSER u on nopass +@all allchannels", "+OK\r\n")
	subscriber.want(t, "AUTH u x", "+OK\r\n")
	return admin, subscriber
}

// The applier checks the subscriptions after each change of rights. One change fits into its time, but not ten.
func TestSubscribersWhoseChecksTakeTooLongAreDisconnected(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	admin, subscriber := startWithSubscriber(t)
	var channels, rules []string
	for i := range 4 {
		channels = append(channels, fmt.Sprint(strings.Repeat("a", 1000), i))
	}
	subscriber.exchange(t, []byte(encoded("SUBSCRIBE", channels...)), len(channels))
	for i := range 1000 {
		rules = append(rules, fmt.Sprint("&*", strings.Repeat("a", 50), "b", i, "*"))
	}
	var changes strings.Builder
	for i := range 10 {
		changes.WriteString(encoded("ACL SETUSER u resetchannels", append(rules[i:], "&a*")...))
	}
	admin.exchange(t, []byte(changes.String()), 10)
	subscriber.closed(t)
}

// A pattern is compared in another way than a channel, and that takes time too.
func TestSubscribersWhosePatternsTakeTooLongAreDisconnected(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	admin, subscriber := startWithSubscriber(t)
	var patterns, rules []string
	for i := range 1000 {
		patterns = append(patterns, fmt.Sprintf("%040d*", i))
		rules = append(rules, "&"+patterns[i])
	}
	subscriber.exchange(t, []byte(encoded("PSUBSCRIBE", patterns...)), len(patterns))
	admin.send(t, encoded("ACL SETUSER u resetchannels", rules...))
	if reply := admin.reply(t); reply != "+OK\r\n" {
		t.Fatal(reply)
	}
	for range 100 { // only the removals are checked
		admin.do(t, "ACL SETUSER u (&x)", "ACL SETUSER u clearselectors")
	}
	subscriber.closed(t)
}

func TestOnlyAChangeThatConcernsASubscriberVisitsTheSubscriptions(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	admin, subscriber := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	admin.do(t, "ACL SETUSER u on nopass +subscribe &a", "ACL SETUSER other &a")
	subscriber.do(t, "AUTH u x", "SUBSCRIBE a")
	admin.do(t, "ACL SETUSER other resetchannels", "ACL SETUSER u +get", "ACL SETUSER u &b")
	if n := in.Server.recheckBudget.comparisons; n > 0 {
		t.Errorf("%d comparisons", n)
	}
	admin.do(t, "ACL SETUSER u resetchannels")
	subscriber.closed(t)
}

func TestManySubscriptionsOutlastAChangeOfRights(t *testing.T) {
	t.Parallel()
	admin, subscriber := startWithSubscriber(t)
	var channels, rules []string
	for i := range 100_000 {
		channels = append(channels, fmt.Sprint("tenant", i%50, ":", i))
	}
	subscriber.exchange(t, []byte(encoded("SUBSCRIBE", channels...)), len(channels))
	for i := range 50 {
		rules = append(rules, fmt.Sprint("&tenant", i, ":*"))
	}
	admin.exchange(t, []byte(encoded("ACL SETUSER u resetchannels", rules...)), 1)
	admin.do(t, "ACL SETUSER u -get", "ACL SETUSER u >new", "ACL SETUSER u ~other")
	admin.want(t, "PUBLISH tenant1:1 x", ":1\r\n")
	if message := subscriber.reply(t); !strings.Contains(message, "tenant1:1") {
		t.Errorf("the subscriber gets %q", message)
	}
}
