package server

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/redis/go-redis/v9"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/internal/await"
	"redoubt/metrics"
	"redoubt/replica"
	"redoubt/resp"
	"redoubt/server/config"
	"redoubt/server/netpoll"
	"redoubt/server/stats"
)

func connect(t testing.TB, addr string) *resp.Client {
	t.Helper()
	c, err := resp.Dial(addr, testTimeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func do(t testing.TB, c *resp.Client, line string) resp.Value {
	t.Helper()
	v, err := c.Do(strings.Fields(line)...)
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return v
}

// Libraries choose their commands by this version. Scripts must see the same one on all nodes.
func TestSettingChangesReportedVersion(t *testing.T) {
	t.Parallel()
	w := dial(t, "tcp", startCluster(t, 1, nil)[0].addr)
	for _, version := range []string{"8.6.0", "8.10.1"} {
		if got := w.do(t, "INFO server"); !strings.Contains(got, "redis_version:"+version+"\r\n") {
			t.Errorf("INFO lacks %s: %s", version, got)
		}
		if got := w.do(t, "HELLO 2"); !strings.Contains(got, "\r\n"+version+"\r\n") {
			t.Errorf("HELLO lacks %s: %s", version, got)
		}
		w.want(t, "EVAL return(redis.REDIS_VERSION) 0", "$5\r\n8.6.0\r\n")
		w.want(t, "CONFIG SET redis-version 8.10.1", "+OK\r\n")
	}
	if got := w.do(t, "CONFIG SET redis-version 8"); !strings.Contains(got, "three numbers") {
		t.Errorf("a version of one number: %s", got)
	}
}

// infoFields returns INFO as a map, and its section titles.
func infoFields(t testing.TB, c *resp.Client, args string) (fields map[string]string, titles []string) {
	t.Helper()
	fields = map[string]string{}
	for _, line := range strings.Split(do(t, c, "INFO "+args).Str, "\r\n") {
		if title, ok := strings.CutPrefix(line, "# "); ok {
			titles = append(titles, title)
		} else if name, value, ok := strings.Cut(line, ":"); ok {
			fields[name] = value
		} else if line != "" {
			t.Errorf("a line of INFO: %q", line)
		}
	}
	return fields, titles
}

func TestInfo(t *testing.T) {
	in := start(t, func(v *config.Settings) { v.MaxMemoryBytes = 1 << 30 })
	c := connect(t, in.addr)
	awaitMaxMemory(t, c)
	do(t, c, "SET k v PX 1000000")
	do(t, c, "GET k")
	do(t, c, "GET nosuch")
	do(t, c, "NOSUCH")
	do(t, c, "INCR k")
	fields, titles := infoFields(t, c, "")
	if got, want := strings.Join(titles, " "), "Server Clients Memory Persistence Stats Replication CPU Modules Search Errorstats Cluster Keyspace Raft"; got != want {
		t.Errorf("sections %s, want %s", got, want)
	}
	_, port, _ := strings.Cut(in.addr, ":")
	for name, want := range map[string]string{
		"redis_version": "8.6.0", "redoubt_version": "test", "redis_mode": "standalone", "tcp_port": port,
		"connected_clients": "1", "maxclients": "10000", "blocked_clients": "0", "maxmemory": "1073741824", "maxmemory_human": "1.00G",
		"loading": "0", "aof_enabled": "1", "rdb_bgsave_in_progress": "0", "total_connections_received": "1",
		"rejected_connections": "0", "keyspace_hits": "1", "keyspace_misses": "1", "evicted_keys": "0", "total_error_replies": "2",
		"errorstat_ERR": "count=2", "role": "master", "connected_slaves": "0", "cluster_enabled": "0",
		"raft_role": "leader", "raft_leader_id": "n1", "raft_leader_addr": in.addr, "raft_voters": "1", "raft_snapshot_index": "0", "raft_command_level": fmt.Sprint(fsm.HighestLevel),
	} {
		if fields[name] != want {
			t.Errorf("%s:%s, want %s", name, fields[name], want)
		}
	}
	for _, name := range []string{"uptime_in_seconds", "process_id", "run_id", "used_memory", "used_memory_rss", "used_memory_peak",
		"rdb_last_save_time", "total_commands_processed", "instantaneous_ops_per_sec", "total_net_input_bytes", "total_net_output_bytes",
		"expired_keys", "master_repl_offset", "used_cpu_sys", "used_cpu_user", "raft_term", "raft_commit_index", "raft_applied_index",
		"raft_last_index", "raft_state_hash"} {
		if fields[name] == "" {
			t.Errorf("%s is missing", name)
		}
	}
	if got := fields["db0"]; !strings.HasPrefix(got, "keys=1,expires=1,avg_ttl=") {
		t.Errorf("db0:%s", got)
	}
	if n := len(fields["master_replid"]); n != 40 {
		t.Errorf("master_replid has %d characters", n)
	}
	if _, ok := fields["cmdstat_get"]; ok {
		t.Error("command statistics are in the default sections")
	}
	fields, _ = infoFields(t, c, "commandstats")
	if got := fields["cmdstat_get"]; !strings.HasPrefix(got, "calls=2,usec=") || !strings.HasSuffix(got, ",rejected_calls=0,failed_calls=0") {
		t.Errorf("cmdstat_get:%s", got)
	}
	if got := fields["cmdstat_incr"]; !strings.HasSuffix(got, ",failed_calls=1") {
		t.Errorf("cmdstat_incr:%s", got)
	}
	_, titles = infoFields(t, c, "KEYSPACE raft nosuch")
	if !slices.Equal(titles, []string{"Keyspace", "Raft"}) {
		t.Errorf("sections %v", titles)
	}
	_, titles = infoFields(t, c, "everything")
	if len(titles) != 15 {
		t.Errorf("sections %v", titles)
	}
	fields, _ = infoFields(t, c, "stats")
	if fields["keyspace_hits"] == "0" || fields["keyspace_misses"] == "0" {
		t.Errorf("before a reset: %v", fields)
	}
	do(t, c, "CONFIG RESETSTAT")
	fields, _ = infoFields(t, c, "all")
	for name, want := range map[string]string{
		"total_error_replies": "0", "cmdstat_get": "", "keyspace_hits": "0", "keyspace_misses": "0", "expired_keys": "0",
	} {
		if fields[name] != want {
			t.Errorf("after a reset %s is %q, want %q", name, fields[name], want)
		}
	}
}

// INFO also shows values from before the first INFO command, such as the peak of memory.
func TestInfoOfEarlierCommands(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	c := connect(t, in.addr)
	do(t, c, "SETRANGE big 1000000 x")
	do(t, c, "DEL big")
	do(t, c, "SET k v")
	fields, _ := infoFields(t, c, "all")
	if peak, _ := strconv.Atoi(fields["used_memory_peak"]); peak < 1000000 {
		t.Errorf("used_memory_peak:%d after a value of 1 MB", peak)
	}
	if ratio, _ := strconv.ParseFloat(fields["mem_fragmentation_ratio"], 64); ratio <= 0 {
		t.Errorf("mem_fragmentation_ratio:%s", fields["mem_fragmentation_ratio"])
	}
	var p50, p99, p999 float64
	if _, err := fmt.Sscanf(fields["latency_percentiles_usec_set"], "p50=%f,p99=%f,p99.9=%f", &p50, &p99, &p999); err != nil || p50 <= 0 || p999 < p99 || p99 < p50 {
		t.Errorf("latency_percentiles_usec_set:%s", fields["latency_percentiles_usec_set"])
	}
	for _, want := range []string{"3", "0"} {
		if fields["rdb_changes_since_last_save"] != want || fields["rdb_last_bgsave_status"] != "ok" {
			t.Errorf("rdb_changes_since_last_save:%s, want %s; rdb_last_bgsave_status:%s", fields["rdb_changes_since_last_save"], want, fields["rdb_last_bgsave_status"])
		}
		do(t, c, "SAVE")
		fields, _ = infoFields(t, c, "persistence")
	}
}

func TestClientListAndKill(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	a, b := connect(t, in.addr), connect(t, in.addr)
	do(t, a, "CLIENT SETNAME first")
	do(t, b, "HELLO 3 SETNAME second")
	do(t, b, "CLIENT SETINFO LIB-NAME lib")
	do(t, b, "SELECT 3")
	do(t, b, "WATCH x y")
	do(t, b, "MULTI")
	do(t, b, "GET x")
	idA, idB := do(t, a, "CLIENT ID").Int, int64(0)
	lines := strings.Split(strings.TrimSpace(do(t, a, "CLIENT LIST").Str), "\n")
	if len(lines) != 2 {
		t.Fatalf("%d clients: %q", len(lines), lines)
	}
	for _, field := range []string{"name=second", "db=3", "multi=1", "watch=2", "flags=x", "cmd=get", "resp=3", "lib-name=lib", "user=default"} {
		if !strings.Contains(lines[1]+" ", " "+field+" ") {
			t.Errorf("no %s in %q", field, lines[1])
		}
	}
	fmt.Sscanf(lines[1], "id=%d ", &idB)
	if got := do(t, a, "CLIENT INFO").Str; got != lines[0]+"\n" && !strings.HasPrefix(got, fmt.Sprintf("id=%d addr=", idA)) {
		t.Errorf("CLIENT INFO: %q", got)
	}
	if got := do(t, a, fmt.Sprintf("CLIENT LIST ID %d 12345", idB)).Str; !strings.HasPrefix(got, fmt.Sprintf("id=%d ", idB)) || strings.Count(got, "\n") != 1 {
		t.Errorf("CLIENT LIST ID: %q", got)
	}
	if got := do(t, a, fmt.Sprintf("CLIENT KILL ID %d", idB)).Int; got != 1 {
		t.Errorf("killed %d", got)
	}
	if v, err := b.Do("PING"); err == nil {
		t.Errorf("the killed client got the reply %v", v)
	}
	other := connect(t, in.addr)
	do(t, other, "PING")
	addr := ""
	for _, field := range strings.Fields(do(t, other, "CLIENT INFO").Str) {
		if value, ok := strings.CutPrefix(field, "addr="); ok {
			addr = value
		}
	}
	if got := do(t, a, "CLIENT KILL "+addr); got.Str != "OK" {
		t.Errorf("by address: %+v", got)
	}
}

// CONFIG SET accepts all values of CONFIG GET, because tools restore saved settings, one by one or all
// together.
func TestConfigSetAcceptsAllValuesOfConfigGet(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.Addr = "127.0.0.1:7001" })
	c := connect(t, in.addr)
	shown := do(t, c, "CONFIG GET *").Array
	all := []string{"CONFIG", "SET"}
	for ; len(shown) > 0; shown = shown[2:] {
		name, value := shown[0].Str, shown[1].Str
		all = append(all, name, value)
		if v, err := c.Do("CONFIG", "SET", name, value); err != nil || v.Str != "OK" {
			t.Errorf("CONFIG SET %s %q: %v, %v", name, value, v, err)
		}
	}
	if v, err := c.Do(all...); err != nil || v.Str != "OK" {
		t.Errorf("%q: %v, %v", all, v, err)
	}
	for _, name := range []string{"id", "databases", "appendonly"} {
		if v, err := c.Do("CONFIG", "SET", name, "other"); err != nil || !strings.Contains(v.Str, "can't set immutable config") {
			t.Errorf("CONFIG SET %s other: %v, %v", name, v, err)
		}
	}
}

