package client

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestHistoryFileHasNoSecrets(t *testing.T) {
	path := filepath.Join(t.TempDir(), "history")
	harmless := []string{"get auth:1", "config set maxmemory 1gb", "acl whoami", "hello 3"}
	secret := []string{
		"AUTH pw", ` "auth" anna pw`, `auth "pw`, "2 auth pw", "hello 3 AUTH anna pw", "acl setuser anna >pw",
		"config set maxmemory 1gb requirepass pw", "CONFIG SET masterauth pw", "config set cluster-secret pw",
		"config set http-token pw", "migrate host 1 k 0 1 auth2 anna pw", "sentinel set m auth-pass pw",
		"redoubt once a 1 config set requirepass-second pw", "set url redis://anna:pw@host",
	}
	h := loadHistory(path)
	for _, line := range slices.Concat(secret, harmless, []string{"hello 3", " "}) {
		h.Add(line)
	}
	if want := slices.Concat(secret, harmless); !slices.Equal(h.lines, want) {
		t.Errorf("this run remembers %q, want %q", h.lines, want)
	}
	if got := loadHistory(path).lines; !slices.Equal(got, harmless) {
		t.Errorf("the next run remembers %q, want %q", got, harmless)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("others can read the file: %v, %v", info, err)
	}
}

func TestHistoryFileIsBounded(t *testing.T) {
	path := filepath.Join(t.TempDir(), "history")
	check(t, os.WriteFile(path, []byte(strings.Repeat("old\n", 2*keptLines)+"new\n"), 0o600))
	loadHistory(path)
	if h := loadHistory(path); h.Len() != keptLines || h.At(0) != "new" {
		t.Errorf("%d lines, the newest is %q", h.Len(), h.At(0))
	}
}

func TestCompletion(t *testing.T) {
	for line, want := range map[string]string{
		"hgeta": "hgetall ", "HGETA": "HGETALL ", "config res": "config resetstat ", "zunio": "zunion", "xyz": "",
	} {
		if got, _, _ := complete(line, len(line), '\t'); got != want {
			t.Errorf("%q becomes %q, want %q", line, got, want)
		}
	}
}

func TestHelp(t *testing.T) {
	for topic, want := range map[string]string{
		"": "help COMMAND", "get": "GET key\n", "CONFIG": "CONFIG SET ", "config get": "CONFIG GET ",
		"@list": "LPUSH key", "nonsense": "no such command",
	} {
		if got := helpText(strings.Fields(topic)); !strings.Contains(got, want) {
			t.Errorf("help %s lacks %q:\n%s", topic, want, got)
		}
	}
}
