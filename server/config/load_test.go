package config

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"redoubt/raft"
)

const threeNodes = "n1=127.0.0.1:7001@17001,n2=127.0.0.1:7002@17002,n3=127.0.0.1:7003@17003"

func load(t *testing.T, args ...string) *Settings {
	t.Helper()
	c, err := Load(args, nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func writeFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "redoubt.conf")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestDefaults(t *testing.T) {
	c := load(t)
	type outside struct {
		ID, Addr, PeerAddr, HTTPAddr, Announce, DataDir string
		Fsync, ProtectedMode                            bool
		Reads                                           string
		Heartbeat, ElectionTimeout, CommandTimeout      time.Duration
		MaxClients, Databases, ElectionTicks            int
		Tick                                            time.Duration
		MaxBulkBytes                                    int
	}
	got := outside{
		c.ID, c.Addr, c.PeerAddr, c.HTTPAddr, c.Announce, c.DataDir, c.Fsync, c.ProtectedMode, c.Reads,
		c.Heartbeat, c.ElectionTimeout, c.CommandTimeout, c.MaxClients, c.Databases, c.ElectionTicks(), c.Tick(), c.MaxBulkBytes,
	}
	want := outside{
		"n1", "127.0.0.1:6379", "127.0.0.1:16379", "127.0.0.1:7379", "127.0.0.1:6379@16379", "./redoubt-data", true, true, "linearizable",
		30 * time.Millisecond, 150 * time.Millisecond, 2 * time.Second, 10000, 16, 15, 10 * time.Millisecond, 32 << 20,
	}
	if got != want {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
	alone := raft.Configuration{Members: []raft.Member{{ID: "n1", Role: raft.Voter, Addr: "127.0.0.1:6379", PeerAddr: "127.0.0.1:16379"}}}
	if !reflect.DeepEqual(c.Bootstrap, alone) {
		t.Errorf("bootstrap %+v, want this node alone", c.Bootstrap)
	}
	if w := c.Warnings(); len(w) != 0 {
		t.Errorf("the defaults weaken a guarantee: %v", w)
	}
}

func TestPrecedenceAndOrigin(t *testing.T) {
	path := writeFile(t, "# limits\nmaxclients 10\ntimeout 20\ndatabases 2\n")
	c, err := Load(
		[]string{"--config", path, "--maxclients=1000"},
		[]string{"HOME=/", "REDOUBT_MAXCLIENTS=100", "REDOUBT_TIMEOUT=200"})
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name   string
		got    int
		want   int
		origin string
	}{
		{"maxclients", c.MaxClients, 1000, "flag"},
		{"timeout", c.TimeoutSeconds, 200, "environment"},
		{"databases", c.Databases, 2, "file " + path + ":4"},
		{"tcp-keepalive", c.KeepAliveSeconds, 300, "default"},
	} {
		if tt.got != tt.want || c.Origin(tt.name) != tt.origin {
			t.Errorf("%s = %d from %s, want %d from %s", tt.name, tt.got, c.Origin(tt.name), tt.want, tt.origin)
		}
	}
	secret := writeFile(t, "hunter2\n")
	if got := load(t, "--cluster-secret-file", secret).Origin("cluster-secret"); got != "file "+secret {
		t.Errorf("the secret of --cluster-secret-file is from %q", got)
	}
	if c.Origin("peer-addr") != "derived" {
		t.Errorf("peer-addr is %s, want derived", c.Origin("peer-addr"))
	}
}

func TestTheFileMayBeNamedInTheEnvironment(t *testing.T) {
	c, err := Load(nil, []string{"REDOUBT_CONFIG=" + writeFile(t, "id n7\n")})
	if err != nil || c.ID != "n7" {
		t.Errorf("got %v, %v", c, err)
	}
}

// Every setting can be set by a flag, the environment and the file, and the output of config show
// is valid input.
func TestEverySettingHasThreeNames(t *testing.T) {
	sample := map[string]string{
		"addr": "127.0.0.1:7002", "announce": "127.0.0.1:6379@16379", "cluster": threeNodes,
		"cluster-secret": "s", "requirepass": "p", "peer-addr": "127.0.0.1:9", "http-addr": "",
	}
	seen := map[string]bool{}
	for _, s := range Rows() {
		if seen[s.Name] {
			t.Errorf("%s is in the table twice", s.Name)
		}
		seen[s.Name] = true
		if s.Name == "config" || s.Name == "cluster-secret-file" {
			continue // they need a file, and have separate tests
		}
		want, ok := sample[s.Name]
		if !ok {
			want = load(t).Text(s)
		}
		for source, read := range map[string]func() (*Settings, error){
			"flag with space": func() (*Settings, error) { return Load([]string{"--" + s.Name, want}, nil) },
			"flag with =":     func() (*Settings, error) { return Load([]string{"--" + s.Name + "=" + want}, nil) },
			"environment":     func() (*Settings, error) { return Load(nil, []string{EnvName(s.Name) + "=" + want}) },
			"file": func() (*Settings, error) {
				return Load([]string{"--config", writeFile(t, s.Name+` "`+want+`"`)}, nil)
			},
		} {
			c, err := read()
			if s.Name == "cluster" && err != nil && strings.Contains(err.Error(), "needs --id") {
				continue // the value was read, but another setting is missing
			}
			if err != nil {
				t.Errorf("%s by %s: %v", s.Name, source, err)
				continue
			}
			if got := c.Text(s); got != want || !c.Given(s.Name) {
				t.Errorf("%s by %s: %q from %s, want %q", s.Name, source, got, c.Origin(s.Name), want)
			}
		}
	}
}

func TestSwitchWithoutValueMeansYes(t *testing.T) {
	for _, tt := range []struct {
		args  []string
		pprof bool
	}{
		{[]string{"--pprof"}, true},
		{[]string{"--pprof", "--id", "n2"}, true},
		{[]string{"--pprof", "no"}, false},
		{[]string{"--pprof=false"}, false},
		{[]string{"--pprof", "--pprof=no"}, false},
	} {
		if got := load(t, tt.args...).Pprof; got != tt.pprof {
			t.Errorf("%v: pprof %v, want %v", tt.args, got, tt.pprof)
		}
	}
}

func TestAddresses(t *testing.T) {
	tests := []struct {
		name                                      string
		args                                      []string
		addr, peerAddr, httpAddr, announce, reach string
	}{
		{"ports follow --addr", []string{"--addr", "127.0.0.1:7001"},
			"127.0.0.1:7001", "127.0.0.1:17001", "127.0.0.1:8001", "127.0.0.1:7001@17001", "127.0.0.1:7001"},
		{"all from --cluster", []string{"--id", "n2", "--cluster", threeNodes},
			"127.0.0.1:7002", "127.0.0.1:17002", "127.0.0.1:8002", "127.0.0.1:7002@17002", "127.0.0.1:7002"},
		{"bus port from --cluster, host from --addr",
			[]string{"--id", "a", "--cluster", "a=db1:7001@9001", "--addr", "0.0.0.0:7001", "--protected-mode", "no"},
			"0.0.0.0:7001", "0.0.0.0:9001", "127.0.0.1:8001", "db1:7001@9001", "db1:7001"},
		{"IPv6", []string{"--id", "a", "--cluster", "a=[::1]:7001"},
			"[::1]:7001", "[::1]:17001", "[::1]:8001", "[::1]:7001@17001", "[::1]:7001"},
		{"any address is announced as this machine", []string{"--addr", ":7001", "--protected-mode", "no"},
			":7001", "127.0.0.1:17001", "127.0.0.1:8001", "127.0.0.1:7001@17001", "127.0.0.1:7001"},
		{"announced behind a NAT", []string{"--announce", "db1:1@2"},
			"127.0.0.1:6379", "127.0.0.1:16379", "127.0.0.1:7379", "db1:1@2", "db1:1"},
		{"any free port", []string{"--addr", "127.0.0.1:0"},
			"127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0@0", "127.0.0.1:0"},
		{"high port", []string{"--addr", "127.0.0.1:65000", "--peer-addr", "127.0.0.1:65001", "--http-addr", ""},
			"127.0.0.1:65000", "127.0.0.1:65001", "", "127.0.0.1:65000@65001", "127.0.0.1:65000"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			c := load(t, tt.args...)
			var reach string
			for _, m := range c.Bootstrap.Members {
				if string(m.ID) == c.ID {
					reach = m.Addr
				}
			}
			got := []string{c.Addr, c.PeerAddr, c.HTTPAddr, c.Announce, reach}
			if want := []string{tt.addr, tt.peerAddr, tt.httpAddr, tt.announce, tt.reach}; !slices.Equal(got, want) {
				t.Errorf("got  %q\nwant %q", got, want)
			}
		})
	}
}

