package server

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"redoubt/internal/await"
	"redoubt/internal/slow"
	"redoubt/internal/tlsconf"
	"redoubt/resp"
	"redoubt/resp/redistest"
	"redoubt/server/config"
	"redoubt/server/stats"
)

// echoes returns a pipeline and its replies. Each has 16 MB, more than sockets usually buffer.
func echoes() (pipeline, replies string) {
	var sent, want strings.Builder
	for i := range 2 << 10 {
		word := fmt.Sprintf("%08192d", i)
		fmt.Fprintf(&sent, "*2\r\n$4\r\nECHO\r\n$8192\r\n%s\r\nGET k\r\n", word)
		fmt.Fprintf(&want, "$8192\r\n%s\r\n$-1\r\n", word)
	}
	return sent.String(), want.String()
}

// bothProtocols runs a test with and without TLS.
func bothProtocols(t *testing.T, edit func(*config.Settings), test func(t *testing.T, in *instance, connect func() *wire)) {
	t.Run("plain", func(t *testing.T) {
		in := start(t, edit)
		test(t, in, func() *wire { return dial(t, "tcp", in.addr) })
	})
	t.Run("TLS", func(t *testing.T) {
		p := listenTLS(t, start(t, edit), tlsconf.No)
		test(t, p.instance, func() *wire { return p.dial(t, "client") })
	})
}

// Most client libraries send a whole pipeline before they read the first reply.
func TestClientSendsEverythingBeforeItReads(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	pipeline, replies := echoes()
	bothProtocols(t, nil, func(t *testing.T, _ *instance, connect func() *wire) {
		for _, c := range []struct {
			before, after string
			want          string // the beginning of the reply to after
		}{
			{"PING", "PING", "+PONG"},
			{"PING", "QUIT", "+OK"},
			{"REPLCONF capa eof", "SYNC", "$EOF:"},
			{"PING", "SUBSCRIBE news", "*3\r\n$9\r\nsubscribe"},
			{"CLIENT TRACKING ON", "PING", "+PONG"},
		} {
			w := connect()
			w.do(t, c.before)
			w.send(t, pipeline+c.after+"\r\n")
			got := make([]byte, len(replies)+len(c.want))
			if n, err := io.ReadFull(w.r, got); err != nil || string(got) != replies+c.want {
				t.Fatalf("%s, a pipeline and %s: %d bytes that end with %q, %v", c.before, c.after, n, got[max(n-40, 0):n], err)
			}
			w.Close()
		}
	})
}

// A client that reads slowly is not closed, although its pipeline has more replies than may wait.
func TestPipelineWithMoreRepliesThanMayWait(t *testing.T) {
	t.Parallel()
	pipeline, replies := echoes()
	bothProtocols(t, func(v *config.Settings) { v.Output.Normal.HardBytes = 2 << 20 }, func(t *testing.T, _ *instance, connect func() *wire) {
		w := connect()
		go io.WriteString(w, pipeline)
		got := make([]byte, len(replies))
		if n, err := io.ReadFull(w.r, got); err != nil || string(got) != replies {
			t.Fatalf("got %d of %d bytes, %v", n, len(replies), err)
		}
	})
}

func TestClientThatOnlySendsIsClosed(t *testing.T) {
	t.Parallel()
	pipeline, _ := echoes()
	edit := func(v *config.Settings) { v.Output.Normal.HardBytes, v.WriteTimeout = 2<<20, 200*time.Millisecond }
	bothProtocols(t, edit, func(t *testing.T, in *instance, connect func() *wire) {
		w := connect()
		w.want(t, "PING", "+PONG\r\n")
		for sent := 0; ; sent++ {
			if _, err := io.WriteString(w, pipeline); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Fatal("the connection is still open")
			} else if err != nil {
				break
			}
			if sent == 16 {
				t.Fatal("the server reads without a limit")
			}
		}
		awaitStats(t, in, "the client and its memory are gone", func(st stats.Clients) bool { return st.Connected == 0 && st.ClientMemoryBytes == 0 })
	})
}

