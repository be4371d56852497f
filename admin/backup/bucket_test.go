package backup

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"redoubt/internal/await"
	"redoubt/internal/freeport"
)

// objectStorage starts a real S3 server with the bucket "backups".
func objectStorage(t *testing.T) S3Options {
	t.Helper()
	if testing.Short() {
		t.Skip("make nightly runs it")
	}
	program, err := exec.LookPath("versitygw")
	if err != nil {
		t.Skip("needs versitygw: go install github.com/versity/versitygw/cmd/versitygw@v1.8.0")
	}
	addr := freeport.Addrs(t, 1)[0]
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "backups"), 0o700); err != nil {
		t.Fatal(err)
	}
	server := exec.Command(program, "--port", addr, "posix", dir)
	server.Env = append(os.Environ(), "ROOT_ACCESS_KEY=test", "ROOT_SECRET_KEY=testsecret")
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = server.Process.Kill()
		_ = server.Wait()
	})
	await.Until(t, "the S3 server listens", func() bool {
		conn, err := net.Dial("tcp", addr)
		if err == nil {
			conn.Close()
		}
		return err == nil
	})
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "testsecret")
	return S3Options{Endpoint: "http://" + addr, Region: "us-east-1"}
}

// TestBucket makes backups in real object storage.
func TestBucket(t *testing.T) {
	storage := objectStorage(t)
	place, err := OpenPlace("s3://backups/some/where", storage)
	if err != nil {
		t.Fatal(err)
	}
	c := newCluster(1)
	run := newRun(c, place)
	run.StateEvery, run.Keep = 10*time.Second, Retention{States: 2}
	for range 5 {
		for range 50 {
			c.write()
		}
		backUp(t, run)
	}
	b := reopened(t, place)
	if len(b.States) != 2 || b.end().Index != c.newest() {
		t.Errorf("%d states up to %v, want 2 up to entry %d", len(b.States), b.end(), c.newest())
	}
	if _, err := b.Verify(t.Context()); err != nil {
		t.Error(err)
	}

	// The length of a state is not known before its end. This one is uploaded in parts.
	large := make([]byte, partBytes+12345)
	for i := range large {
		large[i] = byte(rand.Uint32())
	}
	if err := place.Put(t.Context(), "large", io.MultiReader(bytes.NewReader(large))); err != nil {
		t.Fatal(err)
	}
	if got, err := readAll(t.Context(), place, "large", 0); err != nil || !bytes.Equal(got, large) {
		t.Errorf("%d bytes came back, %v", len(got), err)
	}
	broken := fmt.Errorf("the node has gone")
	if err := place.Put(t.Context(), "half", io.MultiReader(bytes.NewReader(large), failing{broken})); err == nil {
		t.Error("an incomplete file was accepted")
	}
	names, err := place.List(t.Context())
	if _, exists := names["half"]; err != nil || exists {
		t.Errorf("the place has %v, %v", names, err)
	}
}

type failing struct{ error }

func (f failing) Read([]byte) (int, error) { return 0, f.error }
