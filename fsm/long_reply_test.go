package fsm

import (
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"redoubt/fsm/command"
)

// oneReceiver has a subscriber for each message.
type oneReceiver struct{ idleFeed }

func (oneReceiver) HearsChanges() bool     { return false }
func (oneReceiver) Published(*Message) int { return 1 }

const longReplyBytes = 14_000_000

// A buffer that doubles takes at once as much as all earlier requests together. The cache has that memory by then.
// So each way to a long reply must ask for each buffer.
func TestLongRepliesAskForEachBuffer(t *testing.T) {
	transaction := func(parts ...[]Command) []Command {
		return []Command{{Proto: 2, Exec: &Exec{Commands: slices.Concat(parts...)}}}
	}
	get, write := commandsOf("GETEX long PERSIST"), commandsOf("SET a 1")
	once := commandsOf("REDOUBT ONCE 1000-1 GET short")
	literals := slices.Repeat([]Command{{Literal: []byte("+" + strings.Repeat("x", 60_000) + "\r\n")}}, 30)
	exists := []string{"SMISMEMBER", "set"}
	pop := commandIn(0, "BLPOP", "queue", "0")
	for name, batch := range map[string][]Command{
		"of a script":           {evalOf("local s=('x'):rep(1e5) local t={} for i=1,140 do t[i]=s end return t")},
		"of ECHO in a script":   {evalOf("return r('echo',('x'):rep(14e6))")},
		"between messages":      transaction(commandsOf("PUBLISH c m", "GET long", "PUBLISH c m")),
		"that was stored":       transaction(slices.Repeat(once, 200)),
		"before errors":         transaction(get, slices.Repeat(commandsOf("LPOP long"), 3000)),
		"before a long error":   transaction(get, []Command{evalOf("error(('x'):rep(1e5))")}),
		"before many heads":     transaction(get, []Command{commandIn(0, append(exists, make([]string, 50_000)...)...)}),
		"before known replies":  transaction(get, literals),
		"before a long literal": slices.Concat(commandsOf("GET long"), literals),
		"behind a long read":    slices.Concat(write, commandsOf("SRANDMEMBER set -200000"), get),
		"of a waiter":           {pop},
	} {
		var allowedBytes, mostUnaskedBytes int64
		ask := func(_ *Requester, bytes int, _ bool) bool {
			nowBytes := largeObjectBytes()
			mostUnaskedBytes = max(mostUnaskedBytes, nowBytes-allowedBytes)
			allowedBytes = nowBytes + int64(bytes)
			return true
		}
		s := newest(Config{MakeRoom: ask})
		for _, c := range append(commandsOf("SETRANGE long 14000000 x", "SETRANGE short 65000 x", "SADD set 1"), once...) {
			applyAlone(s, c)
		}
		if name == "of a waiter" {
			batch[0].Waiting = &Waiting{}
			applyAlone(s, batch...)
			batch[0].Waiting = &Waiting{Since: s.Index()}
			applyAlone(s, evalOf("r('rpush','queue',r('get','long'))"))
		}
		s.Listen(oneReceiver{})
		entry := entryOf(1000, 1, batch...)
		ask(nil, 0, true)
		mostUnaskedBytes = 0
		repliedBytes, _ := answerInParts(s, entry, batch)
		ask(nil, 0, true)
		if mostUnaskedBytes > 2<<20 || repliedBytes < longReplyBytes*9/10 {
			t.Errorf("a reply %s has %d MB, and takes %d MB at once for which it has not asked",
				name, repliedBytes>>20, mostUnaskedBytes>>20)
		}
	}
}

// The server closes a client whose buffer passes the memory for clients. After a pop, that would lose its elements.
func TestTheRepliesOfWritesFitIntoTheMemoryForClients(t *testing.T) {
	plan := PlanMemory(MinNodeBytes / 10 * 9)
	filled := newest(Config{})
	applyAlone(filled, evalOf("for i=1,40 do r('rpush','q',('x'):rep(1e6)) end r('setrange','s',1e5,'x')"))
	applyAlone(filled, commandsOf("SETRANGE long 21000000 x")...)
	filled.settings[maxPinned], filled.settings[maxMemoryOfNodes] = uint64(plan.KeyBytes), 1<<30
	check := func(name string, leastBytes int, batch ...Command) {
		s := fork(filled)
		repliedBytes, mostBytes := answerInParts(s, entryOf(1000, 1, batch...), batch)
		if int64(mostBytes) > plan.MaxClientBytes() || repliedBytes < leastBytes {
			t.Errorf("%s: the replies have %d bytes, and a buffer has %d", name, repliedBytes, mostBytes)
		}
	}
	for count := 22; count < 30; count++ {
		pop := fmt.Sprint("LPOP q ", count)
		check(pop, count*1e6, commandsOf(pop)...)
		check(pop+" in a pipeline", (3+count)*1e6, commandsOf("LPOP q 3", pop)...)
	}
	transaction := append(commandsOf("GETDEL long"), evalOf("return r('get','s')"))
	check("a script behind a long reply", 21e6, Command{Proto: 2, Exec: &Exec{Commands: transaction}})
}

