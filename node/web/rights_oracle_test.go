package web

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/internal/await"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/changes"
	"redoubt/resp"
	"redoubt/server"
	"redoubt/server/config"
	"redoubt/wal"
)

// oracle knows what a user may do. It asks a real Redis. For commands that Redis does not have, it reads
// the rules itself.
type oracle struct {
	t         *testing.T
	redis     *resp.Client
	name      string
	selectors []string
	verdicts  map[string]bool // by command
}

func newOracle(t *testing.T, redis *resp.Client, name string, selectors []string, requests []request) *oracle {
	u := &oracle{t, redis, name, selectors, map[string]bool{}}
	known := map[string]bool{"select|0": true, "select|1": true, "@all": true}
	for _, v := range mustDo(t, redis, "ACL", "CAT").Array {
		known["@"+v.Str] = true
	}
	for _, v := range mustDo(t, redis, "COMMAND", "LIST").Array {
		known[v.Str] = true
	}
	mustDo(t, redis, u.setUser(func(command string) bool { return known[command] })...)
	for _, r := range requests {
		redis.Send(append([]string{"ACL", "DRYRUN", name}, r.args()...)...)
	}
	if err := redis.Flush(); err != nil {
		t.Fatal(err)
	}
	var own []request
	for _, r := range requests {
		v, err := redis.Receive()
		if err != nil {
			t.Fatal(err)
		}
		u.verdicts[r.line] = v.Str == "OK"
		if v.Err() != nil {
			own = append(own, r)
		}
	}
	for _, r := range own {
		u.verdicts[r.line] = slices.ContainsFunc(selectors, func(rules string) bool { return selectorAllows(rules, r) }) &&
			!slices.ContainsFunc(r.needs, func(line string) bool { return !u.allows(line) })
	}
	return u
}

// setUser returns the ACL SETUSER for a server that knows some commands and categories.
func (u *oracle) setUser(knows func(command string) bool) []string {
	args := []string{"ACL", "SETUSER", u.name, "reset", "on", ">x"}
	for i, selector := range u.selectors {
		rules := slices.DeleteFunc(strings.Fields(selector), func(rule string) bool {
			return (rule[0] == '+' || rule[0] == '-') && !knows(rule[1:])
		})
		if i > 0 {
			rules = []string{"(" + strings.Join(rules, " ") + ")"}
		}
		args = append(args, rules...)
	}
	return args
}

func (u *oracle) allows(line string) bool {
	if _, ok := u.verdicts[line]; !ok {
		u.verdicts[line] = mustDo(u.t, u.redis, append([]string{"ACL", "DRYRUN", u.name}, strings.Fields(line)...)...).Str == "OK"
	}
	return u.verdicts[line]
}

// selectorAllows reads rules whose patterns are * or one key. All keys after the first have the last key spec.
func selectorAllows(selector string, r request) (allowed bool) {
	rules := strings.Fields(selector)
	container := registry.Commands.Lookup([]byte(r.args()[0])) // as in Redis, its categories count for its subcommands
	for _, rule := range rules {
		if name := rule[1:]; name == "@all" || name == r.spec.Name || name == container.Name ||
			name[0] == '@' && slices.Contains(slices.Concat(r.spec.CategoryNames(), container.CategoryNames()), name[1:]) {
			allowed = rule[0] == '+'
		}
	}
	may := func(access, key string) bool {
		return slices.ContainsFunc(rules, func(rule string) bool {
			return slices.Contains([]string{"~*", "~" + key, "%" + access + "~*", "%" + access + "~" + key}, rule)
		})
	}
	keys, _ := r.spec.Keys(bytesOf(r.args()))
	for i, key := range keys {
		access := "W"
		if flags := r.spec.KeySpecs[min(i, len(r.spec.KeySpecs)-1)].Flags; strings.HasPrefix(flags, "RO") {
			access = "R"
		} else if strings.Contains(flags, "access") {
			access = "RW"
		}
		allowed = allowed && may(access, string(key))
	}
	return r.spec.Flags&command.FlagNoAuth != 0 || allowed && (!r.readsAll || may("R", "*"))
}

func mustDo(t *testing.T, c *resp.Client, args ...string) resp.Value {
	t.Helper()
	v, err := c.Do(args...)
	if err != nil || v.Err() != nil {
		t.Fatalf("%.200q: %v, %v", args, v.Err(), err)
	}
	return v
}

// place is a port for clients, and the HTTP port of the same node.
type place struct {
	name, addr string
	port       *port
}

func (p place) login(t *testing.T, user string) *resp.Client {
	c, err := resp.Dial(p.addr, patience)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	mustDo(t, c, "AUTH", user, "x")
	return c
}

// startPlaces starts a leader and a follower. Each has two ports for clients.
func startPlaces(t *testing.T) (places []place) {
	var members raft.Configuration
	var listeners [2][3]net.Listener // for clients, for clients of Redis Cluster, for nodes
	for i := range listeners {
		for j := range listeners[i] {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			listeners[i][j] = l
		}
		members.Members = append(members.Members, raft.Member{
			ID: raft.NodeID(fmt.Sprint("n", i+1)), Role: raft.Voter, Addr: listeners[i][0].Addr().String(), PeerAddr: listeners[i][2].Addr().String(),
		})
	}
	for i, l := range listeners {
		id := wal.Identity{ClusterID: strings.Repeat("0", 32), NodeID: members.Members[i].ID, Incarnation: uint64(i + 1), Bootstrap: members}
		p := startMember(t, id, l)
		places = append(places, place{string(id.NodeID), l[0].Addr().String(), p}, place{string(id.NodeID) + " for Redis Cluster", l[1].Addr().String(), p})
	}
	for _, p := range places {
		await.Until(t, "the node is ready", func() bool { return p.port.node.Recent().Ready })
	}
	return places
}

func startMember(t *testing.T, id wal.Identity, l [3]net.Listener) *port {
	dir := wal.Dir{Path: t.TempDir(), FS: wal.OS()}
	if err := dir.CreateIdentity(id); err != nil {
		t.Fatal(err)
	}
	log, m, v := slog.New(slog.DiscardHandler), metrics.New(prometheus.NewRegistry()), config.Default()
	v.Databases = 2
	feed := changes.New(changes.Config{Dir: t.TempDir(), Log: log})
	handle := replica.NewHandle(id.NodeID)
	clients := server.New(server.Config{Node: handle, Settings: server.NewSettings(v), Metrics: m.Server, Log: log, Version: "test"})
	node, err := handle.Open(replica.Config{
		DataDir: dir, Identity: id, Version: "test", Seed: id.Incarnation, PeerListener: l[2], PeerAddr: l[2].Addr().String(), ClusterAddr: l[1].Addr().String(),
		Tick: 10 * time.Millisecond, ElectionTicks: 100, HeartbeatTicks: 3, CommandTimeout: patience, SnapshotBytes: 64 << 20, NoSync: true,
		Store: fsm.Config{Databases: v.Databases}, Metrics: m, Log: log, Listener: clients, NewLeader: clients.NewLeader, Changes: feed,
	})
	if err != nil {
		t.Fatal(err)
	}
	go clients.Serve(l[0])
	go clients.ServeCluster(l[1])
	p := &port{t: t, node: node, clients: clients, Server: New(Config{
		Node: node, Server: clients, Gatherer: prometheus.NewRegistry(), Log: log, Ready: clients.Checks,
	})}
	p.loopback.Store(true)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		for _, err := range []error{p.Close(), clients.Shutdown(ctx), node.Close()} {
			if err != nil {
				t.Errorf("stopping %s: %v", id.NodeID, err)
			}
		}
	})
	return p
}
