package server

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"

	"redoubt/internal/slow"
	"redoubt/replica"
	"redoubt/resp"
	"redoubt/resp/redistest"
	"redoubt/server/config"
)

// TestMigrate moves keys from one cluster to another.
func TestMigrate(t *testing.T) {
	t.Parallel()
	source := dial(t, "tcp", start(t, nil).addr)
	in := start(t, func(v *config.Settings) { v.RequirePass = "secret" })
	target := dial(t, "tcp", in.addr)
	target.want(t, "AUTH secret", "+OK\r\n")
	host, port, _ := net.SplitHostPort(in.addr)
	to := "MIGRATE " + host + " " + port + " "
	for _, step := range []struct {
		at          *wire
		line, reply string
	}{
		{source, "SET a 1", "+OK\r\n"},
		{source, "HSET h f v", ":1\r\n"},
		{source, "PEXPIRE h 1000000", ":1\r\n"},
		{source, to + `none 0 60000 AUTH secret`, "+NOKEY\r\n"},
		{source, to + `a 0 60000`, "-ERR Target instance replied with error: NOAUTH Authentication required.\r\n"},
		{source, to + `a 1 60000 COPY AUTH secret`, "+OK\r\n"},
		{source, "GET a", "$1\r\n1\r\n"},
		{source, to + `a 1 60000 AUTH secret`, "-ERR Target instance replied with error: BUSYKEY Target key name already exists.\r\n"},
		{source, to + `a 1 60000 REPLACE AUTH2 default secret`, "+OK\r\n"},
		{source, to + `"" 0 60000 AUTH secret KEYS h none`, "+OK\r\n"},
		{source, "SET twice 1", "+OK\r\n"},
		{source, to + `"" 0 60000 REPLACE AUTH secret KEYS twice twice`, "+OK\r\n"},
		{source, "DBSIZE", ":0\r\n"},
		{target, "HGET h f", "$1\r\nv\r\n"},
		{target, "SELECT 1", "+OK\r\n"},
		{target, "GET a", "$1\r\n1\r\n"},
		{source, to + `a 0 60000 KEYS a`, "-ERR When using MIGRATE KEYS option, the key argument must be set to the empty string\r\n"},
		{source, to + `a 0 60000 NOSUCH`, "-ERR syntax error\r\n"},
		{source, to + `a 0 x`, "-ERR value is not an integer or out of range\r\n"},
		{source, "SET a 1", "+OK\r\n"},
		{source, "MIGRATE 127.0.0.1 1 a 0 60000", "-IOERR error or timeout writing to target instance\r\n"},
		{source, "GET a", "$1\r\n1\r\n"},
	} {
		step.at.want(t, step.line, step.reply)
	}
	target.want(t, "SELECT 0", "+OK\r\n")
	if ttl := target.do(t, "PTTL h"); len(ttl) < len(":900000\r\n") || strings.HasPrefix(ttl, ":-") {
		t.Errorf("the hash expires in %s", ttl)
	}
}