// The client needs the replies to know which commands were executed.
func TestConnectionEndsWhileTheClientSends(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	pipeline, replies := echoes()
	for name, c := range map[string]struct {
		sent, reply string
		end         func(*instance)
	}{
		"QUIT":           {sent: "QUIT\r\n", reply: "+OK\r\n"},
		"protocol error": {sent: "*1\r\n$x\r\n", reply: "-ERR Protocol error: invalid bulk length\r\n"},
		"expelled":       {end: func(in *instance) { in.connections()[0].revoke() }},
		"shutdown":       {end: func(in *instance) { go in.Shutdown(t.Context()) }},
	} {
		t.Run(name, func(t *testing.T) {
			bothProtocols(t, nil, func(t *testing.T, in *instance, connect func() *wire) {
				w := connect()
				smallBuffers(t, in, w)
				w.send(t, pipeline+c.sent)
				if c.end != nil {
					conn := in.connections()[0]
					await.Until(t, "all commands are answered", func() bool { return conn.loadView().answeredBytes > int64(len(pipeline)) })
					c.end(in)
					await.Until(t, "the connection ends", conn.isLeaving)
				}
				w.send(t, pipeline)
				if got := w.rest(t); got != replies+c.reply {
					t.Errorf("got %d of %d bytes", len(got), len(replies+c.reply))
				}
			})
		})
	}
}

// smallBuffers makes sure that the sockets of the only client cannot take the replies of echoes.
// The buffer of a client that does not read stays small by itself. With a fixed size, Linux drops segments that its
// window has allowed, and may then ignore the acknowledgements of the server too.
func smallBuffers(t *testing.T, in *instance, w *wire) {
	w.want(t, "PING", "+PONG\r\n")
	err := syscall.SetsockoptInt(in.connections()[0].addrs.Descriptor, syscall.SOL_SOCKET, syscall.SO_SNDBUF, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
}

// The limits before a login do not apply to the replies from before RESET.
func TestResetAfterLongReplies(t *testing.T) {
	t.Parallel()
	pipeline, replies := echoes()
	in := startLimited(t, "secret", 10, 10)
	w := dial(t, "tcp", in.addr)
	w.want(t, "AUTH secret", "+OK\r\n")
	long := strings.Repeat("x", 2*maxUnauthOutputBytes)
	w.send(t, fmt.Sprintf("*3\r\n$3\r\nSET\r\n$4\r\nlong\r\n$%d\r\n%s\r\n", len(long), long))
	w.reply(t)
	w.do(t, "GET long", "RESET")
	w.want(t, "AUTH secret", "+OK\r\n")

	w.send(t, pipeline+"RESET\r\n")
	await.Until(t, "the login has ended", func() bool { return !in.connections()[0].loadView().authenticated })
	w.send(t, "AUTH secret\r\n"+pipeline+"QUIT\r\n")
	if got, want := w.rest(t), replies+"+RESET\r\n+OK\r\n"+replies+"+OK\r\n"; got != want {
		t.Errorf("got %d of %d bytes", len(got), len(want))
	}
}

// An operator must be able to find the client whose replies take the memory.
func TestClientListShowsWaitingReplies(t *testing.T) {
	t.Parallel()
	pipeline, _ := echoes()
	in := start(t, nil)
	w := dial(t, "tcp", in.addr)
	smallBuffers(t, in, w)
	w.send(t, pipeline)
	operator, megabytes := dial(t, "tcp", in.addr), regexp.MustCompile(` omem=\d{7}`)
	await.Until(t, "CLIENT LIST shows them", func() bool { return megabytes.MatchString(operator.do(t, "CLIENT LIST")) })
	w.Close()
}

func TestTooManyCommandsBehindOneThatWaits(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.MaxQueryBytes, v.WriteTimeout = 16<<10, 100*time.Millisecond })
	w := dial(t, "tcp", in.addr)
	go io.WriteString(w, "BLPOP k 0\r\n"+strings.Repeat("PING\r\n", 16<<10))
	w.closed(t)
	w.Close()
	in.shutDownForLog(t, "client-query-buffer-limit")
}