// The query buffer has all bytes that were not answered yet: current commands, later ones, and the
// beginning of an incomplete one.
func TestClientListShowsTheQueryBuffer(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	a, b := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	id := b.id(t)
	if got := a.do(t, "CLIENT INFO", "PING", "PING"); !strings.Contains(got, " qbuf=25 ") || !strings.Contains(got, " argv-mem=10 ") {
		t.Errorf("with 25 unanswered bytes: %s", got)
	}
	awaitField(t, a, "CLIENT LIST ID "+id, " qbuf=0 ")
	b.send(t, "*2\r\n$3\r\nGET\r\n$5\r\nab")
	awaitField(t, a, "CLIENT LIST ID "+id, " qbuf=19 ")
}

func TestUnblock(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	waiter, other := dial(t, "tcp", in.addr), connect(t, in.addr)
	id := strings.Trim(waiter.do(t, "CLIENT ID"), ":\r\n")
	for _, c := range []struct{ reason, want string }{
		{"ERROR", "-" + resp.ErrUnblocked + "\r\n"},
		{"TIMEOUT", ":0\r\n"},
		{"", ":0\r\n"},
	} {
		waiter.send(t, "WAIT 5 0\r\n")
		await.Until(t, "the client waits", func() bool { return do(t, other, "CLIENT UNBLOCK "+id+" "+c.reason).Int == 1 })
		if got := waiter.reply(t); got != c.want {
			t.Errorf("unblocked with %q: %q, want %q", c.reason, got, c.want)
		}
	}
	// A blocked client can disconnect.
	waiter.send(t, "WAIT 5 0\r\n")
	waiter.Close()
	awaitStats(t, in, "the client has disconnected", func(st stats.Clients) bool { return st.Connected == 1 })
}