// Each server gets the values that it can store, in a format that it reads. The others stay.
func TestMigrateToOtherVersions(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	for version, expiresFields := range map[redistest.Version]bool{
		redistest.Redis70: false, redistest.Redis72: false, redistest.Redis8: true, redistest.Valkey9: true,
	} {
		t.Run(string(version), func(t *testing.T) {
			socket := redistest.StartVersion(t, version)
			source, target := dial(t, "tcp", in.addr), dial(t, "unix", socket)
			source.do(t, "FLUSHALL", "SET k v", "RPUSH l a", "SADD set a", "ZADD z 1 a", "HSET h f v", "HSET e f v", "HEXPIREAT e 4102444800 FIELDS 1 f",
				"XADD s 1 a b", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c CLAIM 5 STREAMS s >", "XGROUP CREATECONSUMER s g idle")
			reads := []string{"GET k", "LRANGE l 0 -1", "SMEMBERS set", "ZSCORE z a", "HGETALL h", "XRANGE s - +", "XPENDING s g", "XINFO GROUPS s"}
			wantReply, wantLeft := "-"+resp.MigrateRefused(resp.ErrDumpPayload)+"\r\n", "*1\r\n$1\r\ne\r\n"
			if expiresFields {
				reads, wantReply, wantLeft = append(reads, "HEXPIRETIME e FIELDS 1 f"), "+OK\r\n", "*0\r\n"
			}
			want := source.do(t, reads...)
			via := link{between: func(int) {}, bytes: math.MaxInt}
			if got, _ := migrateThrough(t, via, source, socket, `"" 0 60000 KEYS k s e l set z h`); got != wantReply {
				t.Errorf("MIGRATE replies %q, want %q", got, wantReply)
			}
			source.want(t, "KEYS *", wantLeft)
			if got := target.do(t, reads...); got != want {
				t.Errorf("the target replies %q, want %q", got, want)
			}
		})
	}
}

// If a key changes while it is moved, it is not deleted.
func TestMigrateKeepsChangedKeys(t *testing.T) {
	t.Parallel()
	from, to := start(t, nil), start(t, nil)
	source, other, target := dial(t, "tcp", from.addr), dial(t, "tcp", from.addr), dial(t, "tcp", to.addr)
	host, port, _ := net.SplitHostPort(to.addr)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for range 200 {
			other.do(t, "INCR n")
		}
	}()
	moved := 0
	for finished := false; !finished; {
		select {
		case <-done:
			finished = true
		default:
		}
		if source.do(t, "MIGRATE "+host+" "+port+" n 0 60000") == "+OK\r\n" {
			n := target.do(t, "GETDEL n")
			_, digits, _ := strings.Cut(n, "\r\n")
			count, _ := resp.ParseInt([]byte(strings.TrimSpace(digits)))
			moved += int(count)
		} else {
			target.do(t, "DEL n") // an old copy: the source still has the key
		}
	}
	if left := source.do(t, "GET n"); left != "$-1\r\n" {
		_, digits, _ := strings.Cut(left, "\r\n")
		count, _ := resp.ParseInt([]byte(strings.TrimSpace(digits)))
		moved += int(count)
	}
	if moved != 200 {
		t.Errorf("%d of 200 increments were counted", moved)
	}
}

// TestLargeMigrate moves more keys, and longer values, than one read may return.
func TestLargeMigrate(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	from, to := start(t, nil), start(t, nil)
	source, target := connect(t, from.addr), connect(t, to.addr)
	host, port, _ := net.SplitHostPort(to.addr)
	for _, c := range []struct {
		name             string
		keys, valueBytes int
	}{
		{"many keys", 2*maxMigrateKeys + 1, 1},
		{"long values", 5, maxMigrateBytes/2 + 1},
	} {
		keys, random := make([]string, c.keys), rand.New(rand.NewPCG(1, 2))
		value := make([]byte, c.valueBytes)
		for i := range value {
			value[i] = byte(random.Uint32()) // random, so that it cannot be compressed
		}
		for i := range keys {
			keys[i] = c.name + strconv.Itoa(i)
			if v, err := source.Do("SET", keys[i], string(value)); err != nil || v.Err() != nil {
				t.Fatal(v, err)
			}
		}
		v, err := source.Do(append([]string{"MIGRATE", host, port, "", "0", "60000", "KEYS", "none"}, keys...)...)
		if err != nil || v.Str != "OK" {
			t.Fatalf("%s: MIGRATE replied %v, %v", c.name, v, err)
		}
		if left, there := do(t, source, "DBSIZE").Int, do(t, target, "DBSIZE").Int; left != 0 || there != int64(c.keys) {
			t.Errorf("%s: %d of %d keys have arrived, and %d are left", c.name, there, c.keys, left)
		}
		do(t, target, "FLUSHALL")
	}
}

