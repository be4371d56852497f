package e2e

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"redoubt/internal/await"
	"redoubt/internal/freeport"
	"redoubt/resp"
	"redoubt/resp/redistest"
)

// A story has one step a line:
//
//	start FLAGS                       ends the server, and starts it again
//	file LINE / LINE                  writes the file "users"
//	COMMAND = REPLY ; COMMAND = REPLY uses a new connection. Each reply must contain the text
//	logs in: a b, not c d             passwords of the default user
func (s *standIn) tell(story string, start func(flags string)) {
	s.t.Helper()
	for line := range strings.Lines(strings.TrimSpace(story)) {
		line = strings.TrimSpace(line)
		s.t.Log(line)
		switch first, rest, _ := strings.Cut(line, " "); first {
		case "start":
			start(rest)
		case "file":
			check(s.t, os.WriteFile(s.path("users"), []byte(strings.ReplaceAll(rest, " / ", "\n")+"\n"), 0o600))
		case "logs":
			right, wrong, _ := strings.Cut(strings.TrimPrefix(rest, "in:"), ", not")
			s.want(s.addr(), "DBSIZE", "NOAUTH")
			for _, password := range strings.Fields(right) {
				s.want(s.addr(), "AUTH "+password, "OK")
			}
			for _, password := range strings.Fields(wrong) {
				s.want(s.addr(), "AUTH "+password, "WRONGPASS")
			}
		default:
			var steps []string
			for step := range strings.SplitSeq(line, " ; ") {
				command, reply, _ := strings.Cut(step, " = ")
				steps = append(steps, command, reply)
			}
			s.want(s.addr(), steps...)
		}
	}
}

func (s *standIn) restart(flags string) {
	s.kill()
	s.start(flags)
}

// starterOf returns a function like restart for another program.
func (s *standIn) starterOf(path string, args ...string) func(flags string) {
	var running *exec.Cmd
	stop := func() {
		if running != nil {
			running.Process.Signal(syscall.SIGTERM)
			running.Wait()
		}
	}
	s.t.Cleanup(stop)
	return func(flags string) {
		stop()
		running = exec.Command(path, slices.Concat(args, []string{"--port", s.port}, strings.Fields(flags))...)
		running.Dir = s.dir
		check(s.t, running.Start())
		await.Until(s.t, "the server has loaded", func() bool {
			c, err := resp.Dial(s.addr(), await.Patience)
			if err != nil {
				return false
			}
			defer c.Close()
			_, err = c.Call("AUTH", "anybody", "x") // DBSIZE may get NOAUTH while the server loads
			_, other := c.Call("DBSIZE")
			return resp.ErrorCode(err) != "LOADING" && resp.ErrorCode(other) != "LOADING"
		})
	}
}

func hashOf(password string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(password))) }

