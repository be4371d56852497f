package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"redoubt/internal/tlsconf"
	"redoubt/resp"
)

// asRedis takes a line as a shell does. Its first words may be variables.
func asRedis(line, stdin string) (*Settings, error) {
	var environ, args []string
	words, _ := resp.SplitWords([]byte(line))
	for _, word := range words {
		if strings.HasPrefix(string(word), EnvPrefix) {
			environ = append(environ, string(word))
		} else {
			args = append(args, string(word))
		}
	}
	return container{root: "/no/files", workDir: "/data"}.load(args, environ, strings.NewReader(stdin))
}

func TestCommandLineOfRedis(t *testing.T) {
	included := writeFile(t, "timeout 7\n")
	file := writeFile(t, "requirepass a\nrequirepass b\nprotected-mode yes\ndir /usr\ninclude "+included)
	for _, tt := range []struct{ line, name, want string }{
		{"", "dir", inWorkingDir(t, ".")},
		{"FILE", "requirepass", "b"},
		{"FILE", "timeout", "7"},
		{"FILE --requirepass c", "requirepass", "c"},
		{"FILE -", "maxclients", "5"},
		{"- --port 1", "maxclients", "5"},
		{`--save "" --appendonly no "--requirepass x"`, "requirepass", "x"},
		{`"--requirepass 'x y'"`, "requirepass", "x y"},
		{`--requirepass "x y=z"`, "requirepass", "x y=z"},
		{"--requirepass --x --port 1", "requirepass", "--x"},
		{"--save --port 1", "port", "1"},
		{`--save "60 1"`, "save", "60 1"},
		{"--MAXCLIENTS=9", "maxclients", "9"},
		{"--primaryuser u", "masteruser", "u"},
		{"--dir /usr --unixsocket s", "unixsocket", "/usr/s"},
		{"--dir /usr --dir lib --dir ../bin", "dir", "/usr/bin"},
		{"--lazyexpire-nested-arbitrary-keys no", "lazyexpire-nested-arbitrary-keys", "no"},
		{`'--requirepass "\a\b"'`, "requirepass", "\a\b"},
		{`'--requirepass a"b c"'`, "requirepass", "ab c"},
		{`'--requirepass a"b'`, "requirepass", `a"b`},
		{`--requirepass "a b" '--user default on >"a b"'`, "requirepass", "a b"},
		{`--requirepass c '--user default on >"a b" >c <"a b"'`, "requirepass", "c"},
		{"--appendonly no", "appendonly", "yes"},
		{`--save '""' --replicaof no one --replica-priority 0`, "save", ""},
		{"--proto-max-bulk-len 1gb", "proto-max-bulk-len", "536870912"},
		{"--client-query-buffer-limit 1mb", "proto-max-bulk-len", "1048576"},
		{"--dir " + filepath.Dir(included) + " --include *.conf", "timeout", "7"},
		{"--requirepass old --user default on >new", "requirepass", "old"},
		{"REDOUBT_DEFAULTS=container", "dir", "/data"},
		{"REDOUBT_DEFAULTS=container", "protected-mode", "no"},
		{"REDOUBT_DEFAULTS=container FILE", "dir", "/usr"},
		{"REDOUBT_DEFAULTS=container FILE", "protected-mode", "yes"},
	} {
		s, err := asRedis(strings.ReplaceAll(tt.line, "FILE", file), "maxclients 5")
		if err != nil {
			t.Errorf("%s: %v", tt.line, err)
		} else if got := s.Parameters()[tt.name]; got != tt.want {
			t.Errorf("%s: %s is %q, want %q", tt.line, tt.name, got, tt.want)
		}
	}
}

