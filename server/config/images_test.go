package config

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"redoubt/internal/tlsconf"
	"redoubt/resp"
)

const (
	noCommand = "REDOUBT_IMAGE_VARIABLES=yes " // the entry script sets it
	anRDB     = "REDIS0011"
)

type files map[string]string

func (f files) writeTo(t *testing.T, dir string) {
	for path, content := range f {
		check(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, path)), 0o700))
		check(t, os.WriteFile(filepath.Join(dir, path), []byte(content), 0o600))
	}
}

// shape is a container. It always has a volume at /data.
type shape struct {
	line    string // variables, and then arguments
	mounts  string // paths; PATH:ro is read-only
	workDir string
	files   files

	want    string // pairs NAME=VALUE of CONFIG GET
	warning string // a part of the only warning about the image
	refusal string
}

func (sh shape) load(t *testing.T) (*Settings, error) {
	c := container{root: t.TempDir(), workDir: cmp.Or(sh.workDir, "/data")}
	mountInfo := ""
	for _, m := range strings.Fields("/ /data " + sh.mounts) {
		path, mode, _ := strings.Cut(m, ":")
		mountInfo += "1 1 8:1 /source " + path + " " + cmp.Or(mode, "rw") + ",relatime - ext4 /dev/sda1 rw\n"
	}
	files{"/proc/self/mountinfo": mountInfo}.writeTo(t, c.root)
	sh.files.writeTo(t, c.root)
	environ, args := []string{"REDOUBT_DEFAULTS=container"}, []string{}
	words, _ := resp.SplitWords([]byte(sh.line))
	for _, word := range words {
		if len(args) == 0 && 'A' <= word[0] && word[0] <= 'Z' {
			environ = append(environ, string(word))
		} else {
			args = append(args, string(word))
		}
	}
	return c.load(args, environ, nil)
}

func testShapes(t *testing.T, shapes []shape) {
	for _, sh := range shapes {
		s, err := sh.load(t)
		if err != nil || sh.refusal != "" {
			if err == nil || sh.refusal == "" || !strings.Contains(err.Error(), sh.refusal) ||
				strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%+v: the error is %v", sh, err)
			}
			continue
		}
		for _, pair := range strings.Fields(sh.want) {
			name, want, _ := strings.Cut(pair, "=")
			if got := cmp.Or(s.ClusterSettings()[name], s.Parameters()[name]); got != want {
				t.Errorf("%+v: %s is %q", sh, name, got)
			}
		}
		got := strings.Join(s.notes, "\n")
		if !strings.Contains(got, sh.warning) || sh.warning == "" && got != "" {
			t.Errorf("%+v: the warnings are %q", sh, got)
		}
	}
}

func TestVariablesOfImagesAreObeyed(t *testing.T) {
	const guessed, bitnami = "give the container the command redis-server", "/bitnami/redis/data"
	secret := files{"/run/secrets/pw": "a\n"}
	testShapes(t, []shape{
		{line: `"VALKEY_EXTRA_FLAGS=--requirepass a --maxmemory 1k" --maxmemory 2k`, want: "requirepass=a maxmemory=1000"},
		{line: `"VALKEY_EXTRA_FLAGS=--user a on" --user a on`}, // sh -c 'valkey-server $VALKEY_EXTRA_FLAGS'
		{line: noCommand + `"REDIS_ARGS=--requirepass a"`, want: "requirepass=a", warning: guessed},
		{line: noCommand + "REDIS_PASSWORD=a", want: "requirepass=a", warning: guessed},
		{line: noCommand + "REDIS_PASSWORD=a ALLOW_EMPTY_PASSWORD=yes", mounts: bitnami, want: "requirepass=a"},
		{line: noCommand + "REDIS_PASSWORD=a REDOUBT_REQUIREPASS=b", mounts: bitnami, want: "requirepass=b"},
		{line: "REDIS_PASSWORD=a --appendonly no", mounts: bitnami, want: "requirepass=a"},
		{line: "REDIS_PASSWORD=b REDIS_PASSWORD_FILE=/run/secrets/pw", files: secret, mounts: bitnami, want: "requirepass=a"},
		{line: "VALKEY_PASSWORD=a VALKEY_PORT_NUMBER=1", mounts: "/bitnami", want: "requirepass=a port=1"},
		{line: `REDIS_REPLICATION_MODE=master "REDIS_EXTRA_FLAGS=--timeout 7"`, mounts: bitnami, want: "timeout=7"},
		{line: "REDIS_ALLOW_REMOTE_CONNECTIONS=no", mounts: bitnami, want: "addr=127.0.0.1:6379"},
		{line: "KEYDB_PASSWORD=a --server-threads 2 --requirepass b", want: "requirepass=a"},
		{line: "DFLY_requirepass=a DFLY_PASSWORD=b DFLY_proactor_threads=2", want: "requirepass=a"},
		{line: "DFLY_requirepass=a --logtostderr --requirepass=b --dbnum 2", want: "requirepass=b databases=2"},
		{line: "--cache_mode --port 1", want: "maxmemory-policy=allkeys-lru port=1"},
		{line: "DFLY_cache_mode=true --cache_mode=false", want: "maxmemory-policy=noeviction"},
	})
}