// If the target sends invalid replies, the client gets an error and the key stays. The node does not
// read without limit.
func TestMigrateToHostileTarget(t *testing.T) {
	t.Parallel()
	source := connect(t, start(t, nil).addr)
	do(t, source, "SET k v")
	for name, chunk := range map[string]string{
		"pushes":      ">1\r\n$1000\r\n" + strings.Repeat("x", 1000) + "\r\n",
		"attributes":  "|1\r\n+a\r\n+b\r\n",
		"a long line": strings.Repeat("x", 1000),
		"many values": "*1000\r\n",
		"garbage":     "\x00\xff\r\n",
	} {
		l := listen(t)
		sent := make(chan int)
		go func() {
			n := 0
			defer func() { sent <- n }()
			target, err := l.Accept()
			for err == nil {
				var m int
				m, err = io.WriteString(target, chunk)
				n += m
			}
		}()
		host, port, _ := net.SplitHostPort(l.Addr().String())
		if v := do(t, source, "MIGRATE "+host+" "+port+" k 0 60000"); v.Err() == nil {
			t.Errorf("%s: MIGRATE replied %v", name, v)
		}
		if n := <-sent; n > 32<<20 { // most of these bytes are in buffers of the kernel
			t.Errorf("%s: the node has read up to %d bytes", name, n)
		}
		if v := do(t, source, "GET k"); v.Str != "v" {
			t.Errorf("%s: the key holds %v", name, v)
		}
	}
}

func TestMigrateWaitsForNoArray(t *testing.T) {
	t.Parallel()
	source, l := dial(t, "tcp", start(t, nil).addr), listen(t)
	source.want(t, "SET k v", "+OK\r\n")
	go func() {
		if target, err := l.Accept(); err == nil {
			defer target.Close()
			_, _ = io.WriteString(target, "*1000\r\n")
			_, _ = io.Copy(io.Discard, target)
		}
	}()
	host, port, _ := net.SplitHostPort(l.Addr().String())
	source.want(t, "MIGRATE "+host+" "+port+" k 0 3600000", "-"+resp.ErrMigrateIO+"\r\n")
}

// The commands about memory succeed, and their values are consistent.
func TestMemoryCommands(t *testing.T) {
	t.Parallel()
	c := connect(t, start(t, nil).addr)
	do(t, c, "SET k v")
	for _, line := range []string{"MEMORY DOCTOR", "MEMORY MALLOC-STATS", "MEMORY PURGE", "LOLWUT", "BGREWRITEAOF", "MODULE LIST"} {
		if v := do(t, c, line); v.Err() != nil || v.Type != '*' && v.Str == "" {
			t.Errorf("%s replied %v", line, v)
		}
	}
	fields := do(t, c, "MEMORY STATS").Array
	stats := map[string]int64{}
	for i := 0; i+1 < len(fields); i += 2 {
		stats[fields[i].Str] = fields[i+1].Int
	}
	if stats["keys.count"] != 1 || stats["dataset.bytes"] == 0 || stats["keys.bytes-per-key"] != stats["dataset.bytes"] {
		t.Errorf("MEMORY STATS: %v", stats)
	}
	parts := stats["allocator-fragmentation.bytes"] + stats["allocator-rss.bytes"] + stats["rss-overhead.bytes"]
	if len(stats) != 27 || parts != stats["fragmentation.bytes"] {
		t.Errorf("MEMORY STATS must have the 27 fields of Redis, and the parts must add up: %v", stats)
	}
}

// startUnsynced starts a node for tests with very many writes.
func startUnsynced(t *testing.T) *instance {
	return startNodes(t, 1, nil, func(c *replica.Config) { c.NoSync = true })[0]
}

// link is the connection from MIGRATE to its target. It passes one command at a time.
type link struct {
	// between is called before each command (step 0, 2, …) and before each reply (step 1, 3, …).
	between func(step int)
	// bytes is how many bytes of commands and replies pass before the link breaks.
	bytes int
}