// answerInParts returns the length of all replies, and the largest buffer.
func answerInParts(s *Store, entry []byte, batch []Command) (repliedBytes, mostBytes int) {
	for part := s.applyBatchHeard(s.Index()+1, entry, batch, nil).Replies; ; {
		repliedBytes, mostBytes = repliedBytes+len(part), max(mostBytes, cap(part))
		if s.postponed == 0 {
			return repliedBytes, mostBytes
		}
		if rest := batch[len(batch)-s.postponed:]; rest[0].Class() == command.Write && rest[0].Settled == nil {
			part = s.applyBatchHeard(s.Index()+1, entryOf(1000, 1, rest...), rest, nil).Replies
		} else {
			part = s.ReadPart(rest, 1, ReadLimits{Steps: AllSteps}, nil).Replies
		}
	}
}

// A pipeline has hundreds of parts, and keeps its commands until the last one.
func TestAnAnsweredWriteKeepsNoReply(t *testing.T) {
	s := newest(Config{})
	applyAlone(s, commandsOf("SETRANGE long 14000000 x")...)
	batch, beforeBytes := commandsOf("GET long", "GETEX long PERSIST"), liveBytes()
	answerInParts(s, entryOf(1000, 1, batch...), batch)
	for _, c := range batch {
		c.Settled.Release()
	}
	if keptBytes := liveBytes() - beforeBytes; keptBytes > longReplyBytes/2 {
		t.Errorf("%d MB are kept", keptBytes>>20)
	}
	runtime.KeepAlive(batch)
	runtime.KeepAlive(s)
}

// namedReceivers has as many subscribers as the name of a channel says.
type namedReceivers struct{ oneReceiver }

func (namedReceivers) Published(m *Message) int {
	n, _ := strconv.Atoi(string(m.Channel))
	return n
}

func TestTheCountsOfReceiversNeedNoCopyOfALongReply(t *testing.T) {
	s := newest(Config{})
	applyAlone(s, commandsOf("SETRANGE long 14000000 x")...)
	s.Listen(namedReceivers{})
	queued := commandsOf("PUBLISH 123 m", "PUBLISH 0 m", "GET long", "PUBLISH 7 m", "PUBLISH 4567 m", "PUBLISH 8 m")
	batch := []Command{{Proto: 2, Exec: &Exec{Commands: queued}}}
	beforeBytes := largeObjectBytes()
	reply := s.applyBatchHeard(s.Index()+1, entryOf(1000, 1, batch...), batch, nil).Replies
	bytes := largeObjectBytes() - beforeBytes
	want := "*6\r\n:123\r\n:0\r\n$14000001\r\n" + strings.Repeat("\x00", longReplyBytes) + "x\r\n:7\r\n:4567\r\n:8\r\n"
	if string(reply) != want || bytes > longReplyBytes*3/2 {
		t.Errorf("the reply is %.30q … %q, and takes %d MB", reply, reply[len(reply)-30:], bytes>>20)
	}
}

// A crowd of such pipelines may fill the memory while the applier is still in their entries.
func TestTheReplyOfASettledWriteCanBeDropped(t *testing.T) {
	idle := idleSet{}
	s := newest(Config{IdleViews: idle})
	applyAlone(s, commandsOf("SETRANGE long 14000000 x")...)
	batch := commandsOf("GET long", "INCR n", "GETEX long PERSIST")
	s.ApplyBatch(s.Index()+1, entryOf(1000, 1, batch...), batch, nil)
	beforeBytes := liveBytes()
	for settled := range idle {
		settled.DropView()
	}
	freedBytes := beforeBytes - liveBytes()
	reply := string(s.ReadBatch(batch, 1, nil))
	for _, c := range batch {
		c.Settled.Release()
	}
	if !strings.Contains(reply, "\r\n:1\r\n-UNCERTAIN ") || freedBytes < longReplyBytes*9/10 || len(idle) > 0 {
		t.Errorf("the replies are %.300q; %d bytes are freed, and %d commands are left", reply, freedBytes, len(idle))
	}
}
