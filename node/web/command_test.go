package web

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/server/config"
)

// confirmed returns the headers with which a change is sent again.
func (p *port) confirmed(headers ...string) []string {
	p.t.Helper()
	var answer problem
	w := p.do("POST", "/v1/command", "DEL a", headers...)
	if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil || w.Code != http.StatusPreconditionRequired {
		p.t.Fatalf("no ticket: %d %s", w.Code, w.Body)
	}
	return slices.Concat(headers, []string{"Redoubt-Action: command", "Redoubt-Ticket: " + answer.Ticket})
}

func TestCommand(t *testing.T) {
	t.Parallel()
	p := start(t, options{})
	p.run([]step{
		{request: `POST /v1/command ECHO "a\x00 b"`, code: 200, want: "$4\r\na\x00 b\r\n"},
		{request: "POST /v1/command?db=1 SET a 'b c'", headers: p.confirmed(), code: 200, want: "+OK\r\n"},
		{request: "POST /v1/command?db=1 GET a", code: 200, want: "$3\r\nb c\r\n"},
		{request: "POST /v1/command?db=1 LLEN a", code: 200, want: "~-WRONGTYPE"},
		{request: "POST /v1/command GET a", code: 200, want: "$-1\r\n"},
		{request: "POST /v1/command XREAD STREAMS s 0", code: 200, want: "*-1\r\n"},
		{request: "POST /v1/command CLIENT LIST", code: 200, want: "~addr=127.0.0.1:55555 laddr=pipe"},
		{request: "POST /v1/command", code: 400, want: "~empty"},
		{request: `POST /v1/command GET "a`, code: 400, want: "~quotes"},
		{request: "POST /v1/command GET", code: 400, want: "~wrong number of arguments"},
		{request: "POST /v1/command NONSENSE", code: 400, want: "~unknown command"},
		{request: "POST /v1/command ECHO " + strings.Repeat("x", maxCommandBytes), code: 413, want: "~TOOLARGE"},
		{request: "POST /v1/command SETRANGE long 5000000 x", headers: p.confirmed(), code: 200, want: ":5000001\r\n"},
	})
	if w := p.do("POST", "/v1/command", "GET long"); w.Code != 200 || w.Body.Len() != maxReplyBytes {
		t.Errorf("a long reply: status %d with %d bytes, want %d bytes", w.Code, w.Body.Len(), maxReplyBytes)
	}
	for _, line := range []string{
		"BLPOP a 0", "XREAD BLOCK 0 STREAMS s $", "SUBSCRIBE c", "MONITOR", "MULTI", "WATCH a", "SELECT 1", "AUTH x",
		"HELLO 3", "CLIENT REPLY OFF", "SYNC", "WAIT 1 0", "REDOUBT CHANGES AFTER $",
	} {
		p.run([]step{{request: "POST /v1/command " + line, headers: p.confirmed(), code: 400, want: "~stays open"}})
	}
}

func TestAChangeNeedsATicketAndRunsOnce(t *testing.T) {
	t.Parallel()
	p := start(t, options{})
	for _, line := range []string{
		"INCR n", "FLUSHALL", "EVAL 'return 1' 0", "FCALL f 0", "PUBLISH c m", "CONFIG SET maxmemory 1", "SHUTDOWN",
		"ACL SETUSER eve", "ACL LOG RESET", "CLIENT KILL ID 1", "CLIENT PAUSE 1", "SLOWLOG RESET", "SAVE",
		"REDOUBT MEMBER REMOVE n1", "REDOUBT ONCE 1-a INCR n", "MIGRATE localhost 1 n 0 1",
		"SCRIPT KILL", "FUNCTION KILL",
	} {
		p.run([]step{{request: "POST /v1/command " + line, code: 428, want: `~"executed":"no"`}})
	}
	headers := p.confirmed()
	p.run([]step{
		{request: "POST /v1/command INCR n", headers: headers, code: 200, want: ":1\r\n"},
		{request: "POST /v1/command INCR n", headers: headers, code: 504, want: `~"executed":"unknown"`},
		{request: "POST /v1/command INCR n", headers: p.confirmed()[1:], code: 403, want: "~Redoubt-Action"},
		{request: "POST /v1/command GET n", code: 200, want: "$1\r\n1\r\n"},
	})
	p.setUser("default", "off") // 401 would claim that nothing was changed
	p.run([]step{{request: "POST /v1/command INCR n", headers: headers, code: 504, want: `~"executed":"unknown"`}})
}