func TestPause(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	a, b := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	a.want(t, "CLIENT PAUSE 1000000 WRITE", "+OK\r\n")
	b.send(t, "GET k\r\nINCR k\r\nGET k\r\n")
	if got := b.reply(t); got != "$-1\r\n" {
		t.Fatal(got)
	}
	a.want(t, "GET k", "$-1\r\n") // INCR has not run
	a.want(t, "CLIENT UNPAUSE", "+OK\r\n")
	if got := b.reply(t) + b.reply(t); got != ":1\r\n$1\r\n1\r\n" {
		t.Fatal(got)
	}
	a.want(t, "CLIENT PAUSE 20", "+OK\r\n")
	b.want(t, "GET k", "$1\r\n1\r\n") // waits until the pause ends
}

func TestSnapshotCommands(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	c := connect(t, in.addr)
	started := do(t, c, "LASTSAVE").Int
	if now := time.Now().Unix(); started < now-60 || started > now {
		t.Errorf("LASTSAVE %d at %d", started, now)
	}
	do(t, c, "SET k v")
	fields, _ := infoFields(t, c, "raft")
	applied := fields["raft_applied_index"]
	if got := do(t, c, "SAVE"); got.Str != "OK" {
		t.Fatalf("SAVE: %+v", got)
	}
	fields, _ = infoFields(t, c, "raft")
	if fields["raft_snapshot_index"] < applied {
		t.Errorf("after SAVE at index %s, the newest snapshot has index %s", applied, fields["raft_snapshot_index"])
	}
	do(t, c, "SET k w")
	if got := do(t, c, "BGSAVE"); got.Str != "Background saving started" {
		t.Errorf("BGSAVE: %+v", got)
	}
	if got := do(t, c, "BGSAVE NOSUCH"); got.Str != resp.ErrSyntax {
		t.Errorf("BGSAVE NOSUCH: %+v", got)
	}
}

