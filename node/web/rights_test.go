package web

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/internal/slow"
	"redoubt/resp"
	"redoubt/resp/redistest"
)

// TestRights sends every command in every way, for users with every kind of rule. A command must be
// refused if the rules forbid it, and only then. The test is here because this package can reach all
// ports.
func TestRights(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	redis := resp.NewClient(redistest.Dial(t, redistest.Start(t)), patience)
	requests := allRequests()
	users := chosenUsers()
	if !testing.Short() {
		users = append(users, generatedUsers()...)
	}
	places := startPlaces(t)
	admin := places[0].login(t, "default")
	mustDo(t, admin, "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function(_, args) return redis.pcall(unpack(args)) end)")
	for i, selectors := range users {
		u := newOracle(t, redis, fmt.Sprint("u", i), selectors, requests)
		mustDo(t, admin, u.setUser(func(string) bool { return true })...)
		for j, w := range allWays() {
			u.try(t, w, places[(i+j)%len(places)], requests)
		}
		u.tryHTTP(t, places[i%len(places)])
	}
}

// wrappers are the rights that the ways need.
const wrappers = " +multi +exec +eval +fcall +redoubt|once"

// chosenUsers returns users as lists of selectors.
func chosenUsers() (users [][]string) {
	for _, rules := range []string{
		"~a +@write +@read -flushall -flushdb -swapdb", "~* +@read +@write -@dangerous", "~* &* +@all -acl -config",
		"+config", "+config|set", "~* &* +@all -redoubt", "~* +redoubt", "~* +@all -acl|deluser -function|flush",
		"~* +get +set +del +redoubt|changes", "~* +@all -select +select|0", "~* +@read +@write +select|1",
		"~a &a +@all", "%R~a +@all", "%W~a &b +@all", "%R~* %W~b +@all", "~a %R~b +@all -ttl",
		"+@read ~a; +@write ~b", "+@all %R~a &a; +@all %W~a &b", "+redoubt; +config",
	} {
		selectors := strings.Split(rules, "; ")
		for i := range selectors {
			selectors[i] += wrappers
		}
		users = append(users, selectors)
	}
	return append(users, []string{"~* &* +@all -@scripting -@transaction -redoubt|once"}, []string{"-@all"})
}

// generatedUsers have rules for all categories and commands. For any two commands there is a user who
// may run the first and not the second. So no command can have the right of another one.
func generatedUsers() (users [][]string) {
	for i, category := range registry.Commands.Categories() {
		users = append(users, []string{"~* &* " + []string{"+@all -@", "-@all +@"}[i%2] + category + wrappers})
	}
	specs := allSpecs()
	for bit := 1; bit < len(specs); bit *= 2 {
		allow, forbid := "~* &* -@all", "~* &* +@all"
		for i, s := range specs {
			if i&bit != 0 {
				allow, forbid = allow+" +"+s.Name, forbid+" -"+s.Name
			}
		}
		users = append(users, []string{allow + wrappers}, []string{forbid + wrappers})
	}
	return users
}

func allSpecs() (specs []*command.Spec) {
	for _, s := range registry.Commands.Rows() {
		specs = append(specs, s.Subcommands...)
		if !s.Container() {
			specs = append(specs, s)
		}
	}
	return specs
}

// request is a command. Its keys and channels are a and b.
type request struct {
	line string
	spec *command.Spec
	// needs are commands of Redis with the same effect, whose rights the user needs, too.
	needs []string
	// readsAll: the user needs the right to read all keys.
	readsAll bool
}

func (r *request) args() []string { return strings.Split(strings.ReplaceAll(r.line, `""`, ""), " ") }

