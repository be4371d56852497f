package e2e

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"math"
	"math/rand/v2"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"redoubt/internal/tlsconf"
	"redoubt/lab/s3test"
)

// meteredLink passes connections on, and counts their bytes in both directions.
type meteredLink struct {
	addr string

	mu      sync.Mutex
	left    int64  // until the cut
	atCut   func() // nil: no cut is planned, or it has happened
	permits <-chan time.Time
}

// linkPieceBytes pass for each permit.
const linkPieceBytes = 32 << 10

func newMeteredLink(t *testing.T, to string) *meteredLink {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { listener.Close() })
	l := &meteredLink{addr: listener.Addr().String()}
	go func() {
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			far, err := net.Dial("tcp", to)
			if err != nil {
				near.Close()
				continue
			}
			go l.pass(near, far)
			go l.pass(far, near)
		}
	}()
	return l
}

func (l *meteredLink) pass(from, to net.Conn) {
	defer from.Close()
	defer to.Close()
	for b := make([]byte, linkPieceBytes); ; {
		n, err := from.Read(b)
		l.mu.Lock()
		atCut, permits := func() {}, l.permits
		if l.atCut != nil && int64(n) > l.left {
			n, err, atCut, l.atCut = int(l.left), io.EOF, l.atCut, nil
		}
		l.left -= int64(n)
		l.mu.Unlock()
		if permits != nil {
			<-permits
		}
		_, failure := to.Write(b[:n])
		atCut()
		if err != nil || failure != nil {
			return
		}
	}
}

// cutAfter closes the connection that carries a byte, and calls a function. It reports whether the last cut is still due.
func (l *meteredLink) cutAfter(bytes int64, atCut func()) (wasDue bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	wasDue = l.atCut != nil
	l.left, l.atCut = bytes, atCut
	return wasDue
}

func (l *meteredLink) limit(bitsPerSecond int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.permits = time.Tick(8 * linkPieceBytes * time.Second / time.Duration(bitsPerSecond))
}

// bucketSite is a node with values on its disk, and a bucket. The tools reach both with TLS, through links.
type bucketSite struct {
	t                *testing.T
	cluster          *testCluster
	storage          *s3test.Bucket
	toNode, toBucket *meteredLink
	access, env      []string
	values           []string // of the keys k0, k1, …
	rng              *rand.Rand
}

const (
	bucketPlace    = "s3://backups/redoubt"
	siteValueBytes = 20_000
)