// Jobs for backups wait for this, also while nobody writes.
func TestEachSaveAdvancesLastSave(t *testing.T) {
	t.Parallel()
	c := connect(t, start(t, nil).addr)
	do(t, c, "SET k v")
	do(t, c, "SAVE")
	saved := do(t, c, "LASTSAVE").Int
	await.Until(t, "the next second", func() bool { return time.Now().Unix() > saved })
	do(t, c, "BGSAVE")
	await.Until(t, "a new LASTSAVE", func() bool { return do(t, c, "LASTSAVE").Int > saved })
}

func TestShutdownCommand(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	w := dial(t, "tcp", in.addr)
	w.send(t, "SET k v\r\nSHUTDOWN NOSAVE\r\nSET k w\r\n")
	if got := w.rest(t); got != "+OK\r\n" {
		t.Fatalf("got %q", got)
	}
	<-in.stopped
}

func TestFollower(t *testing.T) {
	t.Parallel()
	list := startNodes(t, 3, nil, patient)
	leader := leaderOf(t, list)
	l, f := connect(t, list[leader].addr), connect(t, list[(leader+1)%3].addr)
	host, port, _ := strings.Cut(list[leader].addr, ":")
	do(t, f, "SET k v")
	if got := do(t, l, "GET k").Str; got != "v" {
		t.Errorf("GET k at the leader: %q", got)
	}
	role := do(t, f, "ROLE").Array
	if len(role) != 5 || role[0].Str != "slave" || role[1].Str != host || strconv.FormatInt(role[2].Int, 10) != port || role[3].Str != "connected" {
		t.Errorf("ROLE at a follower: %+v", role)
	}
	role = do(t, l, "ROLE").Array
	if len(role) != 3 || role[0].Str != "master" || len(role[2].Array) == 0 {
		t.Errorf("ROLE at the leader: %+v", role)
	}
	fields, _ := infoFields(t, f, "")
	if fields["role"] != "master" || fields["connected_slaves"] != "0" || fields["master_host"] != "" || fields["raft_role"] != "follower" {
		t.Errorf("INFO at a follower: %v", fields)
	}
	forCluster := listen(t)
	go list[(leader+1)%3].ServeCluster(forCluster)
	fields, _ = infoFields(t, connect(t, forCluster.Addr().String()), "")
	if fields["role"] != "slave" || fields["master_host"] != host || fields["master_port"] != port || fields["master_link_status"] != "up" {
		t.Errorf("INFO at a follower, for clients of Redis Cluster: %v", fields)
	}
	fields, _ = infoFields(t, l, "replication")
	if fields["role"] != "master" || fields["connected_slaves"] != "0" || fields["slave0"] != "" {
		t.Errorf("INFO at the leader lists nodes that call themselves masters: %v", fields)
	}
	forCluster = listen(t)
	go list[leader].ServeCluster(forCluster)
	fields, _ = infoFields(t, connect(t, forCluster.Addr().String()), "replication")
	if fields["role"] != "master" || !strings.HasPrefix(fields["slave0"], "ip=127.0.0.1,port=") {
		t.Errorf("INFO at the leader, for clients of Redis Cluster: %v", fields)
	}
	hello := do(t, f, "HELLO 2").Array
	if i := slices.IndexFunc(hello, func(v resp.Value) bool { return v.Str == "role" }); i < 0 || hello[i+1].Str != "master" {
		t.Errorf("HELLO at a follower: %+v", hello)
	}
	if got := do(t, l, "WAIT 2 0").Int; got != 2 {
		t.Errorf("WAIT 2 0 at the leader: %d", got)
	}
	if got := do(t, f, "WAIT 1 0").Int; got < 1 {
		t.Errorf("WAIT 1 0 at a follower: %d", got)
	}
}