func allRequests() []request {
	const configSet = "config set timeout 0"
	requests := []request{
		{line: "config set maxmemory 0"}, {line: configSet}, {line: "config set timeout 0 notify-keyspace-events K"},
		{line: "redoubt set maxmemory 0", needs: []string{configSet}},
		{line: "redoubt users init", needs: []string{"acl setuser a", "acl deluser a"}},
		{line: "redoubt import renew 0", needs: []string{configSet}},
		{line: "redoubt import flush", needs: []string{"flushall", "function flush"}},
		{line: "redoubt changes after $ db 0", readsAll: true},
		{line: "redoubt changes after $ db 1", readsAll: true, needs: []string{"select 1"}},
		{line: "redoubt changes after $", readsAll: true, needs: []string{"select 1"}},
		{line: "redoubt backup history", readsAll: true},
		{line: "redoubt once x"}, {line: "auth a a a"}, {line: "select 0"}, {line: "select 1"},
		{line: "xread streams a 0"}, {line: "xread streams b 0"},
		{line: "xreadgroup group g c streams a 0"}, {line: "xreadgroup group g c streams b 0"},
	}
	for i := range requests {
		requests[i].spec = specOf(requests[i].args())
	}
	given := slices.Clone(requests)
	lines := []string{
		"move a 1", "copy a b db 1", "swapdb 0 1", "set a v get", "sort a store b", "bitfield a get u1 0",
		"georadius a 0 0 1 m store b", `migrate host port "" db timeout keys b`,
	}
	for _, s := range allSpecs() {
		if !slices.ContainsFunc(given, func(r request) bool { return r.spec == s }) {
			lines = append(lines, linesOf(s)...)
		}
	}
	slices.Sort(lines)
	for _, line := range slices.Compact(lines) {
		requests = append(requests, request{line: line, spec: specOf(strings.Fields(line))})
	}
	return requests
}

// linesOf returns a command with a for all arguments, and with b for each key or channel. Most of them
// fail after the check of rights, so they neither wait nor do harm.
func linesOf(s *command.Spec) []string {
	args := strings.Split(s.Name, "|")
	first := len(args)
	for len(args) < s.Arity || len(args) <= -s.Arity {
		args = append(args, "a")
	}
	for _, k := range s.KeySpecs {
		if k.Counted {
			args[k.Index] = "1"
		}
	}
	if s.Flags&command.FlagPubSub != 0 && strings.HasSuffix(s.Name, "subscribe") {
		args = args[:2] // each channel has its own reply
	}
	lines := []string{strings.Join(args, " ")}
	for i := first; i < len(args); i++ {
		other := slices.Clone(args)
		other[i] = "b"
		keys, _ := s.Keys(bytesOf(other))
		if slices.ContainsFunc(keys, func(k []byte) bool { return string(k) == "b" }) || s.Flags&command.FlagPubSub != 0 {
			lines = append(lines, strings.Join(other, " "))
		}
	}
	return lines
}

func bytesOf(words []string) (args [][]byte) {
	for _, word := range words {
		args = append(args, []byte(word))
	}
	return args
}

func specOf(args []string) *command.Spec {
	s, errText := registry.Commands.Resolve(bytesOf(args))
	if s == nil {
		panic(errText)
	}
	return s
}

// way is a way to send a command.
type way struct {
	before []string // commands
	prefix []string // arguments before the command
	after  []string
	can    func(*command.Spec) bool // false: the command is refused in this way, whatever the rights are
}

func allWays() []way {
	always := func(*command.Spec) bool { return true }
	inScript := func(s *command.Spec) bool { return s.Flags&command.FlagNoScript == 0 }
	inOnce := func(s *command.Spec) bool { return s.Class != command.Session && s.Name != "redoubt|once" }
	return []way{
		{can: always},
		{prefix: []string{"eval", "return redis.pcall(unpack(ARGV))", "0"}, can: inScript},
		{prefix: []string{"fcall", "f", "0"}, can: inScript},
		{before: []string{"multi"}, after: []string{"exec"}, can: always},
		{prefix: []string{"redoubt", "once", "1-old"}, can: inOnce},
		{before: []string{"multi"}, prefix: []string{"redoubt", "once", "1-old"}, after: []string{"exec"}, can: inOnce},
	}
}

// changesConnection reports whether later commands need another connection.
func changesConnection(s *command.Spec) bool {
	return slices.Contains([]string{"subscribe", "psubscribe", "ssubscribe", "monitor", "reset", "quit", "multi", "exec", "discard", "watch", "psync", "sync"}, s.Name)
}

// try sends all requests in one way.
func (u *oracle) try(t *testing.T, w way, at place, requests []request) {
	if (w.before != nil || w.prefix != nil) && !strings.HasSuffix(u.selectors[0], wrappers) {
		return
	}
	var together []request
	for _, r := range requests {
		if changesConnection(r.spec) && w.prefix == nil {
			alone := w
			alone.after = nil
			u.pipeline(t, alone, at, []request{r})
		} else {
			together = append(together, r)
		}
	}
	u.pipeline(t, w, at, together)
}

