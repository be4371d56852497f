package server

import (
	"bufio"
	"fmt"
	"maps"
	"math"
	"net"
	"slices"
	"strings"
	"testing"

	"redoubt/replica"
	"redoubt/resp"
)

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
	from, to := start(t, nil), start(t, nil)
	source := dial(t, "tcp", from.addr)
	source.do(t, "SETRANGE a 70000000 x", "SET b v", "CONFIG SET maxmemory 1")
	for _, command := range []string{"a 0 60000", `"" 0 60000 KEYS a b`} {
		if reply, _ := migrateThrough(t, link{func(int) {}, math.MaxInt}, source, to.addr, command); reply[0] != '-' {
			t.Errorf("%s: MIGRATE replies %q, and EXISTS a %q", command, reply, source.do(t, "EXISTS a"))
		}
	}
}