// serve reports whether the link broke.
func (l *link) serve(t *testing.T, listener net.Listener, targetAddr string) (broke bool) {
	source, err := listener.Accept()
	if err != nil {
		return false // MIGRATE had nothing to send
	}
	defer source.Close()
	network := "tcp"
	if strings.Contains(targetAddr, "/") {
		network = "unix"
	}
	target, in := dial(t, network, targetAddr), bufio.NewReader(source)
	defer target.Close()
	steps := 0
	pass := func(to net.Conn, b []byte) bool {
		l.between(steps)
		steps++
		to.Write(b[:min(len(b), l.bytes)])
		l.bytes -= len(b)
		return l.bytes >= 0
	}
	for {
		command, err := resp.ReadValue(in)
		if err != nil {
			return false
		}
		var args []string
		for _, arg := range command.Array {
			args = append(args, arg.Str)
		}
		if !pass(target, resp.AppendCommand(nil, args...)) || !pass(source, []byte(target.reply(t))) {
			return true
		}
	}
}

// migrateThrough runs MIGRATE through a link. rest is the command after host and port.
func migrateThrough(t *testing.T, l link, source *wire, targetAddr, rest string) (reply string, broke bool) {
	listener, done := listen(t), make(chan struct{})
	go func() {
		defer close(done)
		broke = l.serve(t, listener, targetAddr)
	}()
	host, port, _ := net.SplitHostPort(listener.Addr().String())
	reply = source.do(t, "MIGRATE "+host+" "+port+" "+rest)
	listener.Close()
	<-done
	return reply, broke
}

// side is a model of a server: the values of its keys. A value ends with "+" if it expires.
type side map[string]string

func sideOf(t *testing.T, w *wire) side {
	s := side{}
	for _, key := range []string{"a", "b"} {
		if lines := strings.Fields(w.do(t, "GET "+key, "PTTL "+key)); len(lines) == 3 {
			s[key] = lines[1]
			if lines[2] != ":-1" {
				s[key] += "+"
			}
		}
	}
	return s
}

// write executes a command on the key a, and returns the reply.
func (s side) write(command string) string {
	old, exists := s["a"]
	value := strings.TrimSuffix(old, "+")
	switch {
	case command == "SET a new":
		s["a"] = "new"
		return "+OK\r\n"
	case command == "APPEND a x":
		s["a"] = value + "x" + old[len(value):]
		return fmt.Sprintf(":%d\r\n", len(value)+1)
	case !exists:
		return ":0\r\n"
	case command == "DEL a":
		delete(s, "a")
	default:
		s["a"] = value + "+"
	}
	return ":1\r\n"
}

// race is a MIGRATE and the writes of other clients during it.
type race struct {
	options            string
	target             side      // before
	atSource, atTarget string    // "": no write
	steps              [2]int    // at which they are executed
	replies            [2]string // that they got
}

func (r *race) keys() []string {
	if strings.Contains(r.options, "KEYS") {
		return []string{"a", "b"}
	}
	return []string{"a"}
}

func (r *race) command() string {
	if len(r.keys()) == 1 {
		return "a 0 60000 " + r.options
	}
	return `"" 0 60000 ` + r.options
}

func (r *race) prepare(t *testing.T, source, target *wire) {
	source.do(t, "MSET a source b source")
	lines := []string{"DEL a b"}
	for key, value := range r.target {
		lines = append(lines, "SET "+key+" "+value)
	}
	target.do(t, lines...)
}

// atomically returns what Redis does if each write comes before or after the MIGRATE.
func (r *race) atomically(isBefore [2]bool) (sides [2]side, replies [2]string, reply string) {
	sides = [2]side{{"a": "source", "b": "source"}, maps.Clone(r.target)}
	write := func(before bool) {
		for i, command := range []string{r.atSource, r.atTarget} {
			if command != "" && isBefore[i] == before {
				replies[i] = sides[i].write(command)
			}
		}
	}
	write(true)
	reply = "+NOKEY"
	for _, key := range r.keys() {
		switch _, isBusy := sides[1][key]; {
		case sides[0][key] == "":
			continue
		case isBusy && !strings.Contains(r.options, "REPLACE"):
			reply = "BUSYKEY"
			continue
		case reply == "+NOKEY":
			reply = "+OK"
		}
		sides[1][key] = sides[0][key]
		if !strings.Contains(r.options, "COPY") {
			delete(sides[0], key)
		}
	}
	write(false)
	return sides, replies, reply
}