// Real servers tell each story too, if they are installed.
func TestPasswordsAndStartsAsInRedis(t *testing.T) {
	t.Parallel()
	for name, story := range map[string]string{
		"ACL SAVE has the password": `
			file
			start --aclfile users
			CONFIG SET requirepass pw = OK ; AUTH pw = OK ; ACL SAVE = OK
			start --aclfile users
			logs in: pw, not x`,
		"the lists have the password": `
			start --requirepass pw
			AUTH pw = OK ; ACL LIST = on sanitize-payload #` + hashOf("pw") + ` ~* ; ACL GETUSER default = ` + hashOf("pw") + `
			AUTH pw = OK ; MULTI = OK ; ACL LIST = QUEUED ; EXEC = ` + hashOf("pw"),
		"CONFIG SET ends the password of the file": `
			file user default on >old ~* +@all
			start --aclfile users
			AUTH old = OK ; CONFIG SET requirepass new = OK
			logs in: new, not old
			start --aclfile users
			logs in: old, not new`,
		"ACL SETUSER ends requirepass until the next start": `
			start --requirepass old
			AUTH old = OK ; ACL SETUSER default resetpass >new = OK
			logs in: new, not old
			start --requirepass old
			logs in: old, not new
			AUTH old = OK ; ACL SETUSER default >new = OK
			logs in: old new
			AUTH new = OK ; ACL SETUSER default <old = OK ; ACL SETUSER default <old = does not exist
			logs in: new, not old
			AUTH new = OK ; MULTI = OK ; ACL SETUSER default nopass = QUEUED ; EXEC = OK
			DBSIZE = 0
			start --requirepass old
			logs in: old, not new`,
		"the file wins over requirepass": `
			file user default on >old ~* +@all
			start --aclfile users --requirepass pw
			logs in: old, not pw
			file user default on >new ~* +@all
			AUTH old = OK ; ACL LOAD = OK
			logs in: new, not old pw
			AUTH new = OK ; CONFIG SET requirepass other = OK ; ACL SAVE = OK
			start --aclfile users --requirepass pw
			logs in: other, not new pw`,
		"a new password ends all users": `
			start
			ACL SETUSER x on nopass ~* +@all = OK ; ACL SETUSER default >theirs = OK
			start --requirepass new
			logs in: new, not theirs
			AUTH x any = WRONGPASS ; AUTH new = OK ; ACL SETUSER x on nopass = OK
			start --requirepass newer
			AUTH x any = WRONGPASS`,
		"a first file ends all users": `
			start
			ACL SETUSER x on nopass ~* +@all = OK ; ACL SETUSER default >theirs = OK
			file user a on >a +@all
			start --aclfile users
			AUTH x any = WRONGPASS ; AUTH a a = OK`,
		"maxmemory ends a lower limit": `
			start
			CONFIG SET maxmemory 5mb = OK ; CONFIG SET maxmemory-policy allkeys-lru = OK
			start --maxmemory 100mb
			CONFIG GET maxmemory = 104857600 ; SETRANGE a 9000000 x = 9000001 ; SET b x = OK ; STRLEN a = 9000001`,
		"maxmemory is below the data": `
			start
			SETRANGE a 20000000 x = 20000001 ; SAVE = OK
			start --maxmemory 10mb --maxmemory-policy allkeys-lru
			CONFIG GET maxmemory = 10485760 ; SET b x = OK ; EXISTS a = 0
			start --maxmemory 30mb
			CONFIG GET maxmemory = 31457280`,
		"an old policy does not evict for a new limit": `
			start --maxmemory 5mb
			CONFIG SET maxmemory 99mb = OK ; CONFIG SET maxmemory-policy allkeys-lru = OK ; SETRANGE a 9000000 x = 9000001 ; SAVE = OK
			start --maxmemory 5mb
			SET b x = OOM ; STRLEN a = 9000001`,
	} {
		t.Run(name, func(t *testing.T) {
			s := newStandIn(t)
			s.tell(story, s.restart)
		})
		for _, v := range []redistest.Version{redistest.Redis72, redistest.Redis8} {
			t.Run(name+" in "+string(v), func(t *testing.T) {
				if _, err := exec.LookPath(v.Program()); err != nil {
					t.Skip(err)
				}
				s := newStandIn(t)
				s.tell(story, s.starterOf(v.Program()))
			})
		}
	}
}

// Under its own name, a node keeps the users of commands unless a start says something new about users.
func TestStartsKeepTheUsersOfCommands(t *testing.T) {
	t.Parallel()
	for name, story := range map[string]string{
		"with requirepass": `
			start --requirepass old
			AUTH old = OK ; ACL SETUSER app on >a = OK ; ACL SETUSER default >more = OK
			start --requirepass old
			AUTH app a = OK
			start --requirepass new
			AUTH app a = OK
			logs in: new more, not old
			AUTH new = OK ; ACL SETUSER default resetpass >own = OK
			start
			logs in: own, not new`,
		"without a password": `
			start
			ACL SETUSER app on >a = OK
			start
			AUTH app a = OK
			start --requirepass first
			AUTH app a = WRONGPASS`,
		"with a file": `
			start --requirepass pw
			AUTH pw = OK ; ACL SETUSER early on >e = OK
			file user a on >a
			start --requirepass pw --aclfile users
			logs in: pw, not x
			AUTH early e = WRONGPASS ; AUTH a a = OK ; AUTH pw = OK ; ACL SETUSER app on >a = OK
			start --requirepass pw --aclfile users
			AUTH app a = OK
			file user default on >new ~* +@all requirepass
			start --requirepass pw --aclfile users
			logs in: new pw
			AUTH a a = WRONGPASS
			start
			logs in: new, not pw`,
	} {
		t.Run(name, func(t *testing.T) {
			s := newStandIn(t)
			s.tell(story, s.starterOf(program, "serve", "--http-addr", "", "--peer-addr", freeport.Addrs(t, 1)[0]))
		})
	}
}