func TestParseCluster(t *testing.T) {
	conf, err := ParseCluster("n3=10.0.0.3:7003, n1=h:7001@9001,n2=[fd00::2]:7002,n4=localhost:7004@n4:7004,n5=h:7005@[fd00::5]:9")
	if err != nil {
		t.Fatal(err)
	}
	want := raft.Configuration{Members: []raft.Member{
		{ID: "n1", Role: raft.Voter, Addr: "h:7001", PeerAddr: "h:9001"},
		{ID: "n2", Role: raft.Voter, Addr: "[fd00::2]:7002", PeerAddr: "[fd00::2]:17002"},
		{ID: "n3", Role: raft.Voter, Addr: "10.0.0.3:7003", PeerAddr: "10.0.0.3:17003"},
		{ID: "n4", Role: raft.Voter, Addr: "localhost:7004", PeerAddr: "n4:7004"},
		{ID: "n5", Role: raft.Voter, Addr: "h:7005", PeerAddr: "[fd00::5]:9"},
	}}
	if !reflect.DeepEqual(conf, want) {
		t.Errorf("got  %+v\nwant %+v", conf, want)
	}
	for _, m := range conf.Members {
		form := AnnouncedForm(m)
		addr, peerAddr, err := ParseAnnounced(form)
		if err != nil || addr != m.Addr || peerAddr != m.PeerAddr {
			t.Errorf("%s is read as %s and %s (%v)", form, addr, peerAddr, err)
		}
	}
	for _, tt := range []struct{ list, want string }{
		{"n1", "not of the form ID=HOST:PORT"},
		{"n1=", "not of the form HOST:PORT"},
		{"n1=" + strings.Repeat("h", 600) + ":7001", "at most 527 bytes"},
		{"n1=h:7001,", "not of the form ID="},
		{"=h:7001", "not a valid name for a node"},
		{"n 1=h:7001", "not a valid name for a node"},
		{"n1=h", "not of the form HOST:PORT"},
		{"n1=h:x", `"x" is not a port`},
		{"n1=h:70000", `"70000" is not a port`},
		{"n1=h:7001@", "is not a port"},
		{"n1=h:7001@7001", "need two ports"},
		{"n1=h:7001@h:7001", "need two ports"},
		{"n1=h:7001@:9", "need a host they can reach behind the @"},
		{"n1=h:7001@0.0.0.0:9", "need a host they can reach behind the @"},
		{"n1=h:7001@p:", "is not a port"},
		{"n1=h:60000", "write h:60000@BUSPORT"},
		{"n1=:7001", "need a host"},
		{"n1=0.0.0.0:7001", "need a host"},
		{"n1=h:0", "need the port itself"},
		{"n1=h:7001,n1=h:7002", "n1 is in the list twice"},
		{"n1=h:7001,n2=h:7001", "h:7001 is in the list twice"},
		{"n1=h:7001@9,n2=h:7002@9", "h:9 is in the list twice"},
		{"n1=h:7001@9,n2=h:9", "h:9 is in the list twice"},
	} {
		if _, err := ParseCluster(tt.list); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%q: %v, want …%s…", tt.list, err, tt.want)
		}
	}
}

