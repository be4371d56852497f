package fsm

import (
	"runtime"
	"slices"
	"strings"
	"testing"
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
		repliedBytes := answerInParts(s, entry, batch)
		ask(nil, 0, true)
		if mostUnaskedBytes > 2<<20 || repliedBytes < longReplyBytes*9/10 {
			t.Errorf("a reply %s has %d MB, and takes %d MB at once for which it has not asked",
				name, repliedBytes>>20, mostUnaskedBytes>>20)
		}
	}
}

// answerInParts returns the length of all replies. Only reads and settled commands may be postponed.
func answerInParts(s *Store, entry []byte, batch []Command) (repliedBytes int) {
	repliedBytes = len(s.ApplyBatch(s.Index()+1, entry, batch, nil))
	for left := s.Postponed(); left > 0; left = s.Postponed() {
		repliedBytes += len(s.ReadPart(batch[len(batch)-left:], 1, ReadLimits{Steps: AllSteps}, nil))
	}
	return repliedBytes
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
