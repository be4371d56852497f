package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"redoubt/server/config"
)

func readFile(t testing.TB, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// imageEnvironment returns the environment that the Dockerfile sets.
func imageEnvironment(t *testing.T) []string {
	t.Helper()
	var environ []string
	for _, line := range regexp.MustCompile(`(?m)^ENV (.*)$`).FindAllStringSubmatch(readFile(t, "../../Dockerfile"), -1) {
		environ = append(environ, strings.Fields(line[1])...)
	}
	if environ == nil {
		t.Fatal("the Dockerfile sets no environment")
	}
	return environ
}

// accepted loads the settings of a container and checks its ports.
func accepted(t *testing.T, env, ports []string) *config.Settings {
	t.Helper()
	c, err := config.Load(nil, append(imageEnvironment(t), env...))
	if err != nil {
		t.Fatalf("%q: %v", env, err)
	}
	for _, addr := range []string{c.Addr, c.HTTPAddr, c.PeerAddr} {
		if _, port, _ := strings.Cut(addr, ":"); config.IsLoopback(addr) == slices.Contains(ports, port) {
			t.Errorf("%s listens on %s, but exactly the ports %q must be open", c.ID, addr, ports)
		}
	}
	return c
}

// The image starts without settings, and warns about the consequences.
func TestImageStartsWithoutSettings(t *testing.T) {
	exposed := regexp.MustCompile(`(?m)^EXPOSE (.*)$`).FindStringSubmatch(readFile(t, "../../Dockerfile"))
	for _, tt := range []struct {
		env  []string
		warn bool
	}{{nil, true}, {[]string{"REDOUBT_REQUIREPASS=x"}, false}} {
		c := accepted(t, tt.env, strings.Fields(exposed[1]))
		if got := c.IsOpenToAll(); got != tt.warn {
			t.Errorf("%q: the node is open to all: %v", tt.env, got)
		}
	}
}

func TestComposeFile(t *testing.T) {
	var file struct {
		Services map[string]struct {
			Image, User string
			Environment map[string]string
			Ports       []string
			Volumes     []string
		}
	}
	if err := yaml.Unmarshal([]byte(readFile(t, "../../docker-compose.yml")), &file); err != nil {
		t.Fatal(err)
	}
	targets, nodes := readFile(t, "../../deploy/compose/targets.yml"), 0
	for name, s := range file.Services {
		for _, v := range s.Volumes {
			if source, _, _ := strings.Cut(v, ":"); strings.HasPrefix(source, "./") {
				if _, err := os.Stat("../../" + source); err != nil {
					t.Errorf("%s mounts %s: %v", name, source, err)
				}
			}
		}
		if s.Image != "redoubt:local" {
			continue
		}
		nodes++
		if s.User != "65532:65532" {
			t.Errorf("%s runs as user %q", name, s.User)
		}
		var env []string
		for key, value := range s.Environment {
			env = append(env, key+"="+value)
		}
		c := accepted(t, env, []string{"6379", "7379", "16379"})
		if c.ID != name || len(c.Bootstrap.Members) != 3 {
			t.Errorf("service %s is node %s of %d", name, c.ID, len(c.Bootstrap.Members))
		}
		for _, m := range c.Bootstrap.Members {
			if string(m.ID) != name {
				continue
			}
			// Clients use the published port. Nodes use the name of the service.
			_, port, _ := strings.Cut(m.Addr, ":")
			if want := "127.0.0.1:" + port + ":6379"; !slices.Contains(s.Ports, want) || m.PeerAddr != name+":16379" {
				t.Errorf("%s is announced as %s and %s, its ports are %q", name, m.Addr, m.PeerAddr, s.Ports)
			}
		}
		if !strings.Contains(targets, `"`+name+`:7379"`) {
			t.Errorf("Prometheus does not know of %s", name)
		}
	}
	if nodes != 3 {
		t.Errorf("%d nodes", nodes)
	}
}

// The systemd unit has only settings that exist, and does not restart a node if that would be
// useless.
func TestSystemdUnit(t *testing.T) {
	unit := readFile(t, "../../deploy/redoubt.service")
	start := regexp.MustCompile(`(?m)^ExecStart=.*$`).FindString(unit)
	for _, flag := range regexp.MustCompile(`--([a-z-]+)`).FindAllStringSubmatch(start, -1) {
		if _, ok := config.Find(flag[1]); !ok {
			t.Errorf("--%s is not a setting", flag[1])
		}
	}
	if !strings.Contains(unit, "RestartPreventExitStatus=2 3 4 74\n") || exitUsage != 2 || exitRefused != 3 || exitLevel != 4 || exitDisk != 74 {
		t.Error("the exit codes of the unit are not those of the program")
	}
	if !strings.Contains(start, " --strict-ports") {
		t.Error("a node whose port is in use is restarted until it gets the port")
	}
	if !strings.Contains(unit, "\nStartLimitIntervalSec=0\n") {
		t.Error("a node that waits for disk space is no longer restarted after some attempts")
	}
	if strings.Contains(unit, "\nProcSubset=") {
		t.Error("without /proc/stat there is no process_start_time_seconds, which an alert needs")
	}
	if !strings.Contains(unit, "Environment=GOTRACEBACK=crash\n") {
		t.Error("a node that has crashed, with code 2, is not started again")
	}
}

// Only root can read the files with the password and the secret. systemd copies them for the node,
// which has another user and reads nothing in /etc.
func TestSystemdUnitKeepsSecrets(t *testing.T) {
	unit := readFile(t, "../../deploy/redoubt.service")
	start := regexp.MustCompile(`(?m)^ExecStart=.*$`).FindString(unit)
	if strings.Contains(start, "/etc/") || !strings.Contains(start, " --config ${CREDENTIALS_DIRECTORY}/redoubt.conf ") {
		t.Errorf("the settings are no credential: %s", start)
	}
	for _, file := range []string{"redoubt.conf", "secret"} {
		for _, line := range []string{"LoadCredential=" + file + ":/etc/redoubt/" + file, "#   install -m 0600 -D " + file + " /etc/redoubt/" + file} {
			if !strings.Contains(unit, "\n"+line+"\n") {
				t.Errorf("no line %q", line)
			}
		}
	}
	// Lines from the unit and from docs/operations/START.md.
	const secret = "cluster-secret-file /run/credentials/redoubt.service/secret\n"
	if !strings.Contains(unit, secret) || !strings.Contains(readFile(t, "../../docs/operations/START.md"), "\n"+secret) {
		t.Errorf("the settings have to say %q", secret)
	}
}

// The package starts a single node. If the machine then gets the settings of the member n1, that member
// must refuse the data directory. Otherwise it would serve an empty cluster at its address.
func TestPackagedNodeHasNoNameOfAMember(t *testing.T) {
	file := t.TempDir() + "/redoubt.conf"
	text := strings.Replace(readFile(t, "../../deploy/redoubt.conf"), "\ncluster-secret-file ", "\ncluster-secret ", 1)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := config.Load([]string{"--config", file}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if c.ID != "single" {
		t.Errorf("the node of the package is %s, but the documentation calls it single", c.ID)
	}
}