func TestRefusals(t *testing.T) {
	secret := writeFile(t, "s3cret\n")
	empty := writeFile(t, "\n")
	users := writeFile(t, "user default off\nuser ann on >secret ~* &* +@all\n")
	tests := []struct {
		args string
		want string // "" = accepted
	}{
		// protected mode
		{"--addr 0.0.0.0:6379 --peer-addr 127.0.0.1:16379", "set --requirepass"},
		{"--addr 0.0.0.0:6379 --peer-addr 127.0.0.1:16379 --requirepass x", ""},
		{"--addr 0.0.0.0:6379 --requirepass x", ""},
		{"--addr 0.0.0.0:6379 --requirepass x --announce db1:6379", "set --cluster-secret-file"},
		{"--addr 10.0.0.1:6379 --requirepass x", ""},
		{"--addr 10.0.0.1:6379 --requirepass x --announce 10.0.0.1:6379", "set --cluster-secret-file"},
		{"--addr 0.0.0.0:6379 --requirepass x --cluster-secret y", ""},
		{"--addr 0.0.0.0:6379 --requirepass x --cluster-secret-file " + secret, ""},
		{"--addr 0.0.0.0:6379 --protected-mode no", ""},
		{"--addr :6379 --cluster-secret y", "set --requirepass"},
		{"--addr db1.example:6379 --cluster-secret y", "set --requirepass"},
		{"--addr localhost:6379", ""},
		{"--addr [::1]:6379", ""},
		{"--http-addr 0.0.0.0:8001", "--http-addr 0.0.0.0:8001 can be reached from other machines and there is no password"},
		{"--http-addr 0.0.0.0:8001 --requirepass x", ""},
		{"--http-addr 0.0.0.0:8001 --protected-mode no", ""},
		{"--addr 0.0.0.0:6379 --aclfile " + users, ""},
		{"--http-addr 0.0.0.0:8001 --aclfile " + users, ""},
		{"--cluster-addr 0.0.0.0:7101 --aclfile " + users, ""},
		{"--pprof --http-addr 0.0.0.0:8001 --requirepass x", "memory contents"},
		{"--pprof --http-addr 0.0.0.0:8001 --protected-mode no", ""},
		// cluster
		{"--cluster " + threeNodes, "--cluster needs --id, to say which of the members this node is: n1, n2, n3"},
		{"--id n4 --cluster " + threeNodes, "--id n4 is not in --cluster, which has n1, n2, n3"},
		{"--id n4 --join 127.0.0.1:7001 --cluster " + threeNodes, ""},
		{"--id n4 --join 127.0.0.1:7001,127.0.0.1:7002", ""},
		{"--join 127.0.0.1:7001", "--join needs --id"},
		{"--id n4 --join nowhere", "--join: \"nowhere\" is not of the form HOST:PORT"},
		{"--id n4 --join 127.0.0.1:0", "--join: 127.0.0.1:0 has no port"},
		{"--id n4 --join 127.0.0.1:7001 --addr 127.0.0.1:0", "--join needs --announce"},
		{"--id n4 --join db1:6379", "the nodes there cannot reach this one at 127.0.0.1:16379: set --announce and --peer-addr"},
		{"--id n4 --join db1:6379 --announce db4:6379", ""},
		{"--id n1 --cluster n1", "--cluster: \"n1\" is not of the form"},
		{"--id n1 --announce h:1@2 --cluster " + threeNodes, "differs from this node's own address"},
		{"--id n1 --announce 127.0.0.1:7001@17001 --cluster " + threeNodes, ""},
		{"--id ../n1", "not a valid name for a node"},
		{"--id=", "not a valid name for a node"},
		{"--cluster-secret a --cluster-secret-file " + secret, "cannot both be set"},
		{"--cluster-secret-file " + secret + ".missing", "no such file"},
		{"--cluster-secret-file " + empty, "contains no secret"},
		// addresses
		{"--addr 6379", "not of the form HOST:PORT"},
		{"--addr 127.0.0.1:60000", "--peer-addr must be set"},
		{"--addr 127.0.0.1:65000 --peer-addr 127.0.0.1:1", "--http-addr must be set"},
		{"--peer-addr nonsense", "--peer-addr: \"nonsense\""},
		{"--http-addr nonsense", "--http-addr: \"nonsense\""},
		{"--peer-addr 127.0.0.1:6379", "--addr and --peer-addr use the same port 6379"},
		{"--http-addr 127.0.0.1:16379", "--peer-addr and --http-addr use the same port"},
		{"--announce 0.0.0.0:1", "need a host they can reach"},
		// values
		{"--maxclients many", "--maxclients: \"many\" is not a whole number"},
		{"--maxclients 0", "not between 1 and"},
		{"--maxmemory 10x", "is not a size"},
		{"--maxmemory 10kmb", "is not a size"},
		{"--maxmemory -1", "is not a size"},
		{"--maxmemory 99999999999gb", "too large"},
		{"--maxmemory-clients 101%", "neither a size"},
		{"--proto-max-bulk-len 1gb", "more than the maximum of 512mb"},
		{"--proto-max-bulk-len 1", "less than the minimum"},
		{"--fsync maybe", "neither yes nor no"},
		{"--reads stale", "none of linearizable, lease, local"},
		{"--heartbeat 30", "write 30ms"},
		{"--heartbeat 1us", "not between 3ms and 10s"},
		{"--client-output-buffer-limit pubsub 1 2", "Wrong number of arguments"},
		{"--client-output-buffer-limit 1x", "Write 256mb, or normal"},
		// combinations
		{"--heartbeat 100ms", "less than three times --heartbeat"},
		{"--command-timeout 200ms", "less than twice --election-timeout"},
		{"--client-query-buffer-limit 1mb", "could never arrive"},
		{"--pprof --http-addr=", "--pprof needs --http-addr"},
		{"--data-dir=", "--data-dir must not be empty"},
		// names
		{"--requirepas x", "--requirepas: no such setting; did you mean one of requirepass, requirepass-second?"},
		{"--election 1s", "did you mean election-timeout?"},
		{"--rename-command FLUSHALL x", "no such setting; deny the command with a rule"},
		{"--zzzzzzzz x", "--zzzzzzzz: no such setting"},
		{"--id", "--id needs a value: --id NAME"},
		{"--id --addr x", "--id needs a value"},
		{"-addr x", "did you mean --addr?"},
		{"redoubt.conf", "settings are written --name value"},
		{"--config " + secret + ".missing", "reading the file of --config"},
	}
	for _, tt := range tests {
		_, err := Load(strings.Fields(tt.args), nil)
		switch {
		case tt.want == "" && err != nil:
			t.Errorf("%s: %v", tt.args, err)
		case tt.want != "" && err == nil:
			t.Errorf("%s: accepted, want …%s…", tt.args, tt.want)
		case tt.want != "" && !strings.Contains(err.Error(), tt.want):
			t.Errorf("%s: %v, want …%s…", tt.args, err, tt.want)
		}
	}
}