// The log entry of EXEC contains the versions from WATCH. So WATCH also works if the leader changes.
func TestWatchSurvivesALeaderChange(t *testing.T) {
	t.Parallel()
	list := startNodes(t, 3, nil, patient)
	watching := connect(t, list[0].addr)
	other := connect(t, list[1].addr)
	for _, changed := range []bool{true, false} {
		do(t, other, "SET k 1")
		do(t, watching, "WATCH k")
		if changed {
			do(t, other, "SET k 2")
		}
		to := (leaderOf(t, list) + 1) % len(list)
		if got := do(t, other, fmt.Sprint("REDOUBT TRANSFER n", to+1)); got.Str != "OK" {
			t.Fatalf("REDOUBT TRANSFER replied %+v", got)
		}
		do(t, watching, "MULTI")
		do(t, watching, "SET k mine")
		got := do(t, watching, "EXEC")
		if changed && !got.Null || !changed && (len(got.Array) != 1 || got.Array[0].Str != "OK") {
			t.Errorf("changed=%t: EXEC replied %+v", changed, got)
		}
	}
}

// A reply must never go to another connection. Each value contains the number of its connection.
func TestRepliesReachTheRightConnection(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	var wg sync.WaitGroup
	for i := range 32 {
		wg.Go(func() {
			w := dial(t, "tcp", in.addr)
			for round := range 20 {
				var send, want strings.Builder
				for j := range 16 {
					value := fmt.Sprintf("%d-%d-%d", i, round, j)
					fmt.Fprintf(&send, "SET key%d %s\r\nGET key%d\r\nECHO %s\r\n", i, value, i, value)
					bulk := fmt.Sprintf("$%d\r\n%s\r\n", len(value), value)
					want.WriteString("+OK\r\n" + bulk + bulk)
				}
				w.send(t, send.String())
				got := make([]byte, 0, want.Len())
				for range 48 {
					got, _ = w.readReply(got)
				}
				if string(got) != want.String() {
					t.Errorf("connection %d got %.300q, want %.300q", i, got, want.String())
					return
				}
			}
		})
	}
	wg.Wait()
}

