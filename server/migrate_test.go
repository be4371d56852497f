package server

import (
	"io"
	"math"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"testing"

	"redoubt/resp"
	"redoubt/resp/redistest"
	"redoubt/server/config"
)

// TestMigrate moves keys from one cluster to another.
func TestMigrate(t *testing.T) {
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
	in := start(t, nil)
	awaitField(t, dial(t, "tcp", in.addr), "INFO raft", "raft_command_level:3")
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

// The commands about memory succeed, and their values are consistent.
func TestMemoryCommands(t *testing.T) {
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