func TestAllErrorsAreReportedTogether(t *testing.T) {
	_, err := Load(strings.Fields("--addr 10.0.0.1:6379 --peer-addr 10.0.0.1:16379 --heartbeat 1s --command-timeout 20ms"), nil)
	if n := len(strings.Split(err.Error(), "\n")); n != 4 {
		t.Errorf("%d complaints, want 4 (password, secret, heartbeat, command timeout):\n%v", n, err)
	}
}

// Redis has a directive with the name user.
func TestTheUserOfTheToolsIsNoSetting(t *testing.T) {
	s, err := Load(nil, []string{"REDOUBT_USER=admin"})
	if err != nil || s.Given("user") {
		t.Errorf("the node takes REDOUBT_USER for a setting (%v)", err)
	}
}

func TestEnvironment(t *testing.T) {
	tests := []struct{ env, want string }{
		{"REDOUBT_DATADIR=x", "environment variable REDOUBT_DATADIR: no such setting; did you mean data-dir?"},
		{"REDOUBT_MAXCLIENTS=x", "environment variable REDOUBT_MAXCLIENTS: \"x\" is not a whole number"},
		{"redoubt_maxclients=x", ""},
		// These are for the tools.
		{"REDOUBT_PASSWORD=secret", ""},
		{"REDOUBT_FOLLOW_TO=redis://old", ""},
		// Kubernetes sets these for Services called redoubt and redoubt-headless.
		{"REDOUBT_SERVICE_HOST=10.0.0.1", ""},
		{"REDOUBT_SERVICE_PORT_RESP=6379", ""},
		{"REDOUBT_PORT=tcp://10.0.0.1:6379", ""},
		{"REDOUBT_HEADLESS_PORT_6379_TCP_ADDR=10.0.0.1", ""},
		{"REDOUBT_PORT=63790x", "REDOUBT_PORT: argument couldn't be parsed into an integer"},
	}
	for _, tt := range tests {
		_, err := Load(nil, []string{tt.env})
		if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s: %v, want %q", tt.env, err, tt.want)
		}
	}
}

