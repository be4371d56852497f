package nodetest_test

import (
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/redis/go-redis/v9"
	"go.uber.org/goleak"

	"redoubt/internal/await"
	"redoubt/node/nodetest"
	"redoubt/resp"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func connect(t *testing.T, addr string) *redis.Client {
	client := redis.NewClient(&redis.Options{Addr: addr, ReadTimeout: await.Patience})
	t.Cleanup(func() { client.Close() })
	return client
}

// eventually repeats a command until it succeeds, as an application does during a failover.
func eventually(t *testing.T, client *redis.Client, command ...any) (reply any) {
	t.Helper()
	await.Until(t, "a reply to "+command[0].(string), func() bool {
		var err error
		reply, err = client.Do(t.Context(), command...).Result()
		return err == nil
	})
	return reply
}

func TestScriptsAndStreams(t *testing.T) {
	t.Parallel()
	ctx, client := t.Context(), connect(t, nodetest.Start(t, 1).Addr())
	if err := client.XGroupCreateMkStream(ctx, "orders", "cooks", "$").Err(); err != nil {
		t.Fatal(err)
	}
	order := redis.NewScript(`return redis.call("XADD", KEYS[1], "*", "dish", cjson.decode(ARGV[1]).dish)`)
	id, err := order.Run(ctx, client, []string{"orders"}, `{"dish":"soup"}`).Text()
	if err != nil {
		t.Fatal(err)
	}
	read := &redis.XReadGroupArgs{Group: "cooks", Consumer: "ann", Streams: []string{"orders", ">"}}
	streams, err := client.XReadGroup(ctx, read).Result()
	if err != nil {
		t.Fatal(err)
	}
	if got := streams[0].Messages[0]; got.ID != id || got.Values["dish"] != "soup" {
		t.Errorf("the group gets %v, want soup as %s", got, id)
	}
}

func TestClientOfSentinelSurvivesEveryLeader(t *testing.T) {
	t.Parallel()
	cluster := nodetest.Start(t, 3)
	client := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "redoubt", SentinelAddrs: cluster.Addrs()})
	defer client.Close()
	for round := range int64(3) {
		eventually(t, client, "SADD", "rounds", round)
		killed := cluster.KillLeader()
		if got := eventually(t, client, "SCARD", "rounds"); got != round+1 {
			t.Fatalf("%v members after %d writes", got, round+1)
		}
		if cluster.Leader() == killed || cluster.Addr() == killed {
			t.Fatalf("the killed node at %s still counts", killed)
		}
		cluster.Restart(killed)
	}
}

func TestKilledNodeSaysNoGoodbye(t *testing.T) {
	t.Parallel()
	cluster := nodetest.Start(t, 3)
	leader := cluster.Leader()
	client, err := resp.Dial(leader, await.Patience)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	dir, err := client.Call("CONFIG", "GET", "data-dir")
	if err != nil {
		t.Fatal(err)
	}
	cluster.Kill(leader)
	if reply, err := client.Do("PING"); err == nil {
		t.Errorf("an old connection gets %v", reply)
	}
	if err := connect(t, leader).Ping(t.Context()).Err(); err == nil {
		t.Error("a new connection gets a reply")
	}
	var bytes int64
	err = filepath.WalkDir(dir.Array[1].Str, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		if strings.HasSuffix(path, ".snap") {
			t.Errorf("the node has written the snapshot %s", path)
		}
		info, err := entry.Info()
		if err == nil {
			bytes += info.Size()
		}
		return err
	})
	if err != nil || bytes > 1<<20 {
		t.Errorf("the files of the node have %d bytes, want little: %v", bytes, err)
	}
}

func TestDataSurvivesTheEndOfAllNodes(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		cluster := nodetest.Start(t, size)
		addrs, client := cluster.Addrs(), connect(t, cluster.Addr())
		eventually(t, client, "SET", "greeting", "hello")
		cluster.Restart(addrs...)
		if got := eventually(t, client, "GET", "greeting"); got != "hello" || !slices.Equal(cluster.Addrs(), addrs) {
			t.Errorf("%d nodes: %v at %v, want hello at %v", size, got, cluster.Addrs(), addrs)
		}
	}
}

func TestNodesGetTheFlags(t *testing.T) {
	t.Parallel()
	cluster := nodetest.Start(t, 1, "--requirepass", "secret")
	if err := connect(t, cluster.Addr()).Ping(t.Context()).Err(); !redis.HasErrorPrefix(err, "NOAUTH") {
		t.Errorf("PING without the password: %v", err)
	}
}

// process has what a node must leave alone. TestDependencies covers the signals.
type process struct {
	processors            int
	gcPercent, heapLimit  uint64
	openFiles             syscall.Rlimit
	log                   *slog.Logger
	series, statusOfPprof int
}

func thisProcess(t *testing.T) process {
	p := process{processors: runtime.GOMAXPROCS(0), log: slog.Default()}
	gc := []metrics.Sample{{Name: "/gc/gogc:percent"}, {Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(gc)
	p.gcPercent, p.heapLimit = gc[0].Value.Uint64(), gc[1].Value.Uint64()
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &p.openFiles); err != nil {
		t.Fatal(err)
	}
	series, err := prometheus.DefaultGatherer.Gather()
	if err != nil {
		t.Fatal(err)
	}
	reply := httptest.NewRecorder()
	http.DefaultServeMux.ServeHTTP(reply, httptest.NewRequest("GET", "/debug/pprof/", nil))
	p.series, p.statusOfPprof = len(series), reply.Code
	return p
}

func TestProcessIsUnchanged(t *testing.T) {
	before := thisProcess(t)
	t.Run("while the nodes run", func(t *testing.T) {
		eventually(t, connect(t, nodetest.Start(t, 3).Addr()), "SET", "a", "1")
		if now := thisProcess(t); now != before || now.statusOfPprof != http.StatusNotFound {
			t.Errorf("the process is %+v, and was %+v", now, before)
		}
	})
	if now := thisProcess(t); now != before {
		t.Errorf("the process is %+v, and was %+v", now, before)
	}
}
