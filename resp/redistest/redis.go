package redistest

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"redoubt/internal/await"
)

// A Version is a release of Redis or Valkey. Its value is the name of its directory among the tools.
type Version string

// The versions that tests compare with. "make tools" installs them.
const (
	Redis62 Version = "redis-6.2"  // for the files that it writes
	Redis72 Version = "redis-7.2"  // redoubt behaves as this one
	Redis8  Version = "redis-8.6"  // for newer commands
	Redis88 Version = "redis-8.8"  // for its listpacks, which differ from those of 8.6
	Valkey9 Version = "valkey-9.1" // for commands that only Valkey has
)

// Redis70 is the Redis of Debian 12.
const Redis70 Version = "redis-7.0"

// Program returns the path of the server. The tools are in the directory $REDIS_TOOLS, by default in
// redoubt/tools in the user's cache directory.
func (v Version) Program() string {
	if v == Redis70 {
		return "/usr/bin/redis-server"
	}
	tools := os.Getenv("REDIS_TOOLS")
	if tools == "" {
		cache, _ := os.UserCacheDir() // without one, the program is not found
		tools = filepath.Join(cache, "redoubt", "tools")
	}
	name, _, _ := strings.Cut(string(v), "-")
	return filepath.Join(tools, string(v), "bin", name+"-server")
}

// Installed returns the path of the server, or skips the test if it is missing.
func (v Version) Installed(t testing.TB) string {
	t.Helper()
	program, origin := v.Program(), `"make tools"`
	if v == Redis70 {
		origin = "Debian's package redis-server"
	}
	if _, err := os.Stat(program); err != nil {
		if os.Getenv("CI") == "true" {
			t.Fatalf("comparing with Redis needs %s, from %s: %v", program, origin, err)
		}
		t.Skipf("no %s (from %s) to compare with", program, origin)
	}
	return program
}

// Start is StartVersion for the version whose behavior redoubt has.
func Start(t testing.TB, flags ...string) (socket string) {
	t.Helper()
	return StartVersion(t, Redis72, flags...)
}

// StartVersion starts a server without persistence and stops it at the end of the test. It returns the
// Unix socket once the server accepts connections. flags are added to the command line. If the server
// is not installed, the test is skipped. In CI it fails instead, so that the comparison cannot silently
// be missing.
func StartVersion(t testing.TB, v Version, flags ...string) (socket string) {
	t.Helper()
	program := v.Installed(t)
	dir, err := os.MkdirTemp("", "redis") // the path of t.TempDir may be too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	socket = filepath.Join(dir, "s")
	args := append([]string{"--port", "0", "--unixsocket", socket, "--dir", dir, "--save", ""}, flags...)
	cmd := exec.Command(program, args...)
	var log bytes.Buffer
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("redis-server has printed:\n%s", log.Bytes())
		}
		os.RemoveAll(dir)
	})
	await.Until(t, "redis-server takes connections", func() bool {
		conn, err := net.Dial("unix", socket)
		if err == nil {
			conn.Close()
		}
		return err == nil
	})
	return socket
}

// Dial returns a connection that is closed at the end of the test.
func Dial(t testing.TB, socket string) net.Conn {
	t.Helper()
	conn, err := net.Dial("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// ReadReply appends the bytes of one reply to dst, including nested replies.
func ReadReply(r *bufio.Reader, dst []byte) ([]byte, error) {
	line, err := r.ReadBytes('\n')
	if err != nil {
		return dst, err
	}
	n, _ := strconv.Atoi(string(bytes.TrimSpace(line[1:])))
	dst = append(dst, line...)
	switch line[0] {
	case '$', '=':
		if n < 0 {
			return dst, nil
		}
		at := len(dst)
		dst = append(dst, make([]byte, n+2)...)
		_, err = io.ReadFull(r, dst[at:])
		return dst, err
	case '%', '|':
		n *= 2
	case '*', '~', '>':
	default:
		n = 0
	}
	for range n {
		if dst, err = ReadReply(r, dst); err != nil {
			return dst, err
		}
	}
	return dst, nil
}