// TestRandomPipelinesAgreeWithRedis sends random pipelines to redoubt and to Redis, over two
// connections each. All replies must be identical.
func TestRandomPipelinesAgreeWithRedis(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	socket := redistest.Start(t)
	in := start(t, nil)
	seed := rand.Uint64()
	defer func() {
		if t.Failed() {
			t.Logf("seed %d", seed)
		}
	}()
	rng := rand.New(rand.NewPCG(seed, 0))
	commands := strings.Split("SET a 1|SET b x|GET a|GET b|GET c|INCR a|INCR b|DEL a|DEL b c|APPEND c y|EXPIRE a 100|PERSIST a|TYPE a|EXISTS a b c|"+
		"WATCH a|WATCH b c|UNWATCH|MULTI|MULTI|EXEC|EXEC|EXEC|DISCARD|SELECT 0|SELECT 0|SELECT 1|SELECT x|SELECT 99|PING|PING p|ECHO e|"+
		"NOSUCH n|GET|SET a|EXEC x|RESET|CLIENT SETNAME n|CLIENT GETNAME|CLIENT NOSUCH|WAIT 0 0|CONFIG GET nosuch|STRLEN c|GETSET a 5|MGET a b c|DBSIZE", "|")
	type pair struct{ ours, theirs *wire }
	var conns []pair
	for range 2 {
		conns = append(conns, pair{dial(t, "tcp", in.addr), dial(t, "unix", socket)})
	}
	var history []string
	for round := range 1500 {
		i := rng.IntN(len(conns))
		var lines []string
		for range 1 + rng.IntN(8) {
			line := commands[rng.IntN(len(commands))]
			// If a key exists only between WATCH and EXEC, Redis counts it as changed, and redoubt
			// does not. So this test watches only existing keys.
			if keys, ok := strings.CutPrefix(line, "WATCH "); ok {
				for key := range strings.FieldsSeq(keys) {
					lines = append(lines, "SETNX "+key+" 1")
				}
			}
			lines = append(lines, line)
		}
		history = append(history, fmt.Sprintf("%d: %s", i, strings.Join(lines, " | ")))
		ours, theirs := conns[i].ours.do(t, lines...), conns[i].theirs.do(t, lines...)
		if ours != theirs {
			t.Fatalf("round %d\n%s\nredoubt %q\nredis   %q", round, strings.Join(history[max(0, len(history)-12):], "\n"), ours, theirs)
		}
		if rng.IntN(20) == 0 { // change the protocol, outside MULTI
			for _, w := range []*wire{conns[i].ours, conns[i].theirs} {
				w.do(t, "RESET", "HELLO 3")
			}
		}
	}
}

