package deploy

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// The scripts of the package run in a directory that stands for the root. Commands that would change
// this machine only print their arguments.
func TestScriptsOfTheDebianPackage(t *testing.T) {
	root := t.TempDir()
	shell := func(script string, args ...string) string {
		t.Helper()
		script = strings.NewReplacer("/etc/", root+"/etc/", "/var/", root+"/var/", "/run/", root+"/run/", "/usr/bin/", root+"/bin/", "/proc/", root+"/proc/").Replace(script)
		cmd := exec.Command("sh", append([]string{"-ec", script, "script"}, args...)...)
		cmd.Env = []string{"PATH=" + root + "/bin:" + os.Getenv("PATH")}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%q: %v\n%s", args, err, out)
		}
		return string(out)
	}
	shell(`mkdir -p /etc/redoubt /run/systemd/system /usr/bin/ /proc/net
		for c in useradd systemctl deb-systemd-helper deb-systemd-invoke; do
			printf '#!/bin/sh\necho "+ $*" >&2\n' >/usr/bin/$c && chmod +x /usr/bin/$c
		done`)
	// dpkg runs scripts with their arguments, and returns what they do to the unit.
	dpkg := func(calls ...string) (actions string) {
		t.Helper()
		for _, call := range calls {
			words := strings.Fields(call)
			script, err := os.ReadFile("debian/" + words[0])
			if err != nil {
				t.Fatal(err)
			}
			for line := range strings.Lines(shell(string(script), words[1:]...)) {
				if strings.HasPrefix(line, "+ ") && strings.Contains(line, " redoubt") && !strings.Contains(line, "--system") {
					actions += strings.Fields(line)[1] + " "
				}
			}
		}
		return actions
	}
	expect := func(what, got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("%s: %q, want %q", what, got, want)
		}
	}
	// A node must not take the port of another server while that one restarts.
	for file, content := range map[string]string{
		"/proc/net/tcp":          "   0: 0100007F:18EB 00000000:0000 0A 00000000:00000000",
		"/proc/net/tcp6":         "   0: 00000000000000000000000000000000:18EB 00000000000000000000000000000000:0000 0A 00000000:00000000",
		"/usr/bin/redis-server":  "",
		"/usr/bin/valkey-server": "",
	} {
		shell("echo '" + content + "' >" + file)
		expect("an installation with "+file, dpkg("postinst configure"), "")
		shell("rm " + file)
	}
	shell(`printf '%s\n' '   0: 00000000:0016 00000000:0000 0A' '   1: 0100000A:9C40 0200000A:18EB 01' >/proc/net/tcp`) // sshd, and a client
	expect("the first installation", dpkg("postinst configure"), "enable start ")
	expect("the mode of the secret", shell("stat -c %a /etc/redoubt/secret"), "600\n")
	secret := shell("mkdir -p /var/lib/redoubt && echo data >/var/lib/redoubt/log && cat /etc/redoubt/secret")
	expect("an upgrade", dpkg("prerm upgrade 2", "postrm upgrade 2", "postinst configure 1"), "")
	expect("a removal", dpkg("prerm remove", "postrm remove"), "stop ")
	expect("the secret", shell("cat /etc/redoubt/secret"), secret)
	expect("a purge", dpkg("postrm purge"), "purge ")
	expect("an installation over old data", dpkg("postinst configure"), "")
	expect("the data", shell("cat /var/lib/redoubt/log"), "data\n")
}