func TestFilesOfImagesAreObeyed(t *testing.T) {
	const conf, mounted = "requirepass a\ndaemonize yes", "/opt/bitnami/redis/mounted-etc/"
	testShapes(t, []shape{
		{line: noCommand, files: files{"/redis-stack.conf": conf + "\ndir /var"}, want: "requirepass=a daemonize=no dir=/data"},
		{line: noCommand, files: files{mounted + "redis.conf": conf}, want: "requirepass=a daemonize=no"},
		{line: "REDIS_PASSWORD=b", mounts: "/bitnami", files: files{mounted + "overrides.conf": conf}, want: "requirepass=a"},
		{line: noCommand, files: files{"/opt/bitnami/valkey/etc/valkey.conf": conf}, want: "requirepass=a"},
		{files: files{"/etc/keydb/keydb.conf": conf}, want: "requirepass=a"},
		{line: noCommand + "/dev/null", files: files{"/redis-stack.conf": conf}, want: "requirepass="},
		{line: noCommand, files: files{"/redis-stack.conf": "loadmodule /a.so"}, refusal: "has no modules"},
	})
}

func TestVariablesForOtherProgramsChangeNothing(t *testing.T) {
	testShapes(t, []shape{
		{line: "REDIS_PASSWORD=a REDIS_PORT_NUMBER=1 --requirepass b", want: "requirepass=b port=6379"},
		{line: "REDIS_PASSWORD_FILE=/missing REDIS_REPLICATION_MODE=slave --requirepass b"},
		{line: noCommand + "REDIS_PASSWORD= REDIS_HOST=redis REDIS_PORT=1 REDISCLI_AUTH=a REDIS_AUTH=no", want: "port=6379"},
		{line: noCommand + "REDIS_PASSWORD=null", want: "requirepass="},
		{line: noCommand + "REDIS_PORT=tcp://10.0.0.1:1 REDIS_NODES=tcp://10.0.0.1:1 REDIS_AUTH_SERVICE_HOST=10.0.0.1"},
	})
}

func TestNoNodeIsOpenInSilence(t *testing.T) {
	testShapes(t, []shape{
		{line: "REDIS_PASSWORD=a --appendonly yes", want: "requirepass=", warning: "the environment has REDIS_PASSWORD"},
		{line: `"REDIS_ARGS=--requirepass a"`, want: "requirepass=", warning: "the environment has REDIS_ARGS"},
		{line: noCommand + "REDIS_PASS=hunter2", refusal: "the environment has REDIS_PASS: set REDOUBT_REQUIREPASS"},
		{line: noCommand + "DRAGONFLY_PASSWORD=hunter2", refusal: "DRAGONFLY_PASSWORD"},
		{line: noCommand + "REDIS_PASS=a REDOUBT_REQUIREPASS=b", want: "requirepass=b"},
		{line: noCommand + "REDIS_MASTER_PASSWORD=a ALLOW_EMPTY_PASSWORD=yes"},
		{line: noCommand + "REDIS_PASSWORD_FILE=/missing", refusal: "REDIS_PASSWORD_FILE: open"},
		{line: noCommand + "REDIS_PASSWORD_FILE=/empty", files: files{"/empty": "\n"}, refusal: "has REDIS_PASSWORD_FILE"},
		{line: noCommand + "REDIS_DISABLE_COMMANDS=KEYS REDIS_PASS=hunter2", refusal: "has REDIS_PASS"},
		{
			line: noCommand + "REDIS_PASSWORD=hunter2", refusal: "has REDIS_PASSWORD (another setting",
			files: files{"/opt/bitnami/redis/etc/redis.conf": `requirepass ""`},
		},
		{line: noCommand + "REDIS_PASSWORD=", mounts: "/bitnami", refusal: "has REDIS_PASSWORD"},
		{line: noCommand + "ALLOW_EMPTY_PASSWORD=no", mounts: "/bitnami", refusal: "has ALLOW_EMPTY_PASSWORD"},
		{line: noCommand + "REDIS_PASSWORD= ALLOW_EMPTY_PASSWORD=yes", mounts: "/bitnami"},
		{line: noCommand + "REDIS_TLS_ENABLED=yes", refusal: "tls-cert-file"},
		{line: `"VALKEY_EXTRA_FLAGS=--requirepass hunter2 hunter2"`, refusal: "VALKEY_EXTRA_FLAGS: --requirepass takes one"},
		{line: "DFLY_flagfile=/flags", refusal: "DFLY_flagfile: redoubt has no such setting"},
	})
}