// explains reports whether an order of the commands gives this outcome. The error about a changed key
// promises less: the source has its write, and the target is as if that write had come later.
func (r *race) explains(source, target side, reply string) bool {
	for _, targetFirst := range []bool{true, false} {
		early, earlyReplies, earlyReply := r.atomically([2]bool{true, targetFirst})
		late, lateReplies, lateReply := r.atomically([2]bool{false, targetFirst})
		fits := func(sides [2]side, replies [2]string, want string) bool {
			return maps.Equal(source, sides[0]) && maps.Equal(target, sides[1]) && replies == r.replies && strings.Contains(reply, want)
		}
		if !strings.Contains(reply, `"a" has changed`) {
			if fits(early, earlyReplies, earlyReply) || fits(late, lateReplies, lateReply) {
				return true
			}
			continue
		}
		kept := side{"a": "source"}
		if r.atSource == "" || kept.write(r.atSource) != r.replies[0] || reply[0] != '-' {
			return false
		}
		delete(late[0], "a")
		maps.Copy(late[0], kept)
		if fits(late, [2]string{r.replies[0], lateReplies[1]}, strings.TrimPrefix(lateReply, "+OK")) {
			return true
		}
	}
	return false
}

func eachMigration(visit func(r race)) {
	for _, options := range []string{"", "REPLACE", "COPY", "COPY REPLACE", "KEYS a b", "REPLACE KEYS b a", "COPY KEYS a b"} {
		for _, target := range []side{{}, {"a": "old"}, {"b": "old"}} {
			if target["b"] == "" || strings.Contains(options, "KEYS") {
				visit(race{options: options, target: target})
			}
		}
	}
}

// Other clients write at the source, at the target, or at both, between any two steps of a MIGRATE.
func TestMigrateWhileOthersWrite(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	from, to := startUnsynced(t), startUnsynced(t)
	writes, count := []string{"", "SET a new", "DEL a", "EXPIRE a 100000", "APPEND a x"}, 0
	eachMigration(func(r race) {
		source, other, target := dial(t, "tcp", from.addr), dial(t, "tcp", from.addr), dial(t, "tcp", to.addr)
		steps := 2 + 2*len(r.keys())
		for n := range len(writes) * len(writes) * steps * steps {
			r.atSource, r.atTarget = writes[n%len(writes)], writes[n/len(writes)%len(writes)]
			n /= len(writes) * len(writes)
			r.steps, r.replies = [2]int{n % steps, n / steps}, [2]string{}
			if r.atSource == "" && r.steps[0] > 0 || r.atTarget == "" && r.steps[1] > 0 {
				continue
			}
			count++
			if r.atSource != "" && r.atTarget != "" && testing.Short() && count%17 != 0 {
				continue
			}
			r.run(t, source, [2]*wire{other, target}, to.addr)
		}
	})
}

func (r *race) run(t *testing.T, source *wire, others [2]*wire, targetAddr string) {
	r.prepare(t, source, others[1])
	writeAt := func(step int) {
		for i, command := range []string{r.atSource, r.atTarget} {
			if command != "" && r.replies[i] == "" && r.steps[i] <= step {
				r.replies[i] = others[i].do(t, command)
			}
		}
	}
	reply, _ := migrateThrough(t, link{writeAt, math.MaxInt}, source, targetAddr, r.command())
	writeAt(math.MaxInt)
	if left, there := sideOf(t, source), sideOf(t, others[1]); !r.explains(left, there, reply) {
		t.Fatalf("%+v\nMIGRATE replies %q; the source has %v, the target %v", *r, reply, left, there)
	}
}