func TestTicks(t *testing.T) {
	for _, tt := range []struct {
		args  string
		tick  time.Duration
		ticks int
	}{
		{"", 10 * time.Millisecond, 15},
		{"--heartbeat 50ms --election-timeout 500ms", 50 * time.Millisecond / 3, 31},
		{"--heartbeat 3ms --election-timeout 10ms", time.Millisecond, 10},
	} {
		c := load(t, strings.Fields(tt.args)...)
		if c.Tick() != tt.tick || c.ElectionTicks() != tt.ticks {
			t.Errorf("%q: %d ticks of %s, want %d of %s", tt.args, c.ElectionTicks(), c.Tick(), tt.ticks, tt.tick)
		}
		if time.Duration(c.ElectionTicks())*c.Tick() < c.ElectionTimeout {
			t.Errorf("%q: the ticks are shorter than the election timeout", tt.args)
		}
	}
}

func TestIsOpenToAll(t *testing.T) {
	for args, want := range map[string]bool{
		"--addr 0.0.0.0:1 --protected-mode no":                 true,
		"--http-addr 0.0.0.0:1 --protected-mode no":            true,
		"--addr 0.0.0.0:1 --protected-mode no --requirepass x": false,
		"--protected-mode no":                                  false,
	} {
		if got := load(t, strings.Fields(args)...).IsOpenToAll(); got != want {
			t.Errorf("%s: %v", args, got)
		}
	}
}