func TestNoNodeStandsInForAReplica(t *testing.T) {
	testShapes(t, []shape{
		{line: noCommand + "REDIS_REPLICATION_MODE=slave", refusal: "remove this container"},
		{line: "VALKEY_REPLICATION_MODE=replica", mounts: "/bitnami/valkey", refusal: "remove this container"},
		{line: noCommand + `"REDIS_NODES=a b"`, refusal: "cluster-addr"},
		{line: noCommand + "REDIS_SENTINEL_QUORUM=2", refusal: "sentinel-names"},
		{line: "DFLY_replicaof=a:1", refusal: "DFLY_replicaof"},
		{line: "--active-replica yes", refusal: "see cluster"},
	})
}

func TestDisabledCommandsAreDenied(t *testing.T) {
	const line = noCommand + "REDIS_DISABLE_COMMANDS=FLUSHDB,FLUSHALL "
	for password, login := range map[string]string{"": "nopass", "a": hashPasswords([]string{">a"})[0]} {
		s, err := shape{line: line + `--requirepass "` + password + `"`}.load(t)
		check(t, err)
		users, err := s.FirstUsers()
		check(t, err)
		if want := "user default on " + login + " ~* &* +@all -FLUSHDB -FLUSHALL"; string(users[0]) != want {
			t.Errorf("the users are %q, want %q", users, want)
		}
	}
	testShapes(t, []shape{{line: line + "--user a", refusal: "add -FLUSHDB -FLUSHALL to their rules"}})
}

func TestTLSOfBitnami(t *testing.T) {
	authority, err := tlsconf.NewAuthority(t.TempDir())
	check(t, err)
	f, err := authority.Issue("n1", time.Hour, "localhost")
	check(t, err)
	line := "REDIS_TLS_ENABLED=yes REDIS_TLS_CERT_FILE=" + f.Cert + " REDIS_TLS_KEY_FILE=" + f.Key + " REDIS_TLS_CA_FILE=" + f.CA
	testShapes(t, []shape{
		{line: line + " REDIS_TLS_PORT=tcp://10.0.0.1:1", mounts: "/bitnami", want: "port=0 tls-port=6379 tls-auth-clients=yes"},
		{line: line + " REDIS_TLS_PORT_NUMBER=1", mounts: "/bitnami", want: "port=6379 tls-port=1"},
	})
}

