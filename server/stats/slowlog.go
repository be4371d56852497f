package stats

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// Slowlog has the newest slow commands, oldest first.
type Slowlog struct {
	// MaxBytes limits its memory, whatever its length is. It must not change after the first use.
	MaxBytes int

	mu       sync.Mutex
	commands []slowCommand
	bytes    int
	nextID   int64
}

// slowCommand is an entry of SLOWLOG GET.
type slowCommand struct {
	id, at, micros int64 // at in Unix seconds
	args           []string
	addr, name     string // of the client
}

// Limits for the arguments in an entry, as in Redis.
const (
	maxSlowArgs     = 32
	maxSlowArgBytes = 128
)

func (c *slowCommand) bytes() int {
	n := 128 + len(c.addr) + len(c.name)
	for _, arg := range c.args {
		n += 16 + len(arg)
	}
	return n
}

// Add adds a command of the client with this address and name, and keeps at most maxLen commands.
func (l *Slowlog) Add(args [][]byte, took time.Duration, addr, name string, maxLen int) {
	c := slowCommand{at: time.Now().Unix(), micros: took.Microseconds()}
	texts := packed(append([]string{addr, name}, shortened(args)...))
	c.addr, c.name, c.args = texts[0], texts[1], texts[2:]
	l.mu.Lock()
	defer l.mu.Unlock()
	c.id = l.nextID
	l.nextID++
	l.commands = append(l.commands, c)
	l.bytes += c.bytes()
	removed := 0
	for ; len(l.commands)-removed > maxLen || l.bytes > l.MaxBytes; removed++ {
		l.bytes -= l.commands[removed].bytes()
		l.commands[removed] = slowCommand{}
	}
	l.commands = l.commands[removed:]
}

// Newest is SLOWLOG GET: at most n commands, newest first. If n is negative, it returns all.
func (l *Slowlog) Newest(n int64) (reply []any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range slices.Backward(l.commands) {
		if int64(len(reply)) == n {
			break
		}
		reply = append(reply, []any{c.id, c.at, c.micros, c.args, c.addr, c.name})
	}
	return reply
}

// Len returns the number of commands.
func (l *Slowlog) Len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.commands)
}

// Reset removes all commands.
func (l *Slowlog) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.commands, l.bytes = nil, 0
}

// packed moves texts into one allocation. Otherwise each of them could keep a whole span of the allocator.
func packed(texts []string) []string {
	all := strings.Join(texts, "")
	for i, text := range texts {
		texts[i], all = all[:len(text)], all[len(text):]
	}
	return texts
}

// shortened copies the first arguments, and the beginning of long ones.
func shortened(args [][]byte) []string {
	var short []string
	for i, arg := range args {
		if i == maxSlowArgs-1 && len(args) > maxSlowArgs {
			return append(short, fmt.Sprintf("... (%d more arguments)", len(args)-i))
		}
		if more := len(arg) - maxSlowArgBytes; more > 0 {
			short = append(short, fmt.Sprintf("%s... (%d more bytes)", arg[:maxSlowArgBytes], more))
		} else {
			short = append(short, string(arg))
		}
	}
	return short
}