func TestRefusedCommandLinesOfRedis(t *testing.T) {
	circle := filepath.Join(t.TempDir(), "*")
	check(t, os.WriteFile(strings.Replace(circle, "*", "a", 1), []byte("include "+circle), 0o600))
	for line, want := range map[string]string{
		"--requirepass":                          "takes one value, not 0",
		"--requirepass hunter2 hunter2":          "takes one value, not 2",
		`"--requirepass 'hunter2"`:               "--requirepass cannot be read",
		"--replicaof host 6379":                  "redoubt import",
		"--loadmodule /json.so":                  "has no modules",
		`--rename-command flushall ""`:           "-flushall",
		`--bind ""`:                              "only with unixsocket",
		"--sentinel":                             "sentinel-names",
		"--user a on >hunter2 +nonsense":         "Unknown command",
		"--user a --aclfile f":                   "exclude each other",
		"--include " + circle:                    "include each other",
		"/dev/null --daemonize yes":              "must be a regular file",
		"--include /nothing":                     "no such file",
		"--http-addr :1":                         "there is no password",
		"--peer-addr :1":                         "there is no secret",
		writeFile(t, "first 1\nport 1\nthird 1"): ":1: first: no such setting",
		writeFile(t, "port 1\nsecond 1\nhz x"):   ":3: hz: argument couldn't be parsed",
	} {
		_, err := asRedis(line, "")
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v, want …%s…", line, err, want)
		}
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A node opens what Redis would open. Other ports need a setting.
func TestPortsAreThoseOfRedis(t *testing.T) {
	authority, err := tlsconf.NewAuthority(t.TempDir())
	check(t, err)
	files, err := authority.Issue("n1", time.Hour, "localhost")
	check(t, err)
	certificates := " --tls-cert-file " + files.Cert + " --tls-key-file " + files.Key + " --tls-ca-cert-file " + files.CA
	for line, want := range map[string]string{
		"":                                "tcp :6379",
		"--port 60000":                    "tcp :60000",
		"--bind 0.0.0.0":                  "tcp4 0.0.0.0:6379",
		"--bind -::1 127.0.0.1 10.0.0.1":  "tcp4 127.0.0.1:6379, tcp6 [::1]:6379 optional, tcp4 10.0.0.1:6379",
		"--bind * -::* --port 1":          "tcp4 0.0.0.0:1, tcp6 [::]:1 optional",
		"--bind * ::1 --addr 127.0.0.1:1": "tcp 127.0.0.1:1",
		"--bind -10.1.1.1 -127.0.0.1":     "tcp4 10.1.1.1:6379 optional, tcp4 127.0.0.1:6379 optional",
		`--bind "" --unixsocket /s`:       "unix /s",
		`--bind "" --unixsocket /s --tls-port 2` + certificates: "unix /s",
		"--peer-addr 127.0.0.1:2":                               "tcp :6379, peers 127.0.0.1:2, HTTP 127.0.0.1:7379",
		"--announce 127.0.0.1:6379":                             "tcp :6379, peers 127.0.0.1:16379, HTTP 127.0.0.1:7379",
		"--announce a:6379 --cluster-secret s":                  "tcp :6379, peers :16379, HTTP 127.0.0.1:7379",
		"--unixsocket /s":                                       "tcp :6379, unix /s",
		"--port 0 --unixsocket /s":                              "unix /s",
		"--port 0 --tls-port 2" + certificates:                  "tcp :2 TLS",
		"--bind ::1 --tls-port 2" + certificates:                "tcp6 [::1]:6379, tcp6 [::1]:2 TLS",
		"--port 1" + certificates:                               "tcp :1",
		"--http-addr 127.0.0.1:3":                               "tcp :6379, HTTP 127.0.0.1:3",
		"REDOUBT_DEFAULTS=container --bind ::1":                 "tcp6 [::1]:6379",
		"--id a --cluster a=127.0.0.1:1":                        "tcp 127.0.0.1:1, peers 127.0.0.1:10001, HTTP 127.0.0.1:1001",
	} {
		s, err := asRedis(line, "")
		if err != nil {
			t.Errorf("%s: %v", line, err)
			continue
		}
		var got []string
		for _, p := range s.ClientPorts() {
			notes := map[bool]string{true: " optional"}[p.IsOptional] + map[string]string{tlsconf.Yes: " TLS"}[p.TLS]
			got = append(got, fmt.Sprint(p.Network, " ", p.Addr, notes))
		}
		if !s.HasNoPeers {
			got = append(got, "peers "+s.PeerAddr)
		}
		if s.HTTPAddr != "" {
			got = append(got, "HTTP "+s.HTTPAddr)
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s:\n got %s\nwant %s", line, strings.Join(got, ", "), want)
		}
	}
}

func TestAskingForLessGetsOneLine(t *testing.T) {
	s, err := asRedis(`--appendonly no --save ""`, "")
	check(t, err)
	if all := strings.Join(s.Warnings(), "\n"); strings.Count(all, "do not turn persistence off") != 1 {
		t.Errorf("the warnings are:\n%s", all)
	}
}

func TestUsersOfNewerServers(t *testing.T) {
	load(t, "--aclfile", writeFile(t, `# the application
		user default on nopass sanitize-payload ~* &* alldbs +@all
		user a -cluster|flushslot -commandlog -client|capa -hotkeys|get -VADD -@json -@search +ft.search`))
	for _, rule := range []string{"db=0", "resetdbs", "-@nonsense", "-nonsense.get"} {
		if _, err := CheckUsers(writeFile(t, "user a "+rule)); err == nil {
			t.Errorf("%s is accepted", rule)
		}
	}
}

func TestIncludeMatchesAsTheShellDoes(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "[dir]")
	files{".old": "", "a": "", "x": "", "-": "", "]": "", "[b": "", "sub/f": "", ".sub/f": ""}.writeTo(t, dir)
	for pattern, want := range map[string]string{
		"?": "- ] a x", ".o*": ".old", "[!x]": "- ] a", "[^a]": "- ] x", "b*": "", "*/f": "sub/f", "none/*": "",
		"[a-c_-]": "- a", "[-x]": "- x", "[]a]": "] a", "[!]-]": "a x", "[*": "[b", `\[?`: "[b", "sub/../[a]": "a",
	} {
		paths, err := glob(dir, pattern)
		if got := strings.ReplaceAll(strings.Join(paths, " "), dir+"/", ""); got != want || err != nil {
			t.Errorf("%s matches %q, %v; want %q", pattern, got, err, want)
		}
	}
}

// The files may have the password.
func TestIncludeDoesNotMissFilesInSilence(t *testing.T) {
	dir := t.TempDir()
	s, err := asRedis("--include "+dir+"/*.conf", "")
	check(t, err)
	if all := strings.Join(s.Warnings(), "\n"); !strings.Contains(all, "no file matches") {
		t.Errorf("the warnings are:\n%s", all)
	}
	check(t, os.Symlink("circle", filepath.Join(dir, "circle")))
	if _, err := asRedis("--include "+dir+"/circle/*.conf", ""); err == nil {
		t.Error("a directory that cannot be read is no error")
	}
}
