package fsm

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"redoubt/fsm/acl"
)

const (
	someDateMs = 1_800_000_000_000
	oneYearMs  = 365 * 24 * 3_600_000
)

// dated is a store that is restored from a snapshot before each entry.
type dated struct {
	*Store
	t *testing.T
}

func newDated(t *testing.T, shifts ...int64) *dated {
	d := &dated{newest(Config{}), t}
	for _, ms := range shifts {
		d.Apply(d.Index()+1, entryOf(someDateMs+ms, 1), nil)
	}
	return d
}

func (d *dated) at(ms int64, args ...string) []byte {
	d.Store = restored(d.t, d.View())
	c := commandIn(0, args...)
	return d.ApplyBatch(d.Index()+1, entryOf(someDateMs+ms, 1, c), []Command{c}, nil)
}

func (d *dated) want(ms int64, line, reply string) {
	d.t.Helper()
	if got := showReply(d.at(ms, strings.Fields(line)...)); !strings.HasPrefix(got, reply) {
		d.t.Errorf("at %d ms, %s replied %s, want %s", ms, line, got, reply)
	}
}

// datedChanges writes down the changes with their times.
type datedChanges struct {
	Listener
	text []byte
}

func (l *datedChanges) Changed(c *Change) {
	l.text = fmt.Appendf(l.text, "%d %q\n", c.TimeMs, c.Command)
}
func (l *datedChanges) ChangesEnd() {}

func (l *datedChanges) Missed()                 { panic("the listener has missed reports") }
func (l *datedChanges) HearsChanges() bool      { return true }
func (l *datedChanges) UsersChanged(*acl.Users) {}

// Replies, changes and RDB files do not show that the clock was ahead before.
func TestDatesAfterAClockWasAhead(t *testing.T) {
	right, wrong := newDated(t, 0, 0, 0), newDated(t, 0, oneYearMs, 0)
	ms := int64(0)
	both := func(args ...string) (reply []byte) {
		ms += 10
		var seen [2]datedChanges
		for i, d := range []*dated{right, wrong} {
			d.Listen(&seen[i])
			c := commandIn(0, args...)
			reply = d.ApplyBatch(d.Index()+1, entryOf(someDateMs+ms, 1, c), []Command{c}, nil)
			seen[i].text = append(seen[i].text, reply...)
			_ = d.WriteRDB(false, func(piece []byte) error { seen[i].text = append(seen[i].text, piece...); return nil })
		}
		if reply[0] == '-' || !bytes.Equal(seen[0].text, seen[1].text) {
			t.Fatalf("%q:\n got %q\nwant %q", args, seen[1].text, seen[0].text)
		}
		return reply
	}
	for line := range strings.SplitSeq(`SET k v EXAT 1800000100; TTL k; EXPIRETIME k; SET k v EX 9; GETEX k PXAT 1800000200000;
		EXPIREAT k 1800000300 GT; PEXPIRE k 5000; PEXPIRETIME k; SET old v; EXPIREAT old 1799999999; SET soon v PXAT 1800000000200;
		HSETEX h EXAT 1800000100 FIELDS 2 a 1 b 2; HEXPIREAT h 1800000200 FIELDS 1 a; HGETEX h EX 50 FIELDS 1 b;
		HPEXPIRE h 7000 FIELDS 1 b; HTTL h FIELDS 2 a b; HPEXPIRETIME h FIELDS 2 a b; HEXPIRETIME h FIELDS 1 a;
		XADD s * f v; XADD s 1900000000000-0 f v; XGROUP CREATE s g 0; XREADGROUP GROUP g c STREAMS s >;
		XCLAIM s g d 0 1900000000000-0 TIME 1799999990000; XPENDING s g - + 9; XINFO STREAM s FULL; XINFO CONSUMERS s g;
		COPY h h2; RENAME h2 h3; EVAL return(redis.call('time')) 0; REDOUBT ONCE 1800000000000-a INCR n`, ";") {
		both(strings.Fields(line)...)
	}
	for _, key := range []string{"k", "h", "s"} {
		_, payload, _ := strings.Cut(strings.TrimSuffix(string(both("DUMP", key)), "\r\n"), "\r\n")
		both("RESTORE", key, "1800000400000", payload, "REPLACE", "ABSTTL")
		both("RESTORE", key, "4000", payload, "REPLACE")
	}
}

func TestClockThatWasBehindExpiresNothing(t *testing.T) {
	d := newDated(t)
	d.want(0, "SET k v PX 9000", "OK")
	d.want(-oneYearMs, "PTTL k", ":9000")
	d.want(-oneYearMs+1000, "PTTL k", ":8000")
	d.want(1000, "PTTL k", ":8000")
	d.want(1000, "PEXPIRETIME k", ":1800000009000")
}

func TestOnceWhileTheClockJumps(t *testing.T) {
	once := func(ms int64) string { return fmt.Sprintf("REDOUBT ONCE %d-a INCR n", someDateMs+ms) }
	d := newDated(t)
	d.want(0, once(0), ":1")
	d.want(oneYearMs, once(oneYearMs), ":2")
	d.want(1000, once(0), "-FORGOTTEN")
	d.want(1000, once(900), ":3")
	d.want(1000, once(900), ":3")
	d.want(oneYearMs+2*onceMs, once(oneYearMs), "-FORGOTTEN")
	d.want(2000, once(900), "-FORGOTTEN")
	d.want(3000, once(3000), ":4")
	d.want(oneYearMs, once(oneYearMs), "-FORGOTTEN")
}

func TestLimitOfNodesStaysAboveTheData(t *testing.T) {
	d := newDated(t)
	d.want(0, "SETRANGE k 9999 v", ":10000")
	for _, step := range []struct{ says, want int64 }{{100, 0}, {1e6, 1e6}, {100, 1e6}, {1e5, 1e5}, {0, 0}} {
		d.Apply(d.Index()+1, MaxMemoryEntry(step.says), nil)
		if got := d.MaxMemoryOfNodes(); got != step.want {
			t.Errorf("after an entry with %d the limit is %d, want %d", step.says, got, step.want)
		}
	}
}

// An entry whose time is a little earlier does not set the date back.
func TestSmallStepBackKeepsTheTime(t *testing.T) {
	d := newDated(t)
	d.want(0, "SET k v PX 9000", "OK")
	d.want(-ClockStepMs, "PTTL k", ":9000")
	d.want(1000, "PTTL k", ":8000")
}