// Commands that each pass alone also pass in one pipeline, with the same replies, however low the limits
// are. A follower gets the pipeline, and another cluster gets one command at a time.
func TestPipelineDoesWhatItsCommandsDoAlone(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	const fill = `EVAL "for i=1,1500 do redis.call('zadd','a',i,i) redis.call('rpush','l',i) end" 0`
	// Each of the 110 keys counts 300 steps, and takes little time.
	const longCalls = `redis.call('lrange','l',0,-1) redis.call('pfcount',('x'):rep(110):byte(1,-1))`
	kinds := [][]string{
		{"INCR n"}, {"GET n"}, {"PING"}, {"APPEND long x"}, {"RPUSH l 7"},
		{"ZUNIONSTORE d 2 a a"}, {"SORT l LIMIT 0 3 STORE e"}, {"COPY long copy DB 1 REPLACE"}, {"GETEX long PERSIST"},
		{"LRANGE l 0 -1"}, {"GET long"}, {"ZINTERCARD 2 a a"},
		{`EVAL "` + longCalls + ` return redis.call('incr','n')" 0`},
		{`EVAL_RO "` + longCalls + ` return redis.call('get','n')" 0`},
		{"MULTI", "INCR n", "ZINTERCARD 2 a a", "GET long", "EXEC"},
		{"WATCH a", "MULTI", "INCR n", "EXEC"},
		{"RPUSH jobs 1", "BLPOP jobs 0"},
	}
	limit := func(v *config.Settings) { v.MaxMemoryBytes = 32 << 20 }
	nodes := startNodes(t, 3, limit, patient)
	pipelined, alone := dial(t, "tcp", nodes[(leaderOf(t, nodes)+1)%3].addr), dial(t, "tcp", start(t, limit).addr)
	for _, w := range []*wire{pipelined, alone} {
		w.do(t, fill, "SETRANGE long 400000 x", "CONFIG SET command-max-steps 100000 script-max-steps 50000")
	}
	seed := rand.Uint64()
	t.Log("seed", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	for round := range len(kinds) + 3 {
		var lines []string
		for len(lines) < 40 {
			if round < len(kinds) { // one kind, and writes between its commands
				lines = append(append(lines, kinds[round]...), "INCR n")
			} else {
				lines = append(lines, kinds[rng.IntN(len(kinds))]...)
			}
		}
		pipelined.send(t, strings.Join(lines, "\r\n")+"\r\n")
		for i, line := range lines {
			alone.send(t, line+"\r\n")
			if got, want := pipelined.reply(t), alone.reply(t); got != want || want[0] == '-' {
				t.Fatalf("round %d, command %d, %s: %.200q, alone %.200q", round, i, line, got, want)
			}
		}
	}
}

// The replies of a pipeline may be longer than all that a node keeps for its clients.
func TestRepliesOfAPipelineLeaveInParts(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	s := start(t, func(v *config.Settings) { v.MaxMemoryBytes = 32 << 20 })
	w := dial(t, "tcp", s.addr)
	awaitField(t, w, "INFO memory", "maxmemory:33554432")
	w.do(t, "SETRANGE long 999999 x")
	for _, pair := range []string{"PING\r\nGET long\r\n", "INCR n\r\nGETEX long\r\n", "INCR n\r\nGET long\r\n"} {
		const times = 150
		w.send(t, strings.Repeat(pair, times))
		for i := range times {
			if i < times/2 { // the client is as far behind as the node allows
				await.Until(t, "the node waits for the client", s.waitsForAllClients)
			}
			if first, second := w.reply(t), w.reply(t); first[0] == '-' || len(second) < 1_000_000 {
				t.Fatalf("%q, number %d: %.100q, %.100q", pair, i, first, second)
			}
		}
	}
}

// The limit has room for two of these replies only if their buffers fit exactly.
func TestPipelineOfRepliesThatTakeMuchOfTheLimit(t *testing.T) {
	t.Parallel()
	s := start(t, func(v *config.Settings) { v.ClientMemory = config.ClientMemory{Bytes: 32 << 20} })
	w := dial(t, "tcp", s.addr)
	w.do(t, "SETRANGE long 12999999 x")
	w.send(t, strings.Repeat("GET long\r\n", 5))
	await.Until(t, "the node waits for the client", s.waitsForAllClients)
	for range 5 {
		w.reply(t)
	}
}

func (in *instance) waitsForAllClients() bool {
	return !slices.ContainsFunc(in.connections(), func(c *conn) bool {
		c.outbox.mu.Lock()
		defer c.outbox.mu.Unlock()
		return !c.outbox.isFull
	})
}

func TestPipelineFreesMemoryForItsLaterCommands(t *testing.T) {
	t.Parallel()
	w := dial(t, "tcp", start(t, nil).addr)
	w.do(t, "CONFIG SET maxmemory 1mb")
	for _, lines := range [][]string{{"DEL long", "SET k v"}, {"DEL long", "MULTI", "SET k v", "EXEC"}} {
		w.do(t, "SETRANGE long 2000000 x")
		w.want(t, "SET k v", "-"+resp.ErrOOM+"\r\n")
		if replies := w.do(t, lines...); strings.Contains(replies, "-") {
			t.Errorf("%q: %q", lines, replies)
		}
	}
}
