package prove

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"redoubt/internal/await"
	"redoubt/resp"
)

const (
	noRight    = "-NOPERM no right\r\n"
	nearlyUsed = "maxmemory:1000000000\r\nused_memory:950000000\r\n"
)

// redirectTo returns a node of Redis Cluster that has much free memory, but not the slot.
func redirectTo(t *testing.T, s *store) resp.URL {
	_, port, _ := net.SplitHostPort(listen(t, s.answer).Addr)
	return listen(t, func(args []string) string {
		if args[0] == "INFO" {
			return bulk("maxmemory_policy:noeviction\r\n")
		}
		return "-MOVED 1 :" + port + "\r\n"
	})
}

func TestNothingIsWrittenToANodeThatMayBeFull(t *testing.T) {
	for _, tt := range []struct{ name, info, want string }{
		{"no right to INFO", noRight, "--no-eviction"},
		{"no policy", bulk("role:master\r\n"), "--no-eviction"},
		{"evicts", bulk("maxmemory_policy:allkeys-lru\r\n" + nearlyUsed), "near its maxmemory"},
		{"does not evict", bulk("maxmemory_policy:noeviction\r\n" + nearlyUsed), "near its maxmemory"},
		{"no room for the connections", bulk("maxmemory_policy:noeviction\r\nmaxmemory:1700000\r\nused_memory:1000000\r\n"), "near its maxmemory"},
	} {
		s := newStore()
		s.quirk = on("INFO", "", replies(tt.info))
		for _, url := range []resp.URL{listen(t, s.answer), redirectTo(t, s)} {
			_, err := Run(t.Context(), Config{Servers: []resp.URL{url}, Tell: func(string) {}})
			s.mu.Lock()
			if err == nil || !strings.Contains(err.Error(), tt.want) || s.seen["INCR"] > 0 {
				t.Errorf("%s: want %q and no write, got %v and %v", tt.name, tt.want, err, s.seen)
			}
			s.mu.Unlock()
		}
	}
}

func TestTheRunStopsWhenTheNodeWithTheKeysIsFull(t *testing.T) {
	for want, q := range map[string]quirk{
		"near its maxmemory": on("INFO", "", replies(bulk("maxmemory_policy:allkeys-lru\r\n"+nearlyUsed))),
		"out of memory":      on("SET", "", replies("-OOM command not allowed\r\n")),
		"--no-eviction":      on("INFO", "", replies(noRight)),
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			s := newStore()
			config := Config{Servers: []resp.URL{redirectTo(t, s)}, Duration: await.Patience}
			config.Tell = func(line string) {
				if strings.Contains(line, "now kill nodes") {
					s.set(q)
				}
			}
			r, err := Run(t.Context(), config)
			if err != nil {
				t.Fatal(err)
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			if r.Verdict != Undecided || !strings.Contains(r.Reason, want) || s.seen["LRANGE"] > 0 || len(s.strings) > 1 {
				t.Errorf("%q after %v, and %d keys stay:\n%s", r.Verdict, s.seen, len(s.strings), text(r))
			}
		})
	}
}

// FAILOVER and REPLICAOF close no connections.
func TestAPrimaryThatBecomesAReplicaIsNotRead(t *testing.T) {
	t.Parallel()
	s, old := newStore(), newStore()
	old.quirk = func(_ *store, args []string) string { return s.answer(args) }
	r := runWith(t, s, Config{Servers: []resp.URL{listen(t, old.answer), listen(t, s.answer)}}, func() error {
		old.set(func(_ *store, args []string) string {
			switch args[0] {
			case "GET":
				return bulk("stale")
			case "INFO":
				return s.answer(args)
			}
			return "-READONLY replica\r\n"
		})
		await.Until(t, "the replica gets commands", func() bool {
			old.mu.Lock()
			defer old.mu.Unlock()
			return old.seen["SET"] >= 12
		})
		return nil
	})
	if r.Verdict != Kept {
		t.Errorf("%q:\n%s", r.Verdict, text(r))
	}
}

// A primary that has lost its replicas may have been replaced by one of them.
func TestAWitnessNeedsAMajority(t *testing.T) {
	const (
		none = "maxmemory_policy:noeviction\r\nconnected_slaves:0\r\n"
		one  = "maxmemory_policy:noeviction\r\nconnected_slaves:1\r\nslave0:ip=a,port=1,state=online\r\n"
	)
	for _, tt := range []struct {
		name, info    string
		before, after string // replies to WAIT
		want          Verdict
	}{
		{"one of two", bulk(one), ":1\r\n", ":0\r\n", NotReadBack},
		{"two of three", bulk(one + "slave1:ip=b,port=1,state=online\r\n"), ":2\r\n", ":1\r\n", Kept},
		{"a single node", bulk(none), noRight, noRight, Kept},
		{"a backup is no replica", bulk(none + "slave0:ip=a,port=0,state=online\r\n"), ":0\r\n", ":0\r\n", Kept},
		{"one of two without INFO", noRight, ":1\r\n", ":0\r\n", NotReadBack},
		{"two of two without INFO", noRight, ":1\r\n", ":1\r\n", Kept},
		{"neither INFO nor WAIT", noRight, noRight, noRight, Undecided},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := newStore()
			waits := func(reply string) quirk {
				return func(s *store, args []string) string {
					if args[0] == "WAIT" {
						return reply
					}
					return on("INFO", "", replies(tt.info))(s, args)
				}
			}
			s.quirk = waits(tt.before)
			r := runBriefly(t, Config{Servers: []resp.URL{listen(t, s.answer)}, NoEviction: true}, func() {
				s.during(t, waits(tt.before))
				s.during(t, replies(hangUp))
				s.during(t, waits(tt.after))
			})
			if r.Verdict != tt.want || (r.NotCleanedUp != "") != (tt.want == NotReadBack) {
				t.Errorf("want %q, got %q:\n%s", tt.want, r.Verdict, text(r))
			}
		})
	}
}

func TestARunThatOmitsAFaultProvesNothing(t *testing.T) {
	t.Parallel()
	s := newStore()
	ctx, stop := context.WithCancel(t.Context())
	first := func() error {
		defer stop()
		s.during(t, nil)
		s.during(t, replies(hangUp))
		s.during(t, nil)
		return nil
	}
	r, err := Run(ctx, Config{
		Servers: []resp.URL{listen(t, s.answer)}, Tell: func(string) {}, Patience: await.Patience,
		Faults: []Fault{{"first", first}, {"second", first}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if r.Verdict != Undecided || !strings.Contains(r.Reason, "of 2 faults") {
		t.Errorf("%q:\n%s", r.Verdict, text(r))
	}
}

func TestKeysFromBeforeAnOutageStayInUse(t *testing.T) {
	c := &client{run: &run{}}
	for i := range int64(50) {
		c.age(i * int64(keyLife))
	}
	before := c.recent("", false)
	c.age(int64(time.Hour))
	if after := c.recent("", false); before != "49" || after != "50" {
		t.Errorf("the newest key is %s before the outage, and %s after it", before, after)
	}
}
