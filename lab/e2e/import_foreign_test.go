package e2e

import (
	"bytes"
	"compress/gzip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"redoubt/resp/redistest"
)

// rdbWith returns a file without a checksum.
func rdbWith(version, body string) []byte {
	return []byte("REDIS" + version + "\xfe\x00" + body + "\xff\x00\x00\x00\x00\x00\x00\x00\x00")
}

// What redoubt cannot keep of a file is named, by an import and at the start.
func TestForeignPartsOfAFile(t *testing.T) {
	t.Parallel()
	const set = "\x02\x01k\x01\x01m"
	const expiry = "\xfa\x13keydb-subexpire-key\x01m\xfa\x14keydb-subexpire-when\x0d1700000000000"
	for name, test := range map[string]struct {
		file      []byte
		named     string
		isRefused bool
	}{
		"a member of KeyDB that expires": {rdbWith("0009", set+expiry), `EXPIREMEMBER of KeyDB (1, the first in the key "k")`, true},
		"metadata that a module needs":   {rdbWith("0013", "\xf3\x01\x08\x83\x10\x00\x02\x05\x00"+set), "class ABCD", true},
		"metadata that may be ignored":   {rdbWith("0013", "\xf3\x01\x09\x83\x10\x00\x02\x05\x00"+set), "class ABCD", false},
		"a field of a provider":          {rdbWith("0009", "\xfa\x04zone\x01a"+set), `"zone"`, false},
	} {
		t.Run(name, func(t *testing.T) {
			s, p := newStandIn(t), nodeAlone(t)
			check(t, os.WriteFile(s.path("dump.rdb"), test.file, 0o600))
			args := []string{"import", s.path("dump.rdb")}
			if test.isRefused {
				p.begin(args...).ends(exitError, test.named, "--skip-modules")
				wantReply(t, p.node, "DBSIZE", "0")
				args = append(args, "--skip-modules")
			}
			p.begin(args...).ends(exitOK, test.named)
			wantReply(t, p.node, "SMEMBERS k", `["m"]`)

			if strings.HasPrefix(name, "metadata") {
				redis := s.launch(redistest.Redis8.Installed(t), "--save", "")
				if redis.isReady(s.addr()) == test.isRefused {
					t.Errorf("Redis decides otherwise:\n%s", readFile(t, redis.output))
				}
				redis.end(syscall.SIGKILL)
			}
			u := s.launch(s.redoubt())
			isReady := u.isReady(s.addr())
			said := func() string { return strings.ReplaceAll(readFile(t, u.output), `\"`, `"`) }
			if isReady == test.isRefused {
				t.Errorf("the node is ready: %v", isReady)
			}
			p.await("the log names the part", func() bool { return strings.Contains(said(), test.named) })
		})
	}
}

func TestCompressedFileIsNamed(t *testing.T) {
	t.Parallel()
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write(rdbWith("0009", "\x00\x01k\x01v"))
	check(t, err)
	check(t, w.Close())
	path := filepath.Join(t.TempDir(), "dump.rdb.gz")
	check(t, os.WriteFile(path, packed.Bytes(), 0o600))
	nodeAlone(t).begin("import", path).ends(exitError, "compressed with gzip")
}