func TestCommandsPassTheGuard(t *testing.T) {
	t.Parallel()
	const write, read = "POST /v1/command SET a 1", "POST /v1/command EXISTS a"
	const otherOrigin = "Sec-Fetch-Site: cross-site"
	p := start(t, options{})
	early := p.confirmed()
	p.run([]step{
		{request: write, headers: append(p.confirmed(), otherOrigin), code: 403, want: "~another origin"},
		{request: read, headers: []string{otherOrigin}, code: 403, want: "~another origin"},
		{request: read, headers: []string{"Host: evil.example"}, code: 421, want: "~WRONGHOST"},
		{request: read, headers: []string{"Remote: 192.0.2.1:1"}, code: 403, want: "~protected mode"},
	})
	p.loopback.Store(false)
	p.run([]step{
		{request: write, code: 403, want: "~actions are off"},
		{request: write, headers: early, code: 403, want: "~actions are off"},
		{request: read, code: 200, want: ":0\r\n"},
	})

	const password, token = "Authorization: Bearer pw", "Redoubt-Token: sesame"
	p = start(t, options{
		values: func(v *config.Settings) { v.RequirePass, v.HTTPToken = "pw", "sesame" },
		config: func(c *Config) { c.Token = "sesame" },
	})
	p.run([]step{
		{request: read, headers: []string{token}, code: 401, want: "~a password is needed"},
		{request: write, headers: p.confirmed(password), code: 401, want: "~token"},
		{request: write, headers: p.confirmed(password, "Redoubt-Token: x"), code: 401, want: "~token is wrong"},
		{request: read, headers: []string{password}, code: 200, want: ":0\r\n"},
		{request: write, headers: p.confirmed(password, token), code: 200, want: "+OK\r\n"},
	})
	if w := p.do("POST", "/v1/command", "CONFIG GET * http-token", password); strings.Contains(w.Body.String(), "sesame") {
		t.Error("a user without the token can read it")
	}
}

func TestCommandsHaveTheRightsOfTheUser(t *testing.T) {
	t.Parallel()
	p := start(t, options{})
	p.setUser("ann", "on >x ~a* +get +set +eval +acl|whoami")
	ann := []string{"Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("ann:x"))}
	p.run([]step{
		{request: "POST /v1/command ACL WHOAMI", headers: ann, code: 200, want: "$3\r\nann\r\n"},
		{request: "POST /v1/command SET a 1", headers: p.confirmed(ann...), code: 200, want: "+OK\r\n"},
		{request: "POST /v1/command SET b 1", headers: p.confirmed(ann...), code: 200, want: "~-NOPERM"},
		{request: "POST /v1/command SHUTDOWN", headers: p.confirmed(ann...), code: 200, want: "~-NOPERM"},
		{
			request: `POST /v1/command EVAL "redis.call('DEL', 'a')" 0`, headers: p.confirmed(ann...),
			code: 200, want: "~-ERR ACL failure in script",
		},
		{request: "POST /v1/command CLIENT LIST", headers: ann, code: 200, want: "~-NOPERM"},
		{request: "POST /v1/command?db=1 GET a", headers: ann, code: 403, want: "~NOPERM"},
	})
}

// A session command without FlagAdmin needs no confirmation. So somebody must look at each new one.
func TestSessionCommandsThatOnlyRead(t *testing.T) {
	t.Parallel()
	want := strings.Fields(`
		acl|cat acl|genpass acl|whoami client|list cluster|info cluster|keyslot cluster|links cluster|myid
		cluster|myshardid cluster|nodes cluster|shards cluster|slots command|count command|docs command|getkeys
		command|getkeysandflags command|info command|list config|get echo ft.cursor hotkeys|get info lastsave latency|doctor
		latency|graph latency|histogram latency|history latency|latest memory|doctor memory|malloc-stats
		memory|purge memory|stats module|list ping pubsub|channels pubsub|numpat pubsub|numsub pubsub|shardchannels
		pubsub|shardnumsub redoubt|ready redoubt|status role slowlog|get slowlog|len time`)
	var got []string
	for _, top := range registry.Commands.Rows() {
		for _, spec := range append([]*command.Spec{top}, top.Subcommands...) {
			isListed := spec.Class == command.Session && !spec.Container() && !strings.HasSuffix(spec.Name, "|help")
			if isListed && !spec.NeedsConnection && onlyReads(spec, make([][]byte, 3)) {
				got = append(got, spec.Name)
			}
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("these commands need no confirmation:\n%s\nwant:\n%s", got, want)
	}
}

func TestACommandHasOneLine(t *testing.T) {
	t.Parallel()
	p := start(t, options{})
	p.lines("SET b kept")
	for _, lineBreak := range []string{"\n", "\r\n", "\r", " \n\n "} {
		p.run([]step{
			{request: "POST /v1/command DEL a" + lineBreak + "GET b", headers: p.confirmed(), code: 400, want: "~several lines"},
			{request: "POST /v1/command " + lineBreak + "GET b" + lineBreak, code: 200, want: "$4\r\nkept\r\n"},
		})
	}
}