func (u *oracle) pipeline(t *testing.T, w way, at place, requests []request) {
	c := at.login(t, u.name)
	defer c.Close()
	for part := range slices.Chunk(requests, 100) {
		for _, r := range part {
			for _, args := range [][]string{w.before, slices.Concat(w.prefix, r.args()), w.after} {
				if args != nil {
					c.Send(args...)
				}
			}
		}
		if err := c.Flush(); err != nil {
			t.Fatal(err)
		}
		for _, r := range part {
			reply := ""
			for range len(w.before) + 1 + len(w.after) {
				v, err := c.Receive()
				if err != nil && r.spec.Name == "sync" { // its file begins with empty lines, which are no reply
					break
				} else if err != nil {
					t.Fatalf("%s %s: %v", w.prefix, r.line, err)
				}
				reply += errorsOf(v)
			}
			if strings.HasSuffix(r.spec.Name, "sync") && strings.HasPrefix(reply, resp.ErrNoPermChanges) {
				reply = "" // the command was allowed, but its file has all keys
			}
			isDenied := strings.Contains(reply, "NOPERM") || strings.Contains(reply, "ACL failure in script")
			isRefused := reply != "" && !w.can(r.spec) || strings.HasPrefix(reply, "MOVED") || strings.HasPrefix(reply, resp.ErrNotAllowedInMulti)
			if want := u.allows(r.line); want && isDenied && w.can(r.spec) || !want && !isDenied && !isRefused {
				t.Errorf("%.100q at %s: %s %s %s: allowed is %v, the errors are %q", u.selectors, at.name, w.before, w.prefix, r.line, want, reply)
			}
		}
	}
}

func errorsOf(v resp.Value) (text string) {
	if v.Type == '-' {
		return v.Str + "; "
	}
	for _, inner := range v.Array {
		text += errorsOf(inner)
	}
	return text
}

// tryHTTP sends requests that stand for commands.
func (u *oracle) tryHTTP(t *testing.T, at place) {
	login := "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(u.name+":x"))
	try := func(method, uri, header string, commands ...string) {
		want := !slices.ContainsFunc(commands, func(line string) bool { return !u.allows(line) })
		if w := at.port.do(method, uri, "", login, header); want == (w.Code == 403) || w.Code == 401 {
			t.Errorf("%.100q at %s: %s %s %s: allowed is %v, the answer is %d %s", u.selectors, at.name, method, uri, header, want, w.Code, w.Body)
		}
	}
	const plain = "Accept: */*"
	for _, key := range []string{"a", "b"} {
		for db, needs := range [][]string{nil, {"select 1"}} {
			uri := fmt.Sprintf("/v1/keys/%s?db=%d", key, db)
			try("GET", uri, plain, append(needs, "get "+key)...)
			try("HEAD", uri, "If-None-Match: *", append(needs, "get "+key)...)
			for _, header := range []string{plain, "If-Match: *", `If-Match: "1"`} {
				try("PUT", uri, header, append(needs, "set "+key+" a a")...)
				try("DELETE", uri, header, append(needs, "del "+key+" "+key)...)
			}
		}
	}
	u.tryConsole(t, at, login)
	try("HEAD", "/v1/changes", plain, "redoubt changes after $")
	try("HEAD", "/v1/changes?db=0", plain, "redoubt changes after $ db 0")
	try("HEAD", "/v1/changes?db=1", plain, "redoubt changes after $ db 1")
	for action, line := range map[string]string{"snapshot": "save", "transfer": "redoubt transfer a"} {
		w := at.port.do("POST", "/v1/actions/"+action, "invalid", login, "Redoubt-Action: "+action)
		if want := map[bool]int{true: 400, false: 403}[u.allows(line)]; w.Code != want {
			t.Errorf("%.100q: the action %s gets %d, want %d", u.selectors, action, w.Code, want)
		}
	}
	at.port.do("PUT", "/v1/keys/a?ttl=100000", "v")
	if ttl := at.port.do("GET", "/v1/keys/a", "", login).Header().Get(ttlHeader); (ttl != "") != (u.allows("get a") && u.allows("ttl a")) {
		t.Errorf("%.100q: %s is %q", u.selectors, ttlHeader, ttl)
	}
}
