package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/internal/slow"
	"redoubt/lab/commandgen"
	"redoubt/resp"
)

// say runs one command of a user and returns the reply in the format of showReply.
func (s *session) say(t *testing.T, user, line string) string {
	t.Helper()
	s.user = 0
	if u := s.origin.users.Named(user); u != nil {
		s.user = u.ID
	}
	defer func() { s.user = 0 }()
	return showReply(s.run(t, parseTranscript(t, line))[0])
}

func (s *session) expect(t *testing.T, user, line, want string) {
	t.Helper()
	if got := s.say(t, user, line); got != want {
		t.Errorf("%s: %s\ngot  %s\nwant %s", user, line, got, want)
	}
}

// TestPermissionsFollowLogOrder: within one pipeline, a new permission applies to all commands
// after the one that grants it. It does not apply to commands after the one that removes it.
func TestPermissionsFollowLogOrder(t *testing.T) {
	s := newSession(2, wallClock)
	s.expect(t, "default", "ACL SETUSER ann on ~a* +set", "OK")
	ann := s.origin.users.Named("ann").ID
	as := func(user uint64, line string) Command {
		spec, _ := registry.Commands.Resolve(parseTranscript(t, line)[0])
		return Command{User: user, Proto: 2, Spec: spec, Args: parseTranscript(t, line)[0]}
	}
	replies := s.apply(t, []Command{
		as(ann, "SET a 1"), as(ann, "GET a"), as(ann, "SET b 1"),
		as(0, "ACL SETUSER ann +get -set"), as(ann, "GET a"), as(ann, "SET a 2"),
		as(0, "ACL DELUSER ann"), as(ann, "GET a"), as(0, "ACL SETUSER ann on ~* +@all"), as(ann, "GET a"),
	})
	var got []string
	for _, r := range replies {
		got = append(got, showReply(r))
	}
	want := []string{
		"OK", "-" + resp.NoPermCommand("ann", "get"), "-" + resp.ErrNoPermKey,
		"OK", `"1"`, "-" + resp.NoPermCommand("ann", "set"),
		":1", "-" + resp.ErrNoAuth, "OK", "-" + resp.ErrNoAuth, // a new user with the name ann
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestPermissionsOfTheDefaultUser(t *testing.T) {
	s := newSession(2, wallClock)
	s.expect(t, "default", "ACL SETUSER default resetkeys ~a* -get", "OK")
	s.expect(t, "default", "SET a 1", "OK")
	s.expect(t, "default", "SET b 1", "-"+resp.ErrNoPermKey)
	s.expect(t, "default", "GET a", "-"+resp.NoPermCommand("default", "get"))
	s.expect(t, "default", "ACL SETUSER default allkeys +@all", "OK")
	s.expect(t, "default", "GET b", "nil")
	s.expect(t, "default", "ACL DELUSER bob default", "-"+resp.ErrDefaultUser)
}

// TestPermissionsInTransactions: each queued command is checked when EXEC runs.
func TestPermissionsInTransactions(t *testing.T) {
	s := newSession(2, wallClock)
	s.expect(t, "default", "ACL SETUSER ann on ~a* +@all &news", "OK")
	for _, line := range []string{"MULTI", "SET a 1", "SET b 1", "PUBLISH x y", "GET a"} {
		s.say(t, "ann", line)
	}
	s.apply(t, []Command{commandIn(0, "ACL", "SETUSER", "ann", "-get")}) // from another connection
	s.expect(t, "ann", "EXEC", "[OK -"+resp.NoPermInExec("no permission to touch the specified keys")+
		" -"+resp.NoPermInExec("no permission to access one of the channels used as arguments")+
		" -"+resp.NoPermInExec("no permission to execute the command or subcommand")+"]")
}

// TestPermissionsWhileWaiting: a client that loses the permission for a key while it waits gets
// nothing from the key.
func TestPermissionsWhileWaiting(t *testing.T) {
	s := newest(Config{})
	s.Apply(1, entryOf(1, 1, commandIn(0, "ACL", "SETUSER", "ann", "on", "~a", "+blpop")), nil)
	wait := commandIn(0, "BLPOP", "a", "0")
	wait.User, wait.Waiting = s.users.Named("ann").ID, &Waiting{}
	s.Apply(2, entryOf(1, 1, wait), nil)
	s = restored(t, s) // a waiter contains its user
	wait.Waiting = &Waiting{Since: 2}
	reply := s.Apply(3, entryOf(1, 1, commandIn(0, "ACL", "SETUSER", "ann", "resetkeys"), commandIn(0, "RPUSH", "a", "1"), wait), nil).Replies
	if want := "+OK\r\n:1\r\n-" + resp.ErrNoPermKey + "\r\n"; string(reply) != want {
		t.Errorf("got %q, want %q", reply, want)
	}
	if reply := s.Apply(4, entryOf(1, 1, commandIn(0, "RPUSH", "a", "2")), nil).Replies; string(reply) != ":2\r\n" {
		t.Errorf("the element is gone: %q", reply)
	}
}

// A blocking read that is refused does not get the wait of an earlier client.
func TestRefusedReadDoesNotWait(t *testing.T) {
	s := newest(Config{})
	pop, read := commandIn(0, "BLPOP", "a", "0"), commandIn(0, "XREAD", "BLOCK", "0", "STREAMS", "s", "0")
	pop.Waiting = &Waiting{}
	s.Apply(1, entryOf(1, 1, commandIn(0, "ACL", "SETUSER", "ann", "on"), pop), nil)
	read.User, read.Waiting = s.users.Named("ann").ID, &Waiting{Since: 1}
	if reply := s.ReadBatch([]Command{read}, 1, nil); s.wait != nil {
		t.Errorf("the read replies %q and waits: %+v", reply, s.wait)
	}
}

// TestUsersInSnapshots: a snapshot contains the users.
func TestUsersInSnapshots(t *testing.T) {
	s := newest(Config{})
	before := s.Hash()
	s.Apply(1, entryOf(0, 1, commandIn(0, "ACL", "SETUSER", "ann", "on", ">x", "~a*", "+@read", "(+set %W~b)"),
		commandIn(0, "REDOUBT", "SET", "acl-pubsub-default", "allchannels")), nil)
	twin := restored(t, s)
	if s.Hash() == before || twin.Hash() != s.Hash() || twin.users.File(nil) != s.users.File(nil) {
		t.Errorf("got\n%swant\n%s", twin.users.File(nil), s.users.File(nil))
	}
	for _, store := range []*Store{s, twin, s.View()} {
		if got := store.ReadBatch([]Command{commandIn(0, "ACL", "LIST")}, 1, nil); !bytes.Contains(got, []byte("~a*")) {
			t.Errorf("ACL LIST: %q", got)
		}
	}
}

// A snapshot has other rules than the client has sent.
func TestEachUserThatIsAcceptedCanBeRestored(t *testing.T) {
	for name, rules := range map[string][]string{
		"spaces of Unicode": {"(~" + strings.Repeat("\u00a0", 32765) + ")"},
		"many selectors":    slices.Repeat([]string{"(~a)"}, 200),
	} {
		s := newest(Config{})
		if reply := applyAlone(s, commandIn(0, append([]string{"ACL", "SETUSER", "ann"}, rules...)...)); reply != "+OK\r\n" {
			t.Fatalf("%s: %q", name, reply)
		}
		if twin := restored(t, s); twin.Hash() != s.Hash() {
			t.Errorf("%s: the hash differs", name)
		}
	}
}

// TestRulesForUnknownCommands: rules from Redis may name commands that redoubt does not have.
func TestRulesForUnknownCommands(t *testing.T) {
	redis := startRedis(t)(2)
	known := string(redis.pipeline(t, [][][]byte{words("COMMAND", "LIST")})[0])
	s := newSession(2, wallClock)
	for _, line := range strings.Split(known, "\r\n") {
		if line != "" && !strings.ContainsRune("*$", rune(line[0])) {
			s.expect(t, "default", "ACL SETUSER ann +"+line+" -"+line, "OK")
		}
	}
	s.expect(t, "default", "ACL SETUSER ann +debug|object", "OK")
}

// TestRightsOfOtherNames: at its place in the log, a command needs the right to what it stands for.
func TestRightsOfOtherNames(t *testing.T) {
	const once = "REDOUBT ONCE 1-a "
	for _, c := range []struct{ rules, line, missing string }{
		{"+@write", "REDOUBT SET maxmemory 1", "config|set"},
		{"+config", "REDOUBT SET maxmemory 1", ""}, // it was a CONFIG SET
		{"+@write", once + "REDOUBT SET maxmemory 1", "config|set"},
		{"+config +redoubt|once", once + "REDOUBT SET maxmemory 1", "redoubt|set"},
		{"+@all -acl", "REDOUBT USERS INIT", "acl|setuser"},
		{"+@all -acl|deluser", once + "REDOUBT USERS INIT", "acl|deluser"},
	} {
		s := newest(Config{})
		s.Apply(1, entryOf(1, 1, commandIn(0, strings.Fields("ACL SETUSER ann on "+c.rules)...)), nil)
		sent := commandIn(0, strings.Fields(c.line)...)
		sent.User = s.users.Named("ann").ID
		reply := string(s.Apply(2, entryOf(1, 1, sent), nil).Replies)
		if c.missing == "" && strings.Contains(reply, "NOPERM") || c.missing != "" && reply != "-"+resp.NoPermCommand("ann", c.missing)+"\r\n" {
			t.Errorf("%s: %s replies %q, want the missing right %q", c.rules, c.line, reply, c.missing)
		}
	}
}

// TestFirstUsers: the users of a file are loaded only once.
func TestFirstUsers(t *testing.T) {
	s := newSession(2, wallClock)
	s.expect(t, "default", `REDOUBT USERS INIT "user ann on" "user nobody +nosuch"`,
		"-ERR line 2: Error in ACL SETUSER modifier '+nosuch': "+resp.ACLUnknown+". "+resp.ACLNothingLoaded)
	s.expect(t, "default", `REDOUBT USERS INIT "user ann on"`, "OK")
	s.expect(t, "default", `REDOUBT USERS INIT "user bob on"`, "OK")
	s.expect(t, "default", "ACL USERS", `["ann" "default"]`)
	s.expect(t, "default", `REDOUBT USERS LOAD "user bob on"`, "OK")
	s.expect(t, "default", "ACL USERS", `["bob" "default"]`)
}

// TestPermissionsToKeysOfOptions: the permission is checked for the key that the command uses, for
// every order of its options.
func TestPermissionsToKeysOfOptions(t *testing.T) {
	s := newSession(2, wallClock)
	s.expect(t, "default", "ACL SETUSER ann on ~a ~m ~store ~streams ~c %R~* +@all", "OK")
	for _, line := range []string{
		"GEORADIUS a 0 0 1 m STORE a STORE secret",
		"GEORADIUS a 0 0 1 m STORE STOREDIST STORE secret",
		"GEORADIUSBYMEMBER a m 1 m STOREDIST a STOREDIST secret",
		"SORT a STORE secret GET store ASC",
		"SORT a STORE by STORE secret",
		"XREADGROUP COUNT 1 GROUP STREAMS c STREAMS secret >",
	} {
		want := "-" + resp.ErrNoPermKey
		if strings.HasPrefix(line, "XREADGROUP") {
			s.expect(t, "default", "ACL SETUSER ann resetkeys ~a ~c ~streams", "OK")
		}
		s.expect(t, "ann", line, want)
	}
	s.expect(t, "default", "RPUSH a 1", ":1")
	s.expect(t, "ann", "SORT a BY x* GET y*", "-"+resp.ErrSortBy)
	s.expect(t, "ann", "SORT a BY x GET y*", "-"+resp.ErrSortGet)
	s.expect(t, "default", "ACL SETUSER ann %R~*", "OK")
	s.expect(t, "ann", "SORT a BY x* GET y*", "[nil]")
}

// TestPermissionsHideData runs random commands of a user on two stores that differ only in data
// that the user may not access. The replies must be equal, and the commands must not change
// this data. Commands that name no key are omitted: as in Redis, they are either completely
// allowed or denied.
func TestPermissionsHideData(t *testing.T) {
	slow.Test(t)
	const rules = "ACL SETUSER ann on ~a* %R~r* +@all -@dangerous -scan -dbsize -randomkey -acl"
	allowed, denied := 0, 0
	for seed := range uint64(runsOf(100)) {
		rng := rand.New(rand.NewPCG(seed, 0))
		now := func() int64 { return transcriptAt }
		worlds := []*session{newSession(2, now), newSession(2, now)}
		config := commandgen.Config{
			Forms: registry.Commands.Forms(), Keys: []string{"a", "a1", "r", "secret", "STORE"}, Databases: 1, OddShare: 0.3,
			Value: func() string { return "7" }, DurationMs: func() int64 { return 1e6 }, MomentMs: func() int64 { return transcriptAt + 1e6 },
		}
		g := commandgen.NewGenerator(rng, config)
		config.Keys = []string{"secret", "STORE"}
		owner := commandgen.NewGenerator(rng, config)
		for range 300 {
			if args := owner.Command(); rng.IntN(3) == 0 && isHarmless(args) && registry.Commands.Lookup(args[0]).Group != "scripting" {
				worlds[0].run(t, [][][]byte{args})
			}
			args := withOptionTwice(rng, g.Command())
			if !isHarmless(args) {
				continue
			}
			line := quoteCommand(args)
			secrets := worlds[0].say(t, "default", "DUMP secret") + worlds[0].say(t, "default", "DUMP STORE")
			if worlds[0].origin.users.Named("ann") == nil {
				for _, w := range worlds {
					w.expect(t, "default", rules, "OK")
				}
			}
			ann := worlds[0].origin.users.Named("ann").ID
			worlds[0].user, worlds[1].user = ann, ann
			worlds[0].seed, worlds[1].seed = seed, seed
			one, other := worlds[0].run(t, [][][]byte{args})[0], worlds[1].run(t, [][][]byte{args})[0]
			worlds[0].user, worlds[1].user = 0, 0
			allowed++
			if bytes.HasPrefix(one, []byte("-NOPERM")) {
				denied++
			}
			if !bytes.Equal(one, other) {
				t.Fatalf("seed %d: %s reveals data\n%s\n%s", seed, line, showReply(one), showReply(other))
			}
			if secrets != worlds[0].say(t, "default", "DUMP secret")+worlds[0].say(t, "default", "DUMP STORE") {
				t.Fatalf("seed %d: %s changes hidden data", seed, line)
			}
		}
	}
	t.Logf("%d commands, %d%% of them denied", allowed, 100*denied/allowed)
}

// isHarmless excludes commands on all keys. It also excludes replies that depend on the number
// of earlier commands: the id of a stream entry and the token of a lock.
func isHarmless(args [][]byte) bool {
	if commands, _ := scriptedCommands(args); commands != nil {
		return !slices.ContainsFunc(commands, func(c [][]byte) bool { return !isHarmless(c) })
	}
	s, errText := registry.Commands.Resolve(args)
	return errText == "" && s.Class != command.Session && s.HasKeys() && !blocks(args) && s.Name != "xadd" && s.Name != "redoubt|lock" && s.Name != "redoubt|extend"
}

// withOptionTwice sometimes adds an option that names a key.
func withOptionTwice(rng *rand.Rand, args [][]byte) [][]byte {
	if rng.IntN(4) > 0 {
		return args
	}
	words := words("STORE", "secret", "STOREDIST", "a", "GET", "BY", "STREAMS", "GROUP", "COUNT", "1")
	for range 1 + rng.IntN(4) {
		args = append(args, words[rng.IntN(len(words))])
	}
	return args
}

// TestPermissionsForNestedCommands: the user needs the permission for a command even if
// another command runs it.
func TestPermissionsForNestedCommands(t *testing.T) {
	s := newSession(2, func() int64 { return transcriptAt })
	id := strconv.FormatInt(transcriptAt, 10)
	s.expect(t, "default", "ACL SETUSER ann on ~a +redoubt|once +eval +get +set", "OK")
	s.expect(t, "ann", "REDOUBT ONCE "+id+"-1 SET a 1", "OK")
	s.expect(t, "ann", "REDOUBT ONCE "+id+"-2 SET secret 1", "-"+resp.ErrNoPermKey)
	s.expect(t, "ann", "REDOUBT ONCE "+id+"-3 DEL a", "-"+resp.NoPermCommand("ann", "del"))
	s.expect(t, "ann", `EVAL "return redis.call('get', 'a')" 0`, `"1"`)
	for _, command := range []string{"'get', 'secret'", "'del', 'a'"} {
		if reply := s.say(t, "ann", `EVAL "return redis.call(`+command+`)" 0`); !strings.HasPrefix(reply, "-"+"ERR ACL failure in script: ") {
			t.Errorf("a script of ann calls %s: %s", command, reply)
		}
	}
	s.expect(t, "default", "ACL SETUSER bob on allkeys +@all", "OK")
	s.expect(t, "bob", "REDOUBT ONCE "+id+"-1 SET a 1", "-"+resp.ErrOnceOther) // it was ann's
}

func TestALaterRuleTakesAFirstArgumentAway(t *testing.T) {
	for rule, isDenied := range map[string]bool{"-@read": true, "-get": true, "-@write": false, "-set": false} {
		s := newest(Config{})
		applyAlone(s, commandIn(0, "ACL", "SETUSER", "default", "-@all", "+get|k", rule))
		reply := s.ReadBatch(commandsOf("GET k"), 1, nil)
		if strings.HasPrefix(string(reply), "-NOPERM") != isDenied {
			t.Errorf("after %s: %q", rule, reply)
		}
	}
}

// Each check of this user takes about a million steps. They count wherever a node checks rights.
func TestAllChecksOfRightsCount(t *testing.T) {
	slow.Test(t)
	key := strings.Repeat("a", 1000)
	costly := ""
	for i := range 100 {
		costly += fmt.Sprint("~*", strings.Repeat("a", 500), "b", i, "* ")
	}
	setRules := func(s *Store, rules ...string) {
		applyAlone(s, commandIn(0, append([]string{"ACL", "SETUSER", "default", "resetkeys"}, rules...)...))
	}

	s := smallestStore()
	setRules(s, "~a*", "(+sort "+costly+"%R~*)")
	applyAlone(s, commandIn(0, "SORT", key, "BY", "w*"))
	if steps := s.maxSteps() - s.meters.writes.steps; steps < 500_000 {
		t.Errorf("SORT counts %d steps", steps)
	}

	s = smallestStore()
	for range 100 {
		pop := commandIn(0, "BLPOP", key, "0")
		pop.Waiting = &Waiting{}
		applyAlone(s, pop)
	}
	setRules(s, "(+@all "+costly+"~a*)")
	push := commandIn(0, append([]string{"RPUSH", key}, slices.Repeat([]string{"x"}, 100)...)...)
	push.User = acl.Node
	applyAlone(s, push)
	if served := len(s.waiters.all); served == 0 || served > 30 {
		t.Errorf("one entry has served %d clients", served)
	}

	var reads []Command
	for i := range 100 {
		reads = append(reads, commandIn(0, "EVAL_RO", fmt.Sprint("return ", i), "1", key))
	}
	s.KeepScriptsOf(reads)
	if kept := s.observer.readScripts.Len(0); kept == 0 || kept > 30 {
		t.Errorf("the rights for %d scripts were checked", kept)
	}
}

// A check goes through these rules, but compares no pattern.
func TestRulesThatACheckPassesCount(t *testing.T) {
	const rules = 200
	for format, line := range map[string]string{
		"+select|%d":  "SELECT 999",
		"%%W~%d":      "MGET k…",
		"(+set ~x%d)": "TYPE k",
	} {
		s, words := smallestStore(), []string{"ACL", "SETUSER", "u", "+mget"}
		for i := range rules {
			words = append(words, fmt.Sprintf(format, i))
		}
		applyAlone(s, commandIn(0, append(words, "%R~*")...))
		c := commandIn(0, expandedWords(line, 100)...)
		c.User = s.users.Named("u").ID
		if _, steps := s.checkRights(&c); steps < int64(rules*len(c.Args)/50) {
			t.Errorf("%s counts %d steps for the rules %s", line, steps, format)
		}
	}
}

// The users stay when a smaller member joins, or when a node starts with less memory.
func TestUsersFromLargerMembersCountAndNeedNoCopy(t *testing.T) {
	slow.Test(t)
	s := newest(Config{})
	for i := range 150 {
		args := []string{"ACL", "SETUSER", fmt.Sprint("u", i)}
		for j := range 100 {
			args = append(args, fmt.Sprintf("~%0590d", j))
		}
		applyAlone(s, commandIn(0, args...))
	}
	s.settings[maxPinned] = smallestKeyBytes
	usersBytes := s.users.MemoryBytes()
	if usersBytes < 8<<20 || s.PinnedBytes() < usersBytes-s.plan().MaxCommandBytes()/4 {
		t.Errorf("%d bytes are pinned, and the users take %d", s.PinnedBytes(), usersBytes)
	}
	beforeBytes, snapshot := liveBytes(), s.Snapshot()
	if heldBytes := liveBytes() - beforeBytes; heldBytes > usersBytes/8 {
		t.Errorf("a snapshot holds %d bytes", heldBytes)
	}
	if again, err := Restore(bytes.NewReader(finish(snapshot, nil)), Config{}); err != nil || again.Hash() != s.Hash() {
		t.Errorf("the restored state differs: %v", err)
	}
}
