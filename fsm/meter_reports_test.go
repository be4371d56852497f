package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/command"
	"redoubt/resp"
)

// weigher is a listener that adds up the memory of the reports of an entry.
type weigher struct {
	limited
	bytes int64
}

func (w *weigher) Changed(c *Change) {
	w.reports++
	w.bytes += wordBytes(c.Key) + wordBytes(c.Command...)
}

func (w *weigher) Published(m *Message) int {
	w.bytes += int64(max(len(m.Channel), len(m.Text)))
	return 0
}

// newWeigher returns two copies of s. The first one has the listener.
func newWeigher(t *testing.T, s *Store) *weigher {
	w := &weigher{limited: limited{t: t, origin: fork(s), other: fork(s)}}
	w.origin.Listen(w)
	return w
}

// For every write on every shape, the count covers the real reports. It is the same without a listener.
func TestReportsAreCounted(t *testing.T) {
	const n, shortBytes = 100, 200
	long := strings.Repeat("k", 2000)
	withLongKeys := func(c Command) Command {
		c.Args = slices.Clone(c.Args)
		for i, arg := range c.Args {
			if string(arg) == "k" || string(arg) == "m" {
				c.Args[i] = []byte(string(arg) + long)
			}
		}
		return c
	}
	more := commandsOf("COPY k m DB 1", "LMOVE k m LEFT LEFT", "SPOP k 3", "SPOP k 90", "PUBLISH k k", "XTRIM k MAXLEN 0 DELREF")
	for _, sh := range shapes {
		if sh.name == "waiters" {
			continue
		}
		s := sh.store(HighestLevel, n)
		executeAlone(s, commandIn(0, "COPY", "k", "k"+long))
		for _, c := range append(sh.commands(n, 1), more...) {
			if c.Class() != command.Write {
				continue
			}
			for events, c := range map[string]Command{"": c, "KEAn": withLongKeys(c)} {
				w := newWeigher(t, s)
				classes, _ := parseEventClasses(events)
				w.set(notifyEvents, uint64(classes))
				limit := w.origin.newMeter().reports.bytes + 2*int64(len(entryOf(1000, 1, c)))
				w.apply(c)
				m := w.origin.meters.writes.reports
				if counted := limit - m.bytes + m.long.bytes; w.bytes > shortBytes+2*counted {
					t.Errorf("%.12q on %s: %d bytes are counted, and %d reported", c.Args, sh.name, counted, w.bytes)
				}
			}
		}
	}
}

// A short request can make very long reports. Then the listener gets all of them, or all nodes refuse the
// request.
func TestChangesAreReportedOrRefused(t *testing.T) {
	const allowedMB, limitMB = 72, 80
	key := strings.Repeat("k", 1<<19) // a report has it twice
	const pending = "for i=1,n do r('xadd',KEYS[1],i,'a','b') end " +
		"r('xgroup','create',KEYS[1],'g',0) r('xreadgroup','group','g','c','streams',KEYS[1],'>')"
	repeated := func(line string) func(int) Command { return func(n int) Command { return transactionOf(n, line) } }
	single := func(words ...string) func(int) Command { return func(int) Command { return commandIn(0, words...) } }
	for _, tc := range []struct {
		name, fill string
		request    func(mb int) Command
		errText    string
	}{
		{"LMOVE", "r('rpush','l',mb)", repeated("LMOVE l l LEFT LEFT"), resp.ErrReplyTooLong},
		{"SORT", "r('rpush','l',mb)", repeated("SORT l ALPHA STORE m"), resp.ErrTooManyChanges},
		{"COPY", "r('set','s',mb)", repeated("COPY s s DB 1 REPLACE"), resp.ErrTooManyChanges},
		{"GEOSEARCHSTORE", "r('geoadd','z',1,1,mb)", repeated("GEOSEARCHSTORE m z FROMLONLAT 1 1 BYRADIUS 1 km"), resp.ErrTooManyChanges},
		{"XTRIM", pending, single("XTRIM", key, "MAXLEN", "0", "DELREF"), resp.ErrTooManyChanges},
		{"XAUTOCLAIM", pending, single("XAUTOCLAIM", key, "g", "d", "0", "0", "COUNT", "1000", "JUSTID"), resp.ErrTooManyChanges},
		{"script", "r('set','s',mb) r('set','n',n)", single("EVAL",
			"local v=redis.call('get','s') for i=1,redis.call('get','n') do redis.pcall('set','t',v) end", "0"), resp.ErrScriptMemory},
	} {
		for _, mb := range []int{allowedMB, limitMB + 20} {
			if testing.Short() && tc.name != "XTRIM" {
				continue
			}
			t.Run(fmt.Sprint(tc.name, mb), func(t *testing.T) {
				w := newWeigher(t, newest(Config{}))
				w.apply(commandIn(0, "EVAL", fmt.Sprint("local r,mb,n=redis.call,string.rep('x',2^20),", mb, " ", tc.fill), "1", key))
				w.set(scriptMaxMemory, 4<<20)
				w.origin.maxReplyBytes, w.other.maxReplyBytes, w.bytes = limitMB<<20, limitMB<<20, 0
				before := w.origin.space.Digest()
				reply := w.apply(tc.request(mb))
				if mb < limitMB && w.bytes < int64(mb)<<20 {
					t.Errorf("the listener gets %d bytes; the reply is %.100q", w.bytes, reply)
				}
				if mb > limitMB && (reply != "-"+tc.errText+"\r\n" || w.bytes > 0 || w.origin.space.Digest() != before) {
					t.Errorf("the listener gets %d bytes; the reply is %.100q, want %q and no effect", w.bytes, reply, tc.errText)
				}
			})
		}
	}
}

// The limit holds for a whole pipeline, because the feed keeps the changes of an entry together. One
// change must fit into a reply of the feed.
func TestLimitsOfReports(t *testing.T) {
	l := &limited{t: t, origin: newest(Config{}), other: newest(Config{})}
	l.origin.Listen(l)
	l.apply(commandsOf("SETRANGE s 900000 x", "EVAL redis.call('rpush','l',('x'):rep(6e5),('y'):rep(6e5)) 0")...)
	l.set(scriptMaxMemory, 1<<20)
	l.origin.maxReplyBytes, l.other.maxReplyBytes = 1<<20, 1<<20
	want := ":1\r\n:1\r\n:1\r\n-" + resp.ErrTooManyChanges + "\r\n-" + resp.ErrPipelineOverLimit + "\r\n"
	if got := l.apply(slices.Repeat(commandsOf("COPY s s DB 1 REPLACE"), 5)...); got != want {
		t.Errorf("the replies are %q, want %q", got, want)
	}
	l.refuses(commandsOf("COPY l l DB 1")[0], resp.ErrTooManyChanges)
}