func TestWarnings(t *testing.T) {
	for _, tt := range []struct{ args, want string }{
		{"--fsync no", "fsync is off"},
		{"--reads local", "may return old values"},
		{"--reads lease", "if a clock stops"},
		{"--peer-addr 0.0.0.0:1 --protected-mode no", "no cluster secret: "},
		{"--id a --cluster a=127.0.0.1:1,b=127.0.0.1:2", "2 voters tolerate no more failures than 1"},
		{"--heartbeat 5ms --election-timeout 20ms", "election timeout is short"},
	} {
		w := load(t, strings.Fields(tt.args)...).Warnings()
		if len(w) != 1 || !strings.Contains(w[0], tt.want) {
			t.Errorf("%s: %q, want one: …%s…", tt.args, w, tt.want)
		}
	}
}

func TestShownInConfigGet(t *testing.T) {
	c := load(t, "--masterauth", "hunter2", "--cluster-secret", "hunter3", "--fsync", "no")
	got := c.Parameters()
	for name, value := range got {
		if strings.Contains(value, "hunter") {
			t.Errorf("%s shows a secret", name)
		}
	}
	for name, want := range map[string]string{
		"appendfsync": "no", "port": "6379", "bind": "127.0.0.1", "dir": inWorkingDir(t, "redoubt-data"),
		"election-timeout": "150ms", "reads": "linearizable", "snapshot-bytes": "64mb",
	} {
		if v, ok := got[name]; !ok || v != want {
			t.Errorf("%s = %q, want %q", name, v, want)
		}
	}
}