func TestStartWithThePasswordInForceKeepsTheUsers(t *testing.T) {
	s := newStandIn(t)
	s.tell(`
		start --requirepass old
		AUTH old = OK ; ACL SETUSER app on >a = OK ; CONFIG SET requirepass new = OK
		start --requirepass new
		logs in: new, not old
		AUTH app a = OK`, s.restart)
}

// The data directories of version 0.2.0 do not say which password and which file their last start had.
func TestStartWithAnUnknownPastReplacesNoUsers(t *testing.T) {
	s := newStandIn(t)
	s.start("--requirepass pw")
	s.want(s.addr(), "AUTH pw", "OK", "ACL SETUSER app on >a", "OK", "ACL SETUSER default >more", "OK")
	s.kill()
	check(t, os.Remove(s.path("LAST-START")))
	s.tell(`
		start --requirepass pw
		logs in: pw more
		AUTH app a = OK`, s.restart)
}

func TestRescueUserOutlivesAStartThatReplacesTheUsers(t *testing.T) {
	s := newStandIn(t)
	s.start("")
	s.kill()
	out, err := exec.Command(program, "reset-user", "--data-dir", s.dir, "--user", "rescue").Output()
	check(t, err)
	s.start("--requirepass first --logfile log")
	await.Until(t, "the user", func() bool { return strings.Contains(readFile(t, s.path("log")), "reset_user") })
	s.want(s.addr(), "AUTH rescue "+strings.Fields(string(out))[3], "OK")
}

func TestWarningFollowsTheUsersInForce(t *testing.T) {
	s := newStandIn(t)
	const flags, warning = "--protected-mode no --logfile log", "no password: anyone"
	check(t, os.WriteFile(s.path("users"), []byte("user a on >a\n"), 0o600))
	s.start(flags + " --aclfile users")
	await.Until(t, "the warning", func() bool { return strings.Contains(readFile(t, s.path("log")), warning) })

	s.restart(flags)
	s.want(s.addr(), "ACL SETUSER default >pw", "OK")
	s.kill()
	check(t, os.Remove(s.path("log")))
	s.start(flags)
	s.want(s.addr(), "AUTH pw", "OK", "SET k v", "OK")
	if log := readFile(t, s.path("log")); strings.Contains(log, warning) {
		t.Errorf("the node has a password, but logs:\n%s", log)
	}
}

func TestReplacedPasswordEndsOnAllMembers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, "--requirepass", "p1", "--cluster-secret", "s")
	c.startAll()
	send := func(n *testNode, password, line string) {
		t.Helper()
		link, err := resp.Login(n.Addr, []resp.Credential{{Password: password}}, await.Patience)
		check(t, err)
		defer link.Close()
		must(t, link, strings.Split(line, " ")...)
	}
	wantOnAll := func(accepted map[string]bool) {
		t.Helper()
		for _, n := range c.nodes {
			for password, want := range accepted {
				expectLogin(t, n, password, want)
			}
		}
	}
	restart := func(n *testNode, args ...string) {
		n.Kill()
		n.Args = append(args, "--cluster-secret", "s")
		c.start(n)
		c.awaitReady(c.nodes...)
	}
	send(c.nodes[0], "p1", "ACL SETUSER default resetpass >p2")
	wantOnAll(map[string]bool{"p1": false, "p2": true})
	for _, args := range [][]string{nil, {"--requirepass", "p1"}} {
		restart(c.nodes[1], args...)
		wantOnAll(map[string]bool{"p1": false, "p2": true})
	}
	c.await("the warning", func() bool { return strings.Contains(c.nodes[1].logText(), "requirepass is not in force") })

	for _, n := range c.nodes {
		send(n, "p2", "CONFIG SET requirepass-second p3")
	}
	wantOnAll(map[string]bool{"p1": false, "p2": true, "p3": true})
	for _, n := range c.nodes {
		send(n, "p3", "CONFIG SET requirepass p3 requirepass-second ")
	}
	wantOnAll(map[string]bool{"p1": false, "p2": false, "p3": true})

	send(c.nodes[0], "p3", "ACL SETUSER default nopass")
	restart(c.nodes[1], "--requirepass", "p3")
	for _, n := range c.nodes {
		c.await("the start closes "+n.ID+" again", func() bool {
			link, err := resp.Dial(n.Addr, await.Patience)
			check(t, err)
			defer link.Close()
			_, err = link.Call("DBSIZE")
			return resp.ErrorCode(err) == "NOAUTH"
		})
	}
	wantOnAll(map[string]bool{"p2": false, "p3": true})
}