func newBucketSite(t *testing.T, dataBytes int, nodeArgs ...string) *bucketSite {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	a := newTestAuthority(t)
	s := &bucketSite{t: t, storage: &s3test.Bucket{}, rng: rand.New(rand.NewPCG(seed, 0))}
	s.cluster = newCluster(t, 1, append(settingsOf(tlsconf.Optional, a.node), nodeArgs...)...)
	s.cluster.startReady(s.cluster.nodes...)
	server := httptest.NewUnstartedServer(s.storage)
	server.Config.ErrorLog = log.New(io.Discard, "", 0) // handshakes are cut, too
	server.StartTLS()
	t.Cleanup(server.Close)
	trusted := filepath.Join(t.TempDir(), "bucket.pem")
	check(t, os.WriteFile(trusted, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	s.toNode, s.toBucket = newMeteredLink(t, s.cluster.nodes[0].Addr), newMeteredLink(t, server.Listener.Addr().String())
	s.access = []string{"--addr", s.toNode.addr, "--tls", "--cacert", a.client.CA, "--cert", a.client.Cert, "--key", a.client.Key}
	s.env = []string{
		"AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=testsecret", "AWS_REGION=us-east-1",
		"AWS_ENDPOINT_URL=https://" + s.toBucket.addr, "SSL_CERT_FILE=" + trusted,
	}
	s.values = make([]string, dataBytes/siteValueBytes)
	s.overwrite(len(s.values))
	return s
}

func (s *bucketSite) overwrite(count int) {
	c, keys := dialRedis(s.t, s.cluster.nodes[0].Addr), s.rng.Perm(len(s.values))
	defer c.Close()
	pipelined(s.t, c, count, func(i int) ([]string, string) {
		s.values[keys[i]] = strings.Repeat(fmt.Sprintf("%016x", s.rng.Uint64()), siteValueBytes/16)
		return []string{"SET", fmt.Sprint("k", keys[i]), s.values[keys[i]]}, "OK"
	})
}

func (s *bucketSite) tool(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(background(s.t), program, args...)
	cmd.Env, cmd.Stdout = s.env, &bytes.Buffer{}
	cmd.Stderr = cmd.Stdout
	return cmd
}

func (s *bucketSite) backup(args ...string) *exec.Cmd {
	return s.tool(append(append([]string{"backup", "--to", bucketPlace}, s.access...), args...)...)
}

func (s *bucketSite) succeeds(cmd *exec.Cmd) {
	s.t.Helper()
	if err := cmd.Run(); err != nil {
		s.t.Fatalf("%s: %v: %s", cmd.Args[1], err, cmd.Stdout)
	}
}

// wantRestored restores the bucket into the only node of a cluster, and reads all keys there.
func (s *bucketSite) wantRestored(target *testCluster) {
	s.t.Helper()
	n := target.nodes[0]
	s.succeeds(s.tool("restore", "--from", bucketPlace, "--data-dir", n.DataDir, "--id", n.ID, "--announce", n.Announced()))
	target.startAll()
	c := dialRedis(s.t, n.Addr)
	defer c.Close()
	pipelined(s.t, c, len(s.values), func(i int) ([]string, string) { return []string{"GET", fmt.Sprint("k", i)}, s.values[i] })
	if keys := must(s.t, c, "DBSIZE").Int; keys != int64(len(s.values)) {
		s.t.Fatalf("%d keys were restored, want %d", keys, len(s.values))
	}
	n.Kill()
	removeData(s.t, n)
}

// cutBackup runs a backup that is cut on one side after some bytes. Then the connection is lost, and perhaps the
// process at one of its ends, too.
func (s *bucketSite) cutBackup(cmd *exec.Cmd, way int, bytes int64) (wasCut bool) {
	node, link := s.cluster.nodes[0], []*meteredLink{s.toNode, s.toBucket}[way%2]
	isStarted, isCut := make(chan struct{}), make(chan struct{})
	link.cutAfter(bytes, func() {
		defer close(isCut)
		<-isStarted
		switch way {
		case 2:
			node.Kill()
		case 3:
			cmd.Process.Kill()
		}
	})
	check(s.t, cmd.Start())
	close(isStarted)
	cmd.Wait()
	if link.cutAfter(0, nil) {
		return false
	}
	<-isCut
	if cmd.ProcessState.ExitCode() > exitError {
		s.t.Errorf("a lost connection is taken for something else: %v: %s", cmd.ProcessState, cmd.Stdout)
	}
	if way == 2 {
		s.cluster.startAll()
	}
	return true
}

// A first or a later backup is cut anywhere. The next one that reports success can be restored, with equal contents.
func TestBackupIntoABucketIsCutAnywhere(t *testing.T) {
	t.Parallel()
	const dataBytes, ways = 60 << 20, 4
	cuts := 200
	if testing.Short() {
		cuts = 2
	}
	s, target := newBucketSite(t, dataBytes, "--max-process-memory", littleMemory), newCluster(t, 1)
	if memoryField(t, s.cluster.nodes[0], "used_memory_cold") < dataBytes/2 {
		t.Fatal("the values are not on the disk")
	}
	args := []string{"--state-every", "1ms", "--keep", "1"}
	for done := 0; done < cuts; {
		s.overwrite(1 + s.rng.IntN(100))
		// A first backup is mostly value files. A later one is short, and has all other requests.
		bytes := int64(math.Pow(dataBytes/4, 0.4+0.6*s.rng.Float64()))
		if done == 0 || s.rng.IntN(2) == 0 {
			s.storage.Clear()
			bytes = s.rng.Int64N(dataBytes)
		}
		cmd := s.backup(args...)
		if !s.cutBackup(cmd, done%ways, bytes) && cmd.ProcessState.Success() {
			continue
		}
		t.Logf("cut %d, after %d bytes: %v", done, bytes, cmd.ProcessState)
		if !cmd.ProcessState.Success() {
			s.succeeds(s.backup(args...))
			if left := s.storage.Unfinished(); left != nil {
				t.Errorf("uploads are left: %q", left)
			}
		}
		s.wantRestored(target)
		done++
	}
}

// The backup reads nothing from the node for minutes while it sends one part.
func TestBackupOverASlowLink(t *testing.T) {
	nightly(t)
	t.Parallel()
	for name, args := range map[string][]string{"in memory": nil, "on the disk": {"--max-process-memory", littleMemory}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newBucketSite(t, 80<<20, args...)
			s.toBucket.limit(2_000_000)
			s.succeeds(s.backup())
			s.toBucket.limit(10_000_000_000)
			s.wantRestored(newCluster(t, 1))
		})
	}
}