// One setting is enough for a long value. A limit for commands that the user has chosen stays.
func TestQueryLimitFollowsTheLimitOfArguments(t *testing.T) {
	for _, tt := range []struct {
		flags, configSet string
		wantMB           int
	}{
		{"--proto-max-bulk-len 1mb", "", 48},
		{"--proto-max-bulk-len 512mb", "", 528},
		{"--proto-max-bulk-len 512mb --client-query-buffer-limit 1gb", "", 1024},
		{"", "512mb", 528},
		{"--proto-max-bulk-len 512mb", "1mb", 48},
		{"--client-query-buffer-limit 40mb", "512mb", 40},
	} {
		v := load(t, strings.Fields(tt.flags)...)
		if tt.configSet != "" {
			v.SetParameter("proto-max-bulk-len", tt.configSet)
		}
		if v.MaxQueryBytes != tt.wantMB<<20 {
			t.Errorf("%+v: the limit is %d MB", tt, v.MaxQueryBytes>>20)
		}
	}
}

func TestServerSettings(t *testing.T) {
	v := load(t, strings.Fields(`--requirepass p --protected-mode no --maxclients 7 --maxmemory 1kb --timeout 8
		--tcp-keepalive 9 --proto-max-bulk-len 2kb --client-query-buffer-limit 16kb --client-output-buffer-limit 3kb
		--maxmemory-clients 4% --databases 4 --slowlog-log-slower-than -1 --slowlog-max-len 5 --latency-monitor-threshold 6
		--tracking-table-max-keys 9`)...)
	got := []any{v.RequirePass, v.ProtectedMode, v.MaxClients, v.MaxMemoryBytes, v.TimeoutSeconds, v.KeepAliveSeconds,
		v.MaxBulkBytes, v.MaxQueryBytes, v.Output, v.ClientMemory, v.Databases, v.SlowerThanMicros, v.SlowlogMaxLen, v.LatencyThresholdMs,
		v.TrackingMaxKeys}
	want := []any{"p", false, 7, int64(1024), 8, 9, 2048, 16384,
		OutputLimits{Normal: OutputLimit{HardBytes: 3072}, Pubsub: Default().Output.Pubsub}, ClientMemory{Percent: 4}, 4, -1, 5, 6, 9}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestShownSettingsHideSecrets(t *testing.T) {
	var b bytes.Buffer
	load(t, "--requirepass", "hunter2", "--cluster-secret", "hunter3").Show(&b)
	if strings.Contains(b.String(), "hunter") {
		t.Errorf("a secret is shown:\n%s", b.String())
	}
	if n := len(strings.Split(strings.TrimSpace(b.String()), "\n")); n != len(Rows()) {
		t.Errorf("%d lines for %d settings", n, len(Rows()))
	}
}

func inWorkingDir(t *testing.T, name string) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, name)
}

func TestOnlyTheDefaultOfSnapshotBytesIsStretched(t *testing.T) {
	dir := t.TempDir()
	byDefault, given := load(t, "--data-dir", dir), load(t, "--data-dir", dir, "--snapshot-bytes", "64mb")
	if volume, ok := given.StatVolume(); !ok || volume.Type == TmpfsMagic {
		t.Skip("the log would take memory here")
	}
	byDefault.FitVolume()
	given.FitVolume()
	if !byDefault.StretchesLog || given.StretchesLog {
		t.Errorf("stretched by default: %v; with the setting: %v", byDefault.StretchesLog, given.StretchesLog)
	}
}