func TestGoRedis(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.RequirePass = "secret" })
	ctx := context.Background()
	for _, proto := range []int{2, 3} {
		c := redis.NewClient(&redis.Options{
			Addr: in.addr, Password: "secret", Protocol: proto, DB: 1, ClientName: "tester",
			MaxRetries: -1, ContextTimeoutEnabled: true, ReadTimeout: testTimeout,
		})
		if err := c.Set(ctx, "k", "v", time.Hour).Err(); err != nil {
			t.Fatal(err)
		}
		if got, err := c.Get(ctx, "k").Result(); err != nil || got != "v" {
			t.Errorf("GET: %q, %v", got, err)
		}
		if _, err := c.Get(ctx, "nosuch").Result(); err != redis.Nil {
			t.Errorf("GET nosuch: %v", err)
		}
		if got, err := c.ClientGetName(ctx).Result(); err != nil || got != "tester" {
			t.Errorf("CLIENT GETNAME: %q, %v", got, err)
		}
		cmds, err := c.TxPipelined(ctx, func(p redis.Pipeliner) error {
			p.Incr(ctx, "n")
			p.Get(ctx, "k")
			return nil
		})
		if err != nil || len(cmds) != 2 {
			t.Errorf("MULTI: %v, %v", cmds, err)
		}
		err = c.Watch(ctx, func(tx *redis.Tx) error {
			if err := c.Set(ctx, "k", "other", 0).Err(); err != nil {
				return err
			}
			_, err := tx.TxPipelined(ctx, func(p redis.Pipeliner) error {
				p.Set(ctx, "k", "mine", 0)
				return nil
			})
			return err
		}, "k")
		if err != redis.TxFailedErr {
			t.Errorf("WATCH: %v", err)
		}
		if got, err := c.ConfigGet(ctx, "maxclients").Result(); err != nil || got["maxclients"] != "10000" {
			t.Errorf("CONFIG GET: %v, %v", got, err)
		}
		if got, err := c.Command(ctx).Result(); err != nil || got["get"] == nil {
			t.Errorf("COMMAND: %d commands, %v", len(got), err)
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}
}

func TestMetrics(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	w := dial(t, "tcp", in.addr)
	w.do(t, "SET k v", "GET k", "GET k", "INCR k", "PING", "NOSUCH")
	families, err := in.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, f := range families {
		for _, m := range f.Metric {
			name := f.GetName()
			for _, l := range m.Label {
				name += " " + l.GetValue()
			}
			got[name] = m.GetCounter().GetValue() + float64(m.GetHistogram().GetSampleCount())
		}
	}
	for name, want := range map[string]float64{
		"redoubt_connections_received_total": 1,
		"redoubt_commands_total get":         2, "redoubt_commands_total set": 1, "redoubt_commands_total ping": 1,
		"redoubt_commands_failed_total incr": 1, "redoubt_commands_failed_total get": 0,
		"redoubt_errors_total ERR":              2,
		"redoubt_command_latency_seconds read":  2,
		"redoubt_command_latency_seconds write": 2,
		"redoubt_command_latency_seconds admin": 1,
		"redoubt_net_input_bytes_total":         float64(len("SET k v\r\nGET k\r\nGET k\r\nINCR k\r\nPING\r\nNOSUCH\r\n")),
	} {
		if got[name] != want {
			t.Errorf("%s is %v, want %v", name, got[name], want)
		}
	}
}

func TestEverySessionCommandHasAHandler(t *testing.T) {
	t.Parallel()
	rows := map[string]bool{}
	for _, r := range handlers() {
		if rows[r.name] {
			t.Errorf("two handlers for %s", r.name)
		}
		rows[r.name] = true
	}
	for _, top := range registry.Commands.Rows() {
		specs := top.Subcommands
		if !top.Container() || top.Name == "command" {
			specs = append([]*command.Spec{top}, specs...)
		}
		for _, s := range specs {
			if s.Class == command.Session && !rows[s.Name] {
				t.Errorf("no handler for %s", s.Name)
			}
			delete(rows, s.Name)
		}
	}
	for name := range rows {
		t.Errorf("%s has a handler, but is not in the command table", name)
	}
}

