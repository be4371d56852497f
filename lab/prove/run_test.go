package prove

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"

	"redoubt/internal/await"
	"redoubt/lab/probe"
	"redoubt/resp"
)

// runWith runs the clients against a correct server, then with the fault, and then against a correct
// server again.
func runWith(t *testing.T, s *store, config Config, fault func() error) *Report {
	t.Helper()
	if config.Servers == nil {
		config.Servers = []resp.URL{listen(t, s.answer)}
	}
	config.Tell = func(string) {}
	config.Patience = await.Patience
	config.Faults = []Fault{{"test", func() error {
		s.during(t, nil)
		defer s.set(nil)
		return fault()
	}}}
	r, err := Run(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func text(r *Report) string {
	var b strings.Builder
	r.Write(&b)
	return b.String()
}

// found returns the titles of the rows with findings.
func found(r *Report) string {
	var titles []string
	for _, row := range r.rows() {
		if row.Count > 0 {
			titles = append(titles, row.title)
		}
	}
	return strings.TrimSuffix(strings.Join(titles, ", "), ", other contradictions") // stale reads may come with them
}

func TestWrongServersAreFoundAndOthersAreNot(t *testing.T) {
	var late [][]string
	for _, tt := range []struct {
		name    string
		quirk   quirk
		wait    int
		found   string
		example string
	}{
		{"forgets writes", on("SET", writeKey, replies("+OK\r\n")), 0, "lost writes", "does not have this value"},
		{"reads nothing", on("GET", "", replies(bulk(""))), 0, "stale reads", "is nil"},
		{"gives a lock to all", on("SETNX", "", executesAndReplies(":1\r\n")), 0, "locks with two holders", "both clients"},
		{"forgets jobs", on("LPUSH", "", replies(":1\r\n")), 0, "lost jobs", "no worker has got"},
		{"keeps delivered jobs", on("RPOPLPUSH", "", func(s *store, args []string) string {
			return bulk(s.lists[args[2]][0])
		}), 0, "jobs delivered twice", "RPOPLPUSH queue taken"},
		{"invents values", on("GET", "", replies(bulk("invented"))), 0, "other contradictions", "no order"},

		{"hangs up before it executes", replies(hangUp), 0, "", ""},
		{"hangs up after it executes", executesAndReplies(hangUp), 0, "", ""},
		{"refuses", replies("-READONLY replica\r\n"), 0, "", ""},
		{"refuses, but executes", executesAndReplies("-CLUSTERDOWN no\r\n"), 0, "", ""},
		{"executes late", on("SET", registerKey, func(s *store, args []string) string {
			late = append(late, args)
			if len(late) > 5 {
				s.execute(late[len(late)-5])
			}
			return "-UNCERTAIN\r\n"
		}), 0, "", ""},
		{"forgets writes that WAIT does not count", func(s *store, args []string) string {
			if args[0] == "WAIT" {
				return ":0\r\n"
			}
			return on("SET", writeKey, replies("+OK\r\n"))(s, args)
		}, 1, "", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := newStore()
			r := runWith(t, s, Config{Wait: tt.wait}, func() error {
				s.during(t, tt.quirk)
				if tt.wait > 0 {
					s.during(t, on("WAIT", "", replies(":0\r\n"))) // also for the last forgotten writes
				}
				return nil
			})
			want := Broken
			if tt.found == "" {
				want = Kept
			}
			if found(r) != tt.found || r.Verdict != want || !strings.Contains(text(r), tt.example) {
				t.Errorf("want %q, %q and an example with %q, got %q:\n%s", want, tt.found, tt.example, r.Verdict, text(r))
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			if !maps.Equal(s.strings, newStore().strings) || len(s.lists) > 0 {
				t.Errorf("the server keeps %v and %v", s.strings, s.lists)
			}
			for key := range s.keys {
				if !strings.HasPrefix(key, r.Prefix) {
					t.Errorf("the key %q was used", key)
				}
			}
		})
	}
}

func TestStaleness(t *testing.T) {
	set := func(call, ret int64, value string) probe.Operation {
		return probe.Operation{Verb: probe.Set, Arg: value, Call: call, Return: ret}
	}
	for _, tt := range []struct {
		name   string
		writes []probe.Operation
		reply  string // of a read from 10 to 11
		stale  bool
	}{
		{"the newest value", []probe.Operation{set(0, 1, "a"), set(2, 3, "b")}, "b", false},
		{"an older value", []probe.Operation{set(0, 1, "a"), set(2, 3, "b")}, "a", true},
		{"no value", []probe.Operation{set(0, 1, "a")}, "", true},
		{"the writes overlap", []probe.Operation{set(0, 2, "a"), set(2, 3, "b")}, "a", false},
		{"the read overlaps the write", []probe.Operation{set(0, 1, "a"), set(2, 10, "b")}, "a", false},
		{"the older write is not confirmed", []probe.Operation{set(0, probe.Forever, "a"), set(2, 3, "b")}, "a", false},
		{"the newer write is not confirmed", []probe.Operation{set(0, 1, "a"), set(2, probe.Forever, "b")}, "a", false},
	} {
		read := probe.Operation{Verb: probe.Get, Reply: tt.reply, Call: 10, Return: 11}
		if proof := staleness(read, tt.writes); (proof != nil) != tt.stale {
			t.Errorf("%s: %v", tt.name, proof)
		}
	}
}

// runBriefly ends the run after the fault, and does not wait for a server that stays broken.
func runBriefly(t *testing.T, config Config, fault func()) *Report {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	config.Duration = await.Patience
	config.Tell = func(line string) {
		if strings.Contains(line, "now kill nodes") {
			go func() {
				defer stop()
				fault()
			}()
		}
	}
	r, err := Run(ctx, config)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestRunsThatProveNothing(t *testing.T) {
	forgets := on("SET", writeKey, replies("+OK\r\n"))
	for _, tt := range []struct {
		name  string
		fault func(*testing.T, *store)
		want  Verdict
		text  string
	}{
		{"the server stays down", func(_ *testing.T, s *store) { s.set(replies(hangUp)) }, NotReadBack, "could not be deleted"},
		{"MGET fails", func(_ *testing.T, s *store) { s.set(on("MGET", "", replies("-LOADING\r\n"))) }, NotReadBack, "unknown of"},
		{"the server evicts", func(t *testing.T, s *store) {
			s.during(t, forgets)
			s.set(on("INFO", "", replies(bulk("maxmemory_policy:allkeys-lru\r\nevicted_keys:3\r\n"))))
		}, Undecided, "has evicted keys"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := newStore()
			r := runBriefly(t, Config{Servers: []resp.URL{listen(t, s.answer)}}, func() {
				s.during(t, nil)
				tt.fault(t, s)
			})
			if r.Verdict != tt.want || !strings.Contains(text(r), tt.text) {
				t.Errorf("want %q and %q, got %q:\n%s", tt.want, tt.text, r.Verdict, text(r))
			}
		})
	}
}

func TestAnOldPrimaryIsNoWitness(t *testing.T) {
	s, old := newStore(), newStore()
	old.quirk = func(_ *store, args []string) string { return s.answer(args) }
	r := runBriefly(t, Config{Servers: []resp.URL{listen(t, s.answer), listen(t, old.answer)}}, func() {
		s.during(t, nil)
		old.set(on("GET", "", replies(hangUp)))
	})
	if !strings.Contains(r.NotReadBack, "have different data") || r.LostWrites.Count > 0 || r.Verdict == Kept {
		t.Errorf("%q:\n%s", r.Verdict, text(r))
	}
}

func TestVerdicts(t *testing.T) {
	some := Finding{Of: 5}
	for _, tt := range []struct {
		name   string
		change func(*Report)
		want   Verdict
	}{
		{"nothing is lost", func(*Report) {}, Kept},
		{"no fault", func(r *Report) { r.FaultNoticed = false }, NoFault},
		{"a loss without a fault", func(r *Report) { r.FaultNoticed, r.LostJobs.Count = false, 1 }, Broken},
		{"no locks", func(r *Report) { r.TwoHolders.Of = 0 }, NothingConfirmed},
		{"stale, and not read back", func(r *Report) { r.NotReadBack, r.StaleReads.Count = "down", 1 }, Broken},
		{"a loss that may be an eviction", func(r *Report) { r.Aborted, r.LostWrites.Count = "evicted", 1 }, Undecided},
		{"a loss with unknown replicas", func(r *Report) { r.ReplicasUnknown, r.LostWrites.Count = true, 1 }, Broken},
		{"no time to check", func(r *Report) { r.Unchecked = 1 }, Undecided},
	} {
		r := Report{LostWrites: some, StaleReads: some, TwoHolders: some, LostJobs: some, RepeatedJobs: some, Contradictions: some, FaultNoticed: true}
		tt.change(&r)
		if got, reason := r.decide(); got != tt.want {
			t.Errorf("%s: %q, %s", tt.name, got, reason)
		}
	}
}

func TestAFaultThatFailsProvesNothing(t *testing.T) {
	s := newStore()
	r := runWith(t, s, Config{}, func() error {
		s.during(t, replies(hangUp))
		return errors.New("exit status 127")
	})
	if r.Verdict != Undecided || !strings.Contains(text(r), "exit status 127") {
		t.Errorf("%q:\n%s", r.Verdict, text(r))
	}
}

// Replicas, redirections and Sentinels are no faults, and a replica is never read.
func TestWaysToThePrimary(t *testing.T) {
	for _, way := range []string{"replica", "redirection", "sentinel"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			s := newStore()
			primary := listen(t, s.answer)
			host, port, _ := net.SplitHostPort(primary.Addr)
			other := listen(t, func(args []string) string {
				switch {
				case way == "sentinel" && args[0] == "SENTINEL" && args[2] == "main":
					return array(host, port)
				case way == "redirection":
					return "-MOVED 1 :" + port + "\r\n"
				case args[0] == "INFO":
					return s.answer(args)
				case args[0] == "GET":
					return bulk("")
				}
				return "-READONLY replica\r\n"
			})
			config := map[string]Config{
				"replica": {Servers: []resp.URL{other, primary}}, "redirection": {Servers: []resp.URL{other}},
				"sentinel": {Servers: []resp.URL{other}, Sentinel: "main"},
			}[way]
			r := runWith(t, s, config, func() error { return nil })
			busy := r.Failures["no reply"]+r.Failures["no connection"] > 0 // on a busy machine a timeout is a true fault
			if r.Verdict != NoFault && (!busy || r.Verdict != Kept) {
				t.Errorf("%q:\n%s", r.Verdict, text(r))
			}
		})
	}
}

func TestRunsThatDoNotBegin(t *testing.T) {
	full, locked := newStore(), newStore()
	full.info = "maxmemory_policy:allkeys-lru\r\nmaxmemory:100\r\nused_memory:95\r\n"
	locked.quirk = replies("-NOAUTH Authentication required.\r\n")
	for want, stores := range map[string][]*store{
		"near its maxmemory": {full}, "NOAUTH": {locked}, "give the nodes of one cluster": {newStore(), newStore()},
	} {
		var config Config
		for _, s := range stores {
			config.Servers = append(config.Servers, listen(t, s.answer))
		}
		if _, err := Run(t.Context(), config); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
		for _, s := range stores {
			s.mu.Lock()
			if keys := slices.Collect(maps.Keys(s.strings)); len(keys) != 1 || s == full && s.seen["INCR"] > 0 {
				t.Errorf("%s: the server has %v, and %v were used", want, keys, s.seen)
			}
			s.mu.Unlock()
		}
	}
}
