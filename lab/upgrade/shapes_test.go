package upgrade

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
)

// shapes are values of each type, in each form that a cold value can have. A small or medium one is cold as a whole.
// A long string has cold blocks, and a large collection has cold pages. The golden data have them, so only add to this list.
//
// The Lua code of fill runs for i from 1 to n. That of change runs once. Both have the key in k.
var shapes = []struct {
	key                string
	n                  int
	fill, change, read string
}{
	{"short string", 1, "r('set',k,text(i,200))", "r('append',k,'x')", "GET"},
	{"string of a block", 1, "r('set',k,text(i,5000))", "r('append',k,'x')", "GET"},
	{"string of blocks", 3, "r('setrange',k,i*50000,text(i,20000))", "r('setrange',k,51000,'x')", "GET"},
	{"small list", 10, "r('rpush',k,text(i,20))", "r('lpop',k)", "LRANGE 0 -1"},
	{"list", 2000, "r('rpush',k,text(i,20))", "r('lset',k,1000,'x')", "LRANGE 0 -1"},
	{"list of long values", 3, "r('rpush',k,text(i,20000))", "r('lpop',k)", "LRANGE 0 -1"},
	{"small hash", 10, "r('hset',k,i,text(i,20))", "r('hdel',k,1)", "HGETALL"},
	{"listed hash", 500, "r('hset',k,i,text(i,40))", "r('hdel',k,1)", "HGETALL"},
	{"hash", 1000, "r('hset',k,i,text(i,i%50*5))", "r('hdel',k,1)", "HGETALL"},
	{"hash with expiries", 600, "r('hsetex',k,'pxat',4e12+i,'fields',1,i,text(i,20))", "r('hdel',k,1)", "HGETALL"},
	{"small set", 10, "r('sadd',k,text(i,20))", "r('sadd',k,'x')", "SMEMBERS"},
	{"set of integers", 500, "r('sadd',k,i*7919)", "r('sadd',k,1)", "SMEMBERS"},
	{"set", 1000, "r('sadd',k,text(i,20))", "r('sadd',k,'x')", "SMEMBERS"},
	{"set of long members", 200, "r('sadd',k,('m'):rep(100)..i)", "r('sadd',k,'x')", "SMEMBERS"},
	{"small sorted set", 10, "r('zadd',k,i/4,text(i,20))", "r('zpopmin',k)", "ZRANGE 0 -1 WITHSCORES"},
	{"sorted set", 1000, "r('zadd',k,i%97,text(i,20))", "r('zincrby',k,1,text(5,20))", "ZRANGE 0 -1 WITHSCORES"},
	{"small stream", 5, "r('xadd',k,i,'f',text(i,20))", "r('xdel',k,1)", "XRANGE - +"},
	{"stream", 1000, "r('xadd',k,i,'f',text(i,20))", "r('xdel',k,500)", "XRANGE - +"},
	{"stream with a group", 500,
		"r('xadd',k,i,'f','v') redis.pcall('xgroup','create',k,'g',0) r('xreadgroup','group','g','c'..i%3,'streams',k,'>')",
		"r('xack',k,'g',7)", "XPENDING g"},
	{strings.Repeat("long key", 200), 1, "r('set',k,text(i,5000))", "r('append',k,'x')", "GET"},
	{"medium list", 60, "r('rpush',k,text(i,30))", "r('lpop',k)", "LRANGE 0 -1"},
	{"medium hash", 60, "r('hset',k,i,text(i,30))", "r('hdel',k,1)", "HGETALL"},
	{"medium set", 60, "r('sadd',k,text(i,30))", "r('sadd',k,'x')", "SMEMBERS"},
	{"medium sorted set", 50, "r('zadd',k,i,text(i,30))", "r('zpopmin',k)", "ZRANGE 0 -1 WITHSCORES"},
	{"medium stream", 40, "r('xadd',k,i,'f',text(i,30))", "r('xdel',k,1)", "XRANGE - +"},
}

// Each shape has two keys. Only one of them changes, so the other stays as it was written.
var copies = []string{"kept ", "changed "}

func runOn(t *testing.T, addr, key, code string) {
	t.Helper()
	const prelude = "local r,k=redis.call,KEYS[1] local function text(i,n) return (i..'.'):rep(n):sub(1,n) end "
	call(t, addr, "EVAL", prelude+code, "1", key)
}

func fillShapes(t *testing.T, addr string) {
	t.Helper()
	for _, s := range shapes {
		for _, prefix := range copies {
			runOn(t, addr, prefix+s.key, fmt.Sprintf("for i=1,%d do %s end", s.n, s.fill))
		}
	}
}

func changeShapes(t *testing.T, addr string) {
	t.Helper()
	for _, s := range shapes {
		runOn(t, addr, copies[1]+s.key, s.change)
	}
}

// readShapes returns a line for each key, with a checksum of its content.
func readShapes(t *testing.T, addr string) (lines []string) {
	t.Helper()
	for _, s := range shapes {
		for _, prefix := range copies {
			read := strings.Fields(s.read)
			reply := call(t, addr, append([]string{read[0], prefix + s.key}, read[1:]...)...)
			sum := sha256.Sum256([]byte(reply))
			lines = append(lines, fmt.Sprintf("%.30s: %d bytes, %x", prefix+s.key, len(reply), sum[:8]))
		}
	}
	return lines
}