func TestTheDataDirectoryIsThatOfTheImage(t *testing.T) {
	const bitnami = "/bitnami/redis/data"
	ofRedoubt := files{"/data/IDENTITY": "x"}
	testShapes(t, []shape{
		{mounts: bitnami, want: "dir=" + bitnami},
		{mounts: "/bitnami", want: "dir=" + bitnami},
		{line: "VALKEY_PASSWORD=a", mounts: "/bitnami", want: "dir=/bitnami/valkey/data"},
		{mounts: "/bitnami", files: files{"/bitnami/valkey/data/appendonlydir/a": ""}, want: "dir=/bitnami/valkey/data"},
		{mounts: "/var/lib/redis-stack", want: "dir=/var/lib/redis-stack"},
		{mounts: "/var/lib", want: "dir=/data"},
		{mounts: "/bitnami/redis-data", refusal: "/bitnami/redis-data is mounted"},
		{line: "REDOUBT_DATA_DIR=/own", mounts: bitnami, want: "dir=/own"},

		{line: noCommand + "REDIS_DATA_DIR=/own", mounts: "/own", want: "dir=/own", warning: "REDIS_DATA_DIR"},
		{line: noCommand + "REDIS_DATA_DIR=/of/the/host", want: "dir=/data", warning: "REDIS_DATA_DIR"},

		{workDir: "/var/lib/redis", mounts: "/var/lib/redis", want: "dir=/var/lib/redis"},
		{workDir: "/app", files: files{"/app/dump.rdb": anRDB}, want: "dir=/app"},
		{workDir: "/app", want: "dir=/data"},
		{workDir: "/etc/redis", mounts: "/etc/redis:ro", want: "dir=/data"},

		{mounts: bitnami, files: ofRedoubt, want: "dir=/data", warning: "does not use the volume at " + bitnami},
		{workDir: "/w", mounts: "/w", files: ofRedoubt, want: "dir=/data", warning: "does not use the volume at /w"},
		{
			mounts: bitnami, files: files{"/data/IDENTITY": "x", bitnami + "/dump.rdb": anRDB},
			refusal: "there is data in " + bitnami + " and in /data",
		},
		{line: "DFLY_dir=/usr", mounts: "/usr", want: "dir=/usr", files: files{"/data/dump.rdb": anRDB}},
		{line: "DFLY_dir=/usr", mounts: "/usr", want: "dir=/data", files: ofRedoubt, warning: "the volume at /usr"},
		{
			files:   files{"/data/IDENTITY": "x", "/etc/keydb/keydb.conf": "dir /usr", "/usr/dump.rdb": anRDB},
			refusal: "there is data in /data and in /usr",
		},
		{line: "--dir /usr", want: "dir=/usr", files: ofRedoubt},
		{line: "--dir /no/such/disk", refusal: "/no/such/disk does not exist"},
	})
}

func TestBitnamiLoadsItsAOF(t *testing.T) {
	const dir = "/bitnami/redis/data"
	both := files{dir + "/dump.rdb": anRDB, dir + "/appendonlydir/a": ""}
	for want, sh := range map[string]shape{
		"yes": {files: both},
		"no":  {files: both, line: "REDIS_AOF_ENABLED=no"},
		"":    {files: files{dir + "/dump.rdb": anRDB}},
	} {
		sh.mounts = dir
		s, err := sh.load(t)
		check(t, err)
		if got := s.RedisFiles().AppendOnly; got != want {
			t.Errorf("%+v: appendonly is %q, want %q", sh, got, want)
		}
		if s.WritesAOF() != (want != "no") { // Bitnami would start empty without it
			t.Errorf("%+v: the node writes the AOF: %t", sh, s.WritesAOF())
		}
	}
}

func TestDataOfAnotherServerIsNotTakenForNone(t *testing.T) {
	const timed = "dump-2026-01-02T03:04:05.rdb"
	for _, tt := range []struct{ file, content, line, imported, want string }{
		{file: "dump-2026-01-02T03:04:05-summary.dfs", want: "SAVE RDB"},
		{file: "dump-summary.dfs", imported: "dump.rdb", want: "SAVE RDB"},
		{file: timed, content: anRDB, want: "--dbfilename " + timed},
		{file: timed, content: anRDB, imported: "dump.rdb", want: "--dbfilename " + timed},
		{file: timed, content: anRDB, line: "--dbfilename dump.rdb", imported: "dump.rdb"},
		{file: "store", content: "VALKEY080", want: "--dbfilename store"},
		{file: "a.aof", content: "*2\r\n$6\r\nSELECT\r\n$1", want: "--appendfilename a.aof"},
		{file: "d/a.aof.manifest", want: "--appenddirname d --appendfilename a.aof"},
		{file: "backup.rdb", content: anRDB, imported: "dump.rdb"},
		{file: "temp-12.rdb", content: anRDB},
		{file: ".env", content: "REDIS_HOST=a"},
	} {
		dir := t.TempDir()
		files{tt.file: tt.content}.writeTo(t, dir)
		if tt.imported != "" {
			files{tt.imported: anRDB}.writeTo(t, dir)
			check(t, os.Chtimes(filepath.Join(dir, tt.imported), time.Time{}, time.Unix(1, 0)))
		}
		s, err := asRedis("--dir "+dir+" "+tt.line, "")
		check(t, err)
		err = s.CheckOtherData(tt.imported)
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}
