package prove

import (
	"bufio"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"redoubt/internal/await"
	"redoubt/lab/probe"
	"redoubt/resp"
)

// A quirk answers a command instead of the correct server. It may call execute.
type quirk func(s *store, args []string) (reply string)

// hangUp is the reply that closes the connection.
const hangUp = ""

// store is the data of a small server. All its nodes share the lock.
type store struct {
	mu      sync.Mutex
	strings map[string]string
	lists   map[string][]string
	info    string
	quirk   quirk          // nil = the server is correct
	seen    map[string]int // commands by name, since the quirk was set
	keys    map[string]bool
}

func newStore() *store {
	return &store{
		strings: map[string]string{"theirs": "untouched"}, lists: map[string][]string{},
		info: "maxmemory_policy:noeviction\r\n", seen: map[string]int{}, keys: map[string]bool{},
	}
}

func bulk(s string) string {
	if s == "" {
		return "$-1\r\n"
	}
	return string(resp.AppendBulkString(nil, s))
}

func array(all ...string) string {
	reply := fmt.Sprintf("*%d\r\n", len(all))
	for _, s := range all {
		reply += bulk(s)
	}
	return reply
}

func number(s string) int {
	n, _ := strconv.Atoi(s)
	return n
}

func (s *store) execute(args []string) string {
	switch args[0] {
	case "INFO":
		return bulk(s.info)
	case "WAIT":
		return ":1\r\n"
	}
	key := args[1]
	s.keys[key] = true
	switch args[0] {
	case "GET":
		return bulk(s.strings[key])
	case "SET":
		s.strings[key] = args[2]
		return "+OK\r\n"
	case "SETNX":
		if s.strings[key] != "" {
			return ":0\r\n"
		}
		s.strings[key] = args[2]
	case "INCR":
		s.strings[key] = strconv.Itoa(number(s.strings[key]) + 1)
		return ":" + s.strings[key] + "\r\n"
	case "MGET":
		var values []string
		for _, key := range args[1:] {
			values = append(values, s.strings[key])
		}
		return array(values...)
	case "DEL":
		for _, key := range args[1:] {
			s.keys[key] = true
			delete(s.strings, key)
			delete(s.lists, key)
		}
	case "LPUSH":
		s.lists[key] = slices.Insert(s.lists[key], 0, args[2])
	case "RPOPLPUSH":
		list := s.lists[key]
		if len(list) == 0 {
			return bulk("")
		}
		job := list[len(list)-1]
		s.lists[key], s.lists[args[2]] = list[:len(list)-1], slices.Insert(s.lists[args[2]], 0, job)
		return bulk(job)
	case "LRANGE":
		list := s.lists[key]
		return array(list[min(len(list), number(args[2])):min(len(list), number(args[3])+1)]...)
	default:
		return "-ERR unknown command\r\n"
	}
	return ":1\r\n"
}

func (s *store) answer(args []string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen[args[0]]++
	if s.quirk != nil {
		return s.quirk(s, args)
	}
	return s.execute(args)
}

func (s *store) set(q quirk) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.quirk, s.seen = q, map[string]int{}
}

// during gives the server a quirk, and waits until each workload has sent some commands.
func (s *store) during(t *testing.T, q quirk) {
	s.set(q)
	await.Until(t, "all workloads send commands", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return !slices.ContainsFunc([]string{"SET", "SETNX", "LPUSH", "RPOPLPUSH"}, func(name string) bool { return s.seen[name] < 12 }) &&
			(s.seen["GET"] >= 12 || s.seen["SET"] >= 120) // a client that gets no write confirmed does not read
	})
}

// listen serves connections until the test ends.
func listen(t *testing.T, answer func(args []string) string) resp.URL {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go func() {
				defer c.Close()
				for r := bufio.NewReader(c); ; {
					v, err := resp.ReadValue(r)
					if err != nil {
						return
					}
					reply := answer(probe.Texts(v))
					if _, err := c.Write([]byte(reply)); err != nil || reply == hangUp {
						return
					}
				}
			}()
		}
	}()
	return resp.URL{Addr: l.Addr().String()}
}

// on returns a quirk for one command on the keys of one family.
func on(name, family string, q quirk) quirk {
	return func(s *store, args []string) string {
		if args[0] == name && (family == "" || strings.Contains(args[1], "}:"+family)) {
			return q(s, args)
		}
		return s.execute(args)
	}
}

// replies is a quirk that executes nothing.
func replies(reply string) quirk { return func(*store, []string) string { return reply } }

// executesAndReplies is a quirk that hides the true reply.
func executesAndReplies(reply string) quirk {
	return func(s *store, args []string) string {
		s.execute(args)
		return reply
	}
}