func TestParseMemory(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int64{
		"0": 0, "17": 17, "1b": 1, "1k": 1000, "1kb": 1024, "1KB": 1024, "3m": 3e6, "3mb": 3 << 20, "1g": 1e9, "1Gb": 1 << 30,
	} {
		if got, ok := fsm.ParseMemory(text); !ok || got != want {
			t.Errorf("%s: %d, %t", text, got, ok)
		}
	}
	for _, text := range []string{"", "k", "-1", "1x", "1bb", "1kk", "1.5g", "x1", "99999999999gb", "1 k"} {
		if got, ok := fsm.ParseMemory(text); ok {
			t.Errorf("%q: %d", text, got)
		}
	}
}

func TestPasswords(t *testing.T) {
	t.Parallel()
	v := NewSettings(config.Settings{RequirePass: "secret"}).load()
	for pass, want := range map[string]bool{"secret": true, "Secret": false, "": false, "secret\x00": false, "secretsecret": false} {
		if got := v.logsIn(fsm.NewUsers().Default(), sha256.Sum256([]byte(pass))); got != want {
			t.Errorf("%q: %t", pass, got)
		}
	}
}

// A killed connection is not in the list, even if its goroutine still runs.
func TestKilledConnectionIsNotListed(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	_, nc := net.Pipe()
	c := newConn(in.Server, netpoll.NewBlockingConn(nc))
	if !in.register(c) || !slices.Contains(in.connections(), c) {
		t.Fatal("a new connection is not in the list")
	}
	c.kill()
	if slices.Contains(in.connections(), c) {
		t.Error("a killed connection is in the list")
	}
	in.unregister(c)
}

// loadingNode is a node that has read a part of its snapshot.
type loadingNode struct {
	*replica.Handle
	at replica.Loading
}

func (n loadingNode) Recent() *replica.Status { return &replica.Status{Loading: &n.at} }

func (n loadingNode) Status() replica.Status { return *n.Recent() }

// While a node loads, it answers as Redis does: commands that need data get an error, and INFO shows
// the remaining time.
func TestLoading(t *testing.T) {
	t.Parallel()
	began := time.Now().Add(-10 * time.Second)
	node := loadingNode{replica.NewHandle("n1"), replica.Loading{Task: "loads", Since: began, DoneBytes: 250, TotalBytes: 1000}}
	v := config.Default()
	v.RequirePass = "secret"
	s := New(Config{
		Node: node, Settings: NewSettings(v), Metrics: metrics.New(prometheus.NewRegistry()).Server,
		Log: slog.New(slog.DiscardHandler), Version: "test",
	})
	clients := listen(t)
	go s.Serve(clients)
	defer s.Shutdown(t.Context())
	w := dial(t, "tcp", clients.Addr().String())
	loading := "-" + resp.ErrLoading + "\r\n"
	w.want(t, "GET a", "-"+resp.ErrNoAuth+"\r\n")
	w.want(t, "AUTH app x", loading)
	w.want(t, "HELLO 3 AUTH app x", loading)
	w.want(t, "AUTH secret", "+OK\r\n")
	for _, line := range []string{"GET a", "SET a 1", "PING", "DBSIZE", "SAVE", "WAIT 1 0", "REDOUBT MEMBER LIST", "REDOUBT TRANSFER",
		"SHUTDOWN", "CONFIG GET requirepass", "CONFIG SET requirepass evil", "CLIENT PAUSE 1", "MONITOR"} {
		w.want(t, line, loading)
	}
	w.want(t, "SELECT 1", "+OK\r\n")
	w.want(t, "REDOUBT READY", "-NOTREADY loading: loads, 250 of 1000 bytes\r\n")
	w.want(t, "MULTI", "+OK\r\n")
	w.want(t, "GET a", loading)
	w.want(t, "EXEC", "-"+resp.ErrExecAbort+"\r\n")
	info := w.do(t, "INFO")
	for _, want := range []string{
		"loading:1", fmt.Sprint("loading_start_time:", began.Unix()), "loading_total_bytes:1000", "loading_loaded_bytes:250",
		"loading_loaded_perc:25.00", "loading_eta_seconds:3",
	} {
		if !strings.Contains(info, "\r\n"+want) {
			t.Errorf("INFO lacks %s: %s", want, info)
		}
	}
}