// The link breaks after every byte. No key is lost, and none is overwritten without REPLACE.
func TestMigrateOverBrokenLink(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	from, to := startUnsynced(t), startUnsynced(t)
	eachMigration(func(r race) {
		source, target := dial(t, "tcp", from.addr), dial(t, "tcp", to.addr)
		want, _, wantReply := r.atomically([2]bool{})
		for bytes, broke := 0, true; broke; bytes++ {
			if testing.Short() && r.options != "KEYS a b" {
				bytes += 6
			}
			r.prepare(t, source, target)
			var reply string
			reply, broke = migrateThrough(t, link{func(int) {}, bytes}, source, to.addr, r.command())
			left, there := sideOf(t, source), sideOf(t, target)
			isRight := !broke && maps.Equal(left, want[0]) && maps.Equal(there, want[1]) && strings.Contains(reply, wantReply)
			if broke {
				isRight = strings.HasPrefix(reply, "-IOERR") && !slices.ContainsFunc([]string{"a", "b"}, func(key string) bool {
					isDone := there[key] == want[1][key] && left[key] == want[0][key]
					return !isDone && (left[key] != "source" || there[key] != want[1][key] && there[key] != r.target[key])
				})
			}
			if !isRight {
				t.Fatalf("%+v, %d bytes: MIGRATE replies %q; the source has %v, the target %v", r, bytes, reply, left, there)
			}
		}
	})
}

// WATCH ignores some changes. MIGRATE must not delete them with the key.
func TestMigrateKeepsChangesThatWatchIgnores(t *testing.T) {
	t.Parallel()
	from, to := start(t, nil), start(t, nil)
	source, other := dial(t, "tcp", from.addr), dial(t, "tcp", from.addr)
	source.do(t, "XADD s 1 f v", "XADD s 2 f v", "XGROUP CREATE s g 0", "REDOUBT LOCK lock ann 1000000")
	for _, c := range []struct{ key, change string }{
		{"s", "XREADGROUP GROUP g ann COUNT 1 STREAMS s >"}, {"s", "XCLAIM s g bob 0 1"}, {"s", "XACK s g 1"},
		{"s", "XGROUP CREATE s h 0"}, {"s", "XSETID s 9"}, {"lock", "REDOUBT EXTEND lock ann 2000000"},
	} {
		change := func(step int) {
			if step == 3 { // the target has the key
				other.do(t, c.change)
			}
		}
		reply, _ := migrateThrough(t, link{change, math.MaxInt}, source, to.addr, c.key+" 0 60000 REPLACE")
		if !strings.Contains(reply, "has changed") || source.do(t, "EXISTS "+c.key) != ":1\r\n" {
			t.Fatalf("%s: MIGRATE replies %q, or has deleted the key", c.change, reply)
		}
	}
}

// A key without time left must not become one that never expires.
func TestMigrateKeyWithoutTimeLeft(t *testing.T) {
	t.Parallel()
	from, to := start(t, nil), start(t, nil)
	source, target := dial(t, "tcp", from.addr), dial(t, "tcp", to.addr)
	source.do(t, "CONFIG SET import-mode yes", "SET a v PXAT 1")
	reply, _ := migrateThrough(t, link{func(int) {}, math.MaxInt}, source, to.addr, "a 0 60000")
	if ttl := target.do(t, "PTTL a"); reply != "+OK\r\n" || ttl == ":-1\r\n" {
		t.Errorf("MIGRATE replies %q, and PTTL at the target %q", reply, ttl)
	}
}

// A key that cannot be read is not a missing key.
func TestMigrateKeyThatCannotBeRead(t *testing.T) {
	t.Parallel()
	from, to := start(t, nil), start(t, nil)
	source := dial(t, "tcp", from.addr)
	source.do(t, "SETRANGE a 70000000 x", "SET b v", "CONFIG SET maxmemory 1")
	for _, command := range []string{"a 0 60000", `"" 0 60000 KEYS a b`} {
		if reply, _ := migrateThrough(t, link{func(int) {}, math.MaxInt}, source, to.addr, command); reply[0] != '-' {
			t.Errorf("%s: MIGRATE replies %q, and EXISTS a %q", command, reply, source.do(t, "EXISTS a"))
		}
	}
}
