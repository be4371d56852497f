package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/registry"
	"redoubt/resp"
)

// collector is a store that gets pieces.
type collector struct {
	*Store
	t     *testing.T
	nowMs int64
}

func newCollector(t *testing.T) *collector {
	c := &collector{Store: newest(Config{}), t: t, nowMs: 1000}
	c.do("SET k old")
	return c
}

func (c *collector) apply(boot uint64, entry []byte) string {
	Stamp(entry, c.nowMs, 1)
	SetOrigin(entry, Origin{Boot: boot, Seq: c.Index() + 1})
	return string(c.Apply(c.Index()+1, entry, nil).Replies)
}

func (c *collector) do(lines ...string) string {
	return c.apply(9, AppendEntry(nil, commandsOf(lines...)))
}

// send applies pieces of a process, and returns the replies and refusals.
func (c *collector) send(boot uint64, all ...Piece) (replies string) {
	for _, p := range all {
		replies += c.apply(boot, PieceEntry(p)) + c.refusal
	}
	return replies
}

func (c *collector) want(got, want string) {
	c.t.Helper()
	if got != want {
		c.t.Errorf("got %q, want %q", got, want)
	}
}

func (c *collector) get(key string) string {
	return string(c.ReadBatch(commandsOf("GET "+key), 1, nil))
}

// piecesOf returns the pieces of an entry with these commands.
func piecesOf(id uint64, lines ...string) (all []Piece) {
	whole, offset := AppendEntry(nil, commandsOf(lines...)), 0
	for data := range slices.Chunk(whole, 10) {
		all = append(all, Piece{ID: id, Offset: offset, Total: len(whole), Data: data})
		offset += len(data)
	}
	return append(all, Piece{ID: id, Offset: offset, Total: len(whole)})
}

// Only the leader has the pieces. So a node that loads a snapshot after any of them refuses the others.
func TestLongEntryIsExecutedByItsLastPiece(t *testing.T) {
	all := piecesOf(1, "SET k new", "INCR n")
	for cut := 1; cut < len(all); cut++ {
		c := newCollector(t)
		before := c.Hash()
		c.want(c.send(1, all[:cut]...), "")
		if c.Hash() != before {
			t.Errorf("%d pieces have changed the state", cut)
		}
		other := &collector{Store: restored(t, c.Store), t: t, nowMs: c.nowMs}
		c.want(other.send(1, all[cut]), resp.ErrPiecesDropped)
		c.want(c.send(1, all[cut:]...)+c.get("k"), "+OK\r\n:1\r\n$3\r\nnew\r\n")
		if c.LongEntryBytes() != 0 {
			t.Errorf("%d bytes are left", c.LongEntryBytes())
		}
		c.want(c.send(1, all[len(all)-1]), resp.ErrPiecesDropped)
	}
}

func TestLongEntriesOfProcessesAreSeparate(t *testing.T) {
	c, a, b, replies := newCollector(t), piecesOf(1, "APPEND k a"), piecesOf(1, "APPEND k b"), ""
	for i := range a {
		replies += c.send(1, a[i]) + c.send(2, b[i])
		c.do("INCR n")
	}
	c.want(replies+c.get("k"), ":4\r\n:5\r\n$5\r\noldab\r\n")
}

func TestLongEntryWithAWrongPieceIsNeverExecuted(t *testing.T) {
	all, other := piecesOf(1, "SET k new"), piecesOf(2, "SET k bad")
	for i := range len(all) - 1 {
		for name, sent := range map[string][]Piece{
			"missing":          slices.Concat(all[:i], all[i+1:]),
			"of another entry": slices.Concat(all[:i], other[i:i+1], all[i+1:]),
		} {
			c := newCollector(t)
			c.send(1, sent...)
			if c.refusal != resp.ErrPiecesDropped || c.get("k") != "$3\r\nold\r\n" || c.LongEntryBytes() != 0 {
				t.Errorf("piece %d is %s: refusal %q, value %q, %d bytes left", i, name, c.refusal, c.get("k"), c.LongEntryBytes())
			}
		}
	}
}

func TestUnfinishedLongEntryIsDropped(t *testing.T) {
	all, next := piecesOf(1, "SET k new"), piecesOf(2, "SET k later")
	for cut := 1; cut < len(all); cut++ {
		c := newCollector(t)
		c.send(1, all[:cut]...)
		c.send(1, next[0])
		if c.LongEntryBytes() != int64(next[0].Total) {
			t.Errorf("the next long entry of the process leaves %d bytes", c.LongEntryBytes())
		}
		c.want(c.send(1, next[1:]...), "+OK\r\n")

		for _, p := range all[:cut] {
			c.nowMs += maxPieceGapMs - 1
			c.want(c.send(1, p), "")
		}
		c.nowMs += maxPieceGapMs
		if ms, ok := c.NextExpiry(); !ok || ms != c.nowMs {
			t.Errorf("the leader would add an entry at %d (%v), want %d", ms, ok, c.nowMs)
		}
		c.do()
		if c.LongEntryBytes() != 0 {
			t.Errorf("%d bytes are left after the gap", c.LongEntryBytes())
		}
		c.want(c.send(1, all[cut]), resp.ErrPiecesDropped)
	}
}

func TestLongEntriesShareTheMemoryOfCommands(t *testing.T) {
	c := newCollector(t)
	c.want(c.do("REDOUBT SET maxmemory 1mb"), "+OK\r\n") // commands may take 64 MB more
	c.want(c.send(1, Piece{Total: 1 << 20, Data: []byte("x")}), "")
	c.want(c.send(2, Piece{Total: 64 << 20, Data: []byte("x")}), resp.ErrTooMuchMemory)
	c.want(c.send(2, Piece{Total: 1 << 20, Data: []byte("x")}), "")
	c.do("SET big " + strings.Repeat("x", 1<<20))
	c.want(c.send(3, Piece{Total: 62<<20 + 1<<19, Data: []byte("x")}), resp.ErrTooMuchMemory)
}

// What a command can push, another one can pop.
func TestLongEntryIsNoLongerThanAReply(t *testing.T) {
	c := newCollector(t)
	c.want(c.do("REDOUBT SET maxmemory 140mb"), "+OK\r\n")
	c.want(c.send(1, Piece{Total: 70<<20 + 1, Data: []byte("x")}), resp.ErrTooMuchMemory)
	c.want(c.send(1, Piece{Total: 70 << 20, Data: []byte("x")}), "")
}

// The leader cannot check the commands in a piece. No piece may stop a node.
func TestInvalidPieces(t *testing.T) {
	for _, p := range []Piece{{Offset: 2, Total: 1}, {Total: 1, Data: []byte("xx")}, {Total: MaxLongEntryBytes + 1}} {
		if CheckEntry(PieceEntry(p), 1) == nil {
			t.Errorf("a leader accepts %+v", p)
		}
	}
	valid := AppendEntry(nil, commandsOf("SET k new"))
	for _, whole := range [][]byte{valid[:5], valid[:len(valid)-1], PieceEntry(Piece{Total: 1})} {
		c := newCollector(t)
		c.want(c.send(1, Piece{Total: len(whole), Data: whole}, Piece{Offset: len(whole), Total: len(whole)}), resp.ErrCommandFailed)
	}
}

func TestValueThatNoReplyCouldHoldIsRefused(t *testing.T) {
	long := make([]byte, DefaultMaxBulkBytes+1) // nothing touches this memory
	for _, tt := range []struct {
		line string
		arg  []byte
		want string
	}{
		{"SET k", long[1:], ""},
		{"SET k", long, resp.ErrStringTooLong},
		{"REDOUBT ONCE 1-a SET k", long, resp.ErrStringTooLong},
		{"XADD k * field", long[1:], resp.ErrStringTooLong},
		{"RPUSH k " + strings.Repeat("x", 2<<10), long[1:], resp.ErrStringTooLong},
		{"RESTORE k 0", long, ""},
		{"REDOUBT ONCE 1-a RESTORE k 0", long, ""},
	} {
		args := append(bytes.Fields([]byte(tt.line)), tt.arg)
		spec, _ := registry.Commands.Resolve(args)
		if _, _, got := ForLog(spec, args); got != tt.want {
			t.Errorf("%s with %d bytes: %q, want %q", tt.line, len(tt.arg), got, tt.want)
		}
	}
}

// Each crash of a node may leave one behind for a minute.
func TestAbandonedLongEntriesLeaveTheKeysLessRoom(t *testing.T) {
	const keyBytes = 48 << 20
	c := &collector{Store: storeWithKeyLimit(newest(Config{}), keyBytes, 0), t: t, nowMs: 1000}
	for boot := range uint64(20) {
		c.send(10+boot, Piece{Total: 8 << 20, Data: []byte("x")})
		c.nowMs += stalledAfterMs
	}
	longName := strings.Repeat("k", 100_000)
	for i := 0; i < 1000 && !c.MemoryIsFull(); i++ {
		c.do(fmt.Sprint("SET ", longName, i, " v"))
	}
	plan := c.settings.leastPlan()
	if bytes := c.LongEntryBytes() + c.space.PinnedBytes(); c.LongEntryBytes() == 0 || bytes > keyBytes+plan.CommandBytes {
		t.Errorf("the entries take %d MB, and with the keys %d", c.LongEntryBytes()>>20, bytes>>20)
	}
	c.nowMs += maxPieceGapMs
	c.do()
	if c.MemoryIsFull() {
		t.Error("the memory stays full after the entries were dropped")
	}
}

func TestLongEntriesOnTheirWayTakeNothingFromTheKeys(t *testing.T) {
	c := &collector{Store: storeWithKeyLimit(newest(Config{}), 48<<20, 0), t: t, nowMs: 1000}
	longName := strings.Repeat("k", 100_000)
	for i := range 450 {
		c.do(fmt.Sprint("SET ", longName, i, " v"))
	}
	pinnedBytes := c.PinnedBytes()
	for boot := range uint64(2) {
		c.want(c.send(10+boot, Piece{Total: 7 << 20, Data: []byte("x")}), "")
	}
	if c.PinnedBytes() != pinnedBytes {
		t.Errorf("%d bytes are pinned, and %d were", c.PinnedBytes(), pinnedBytes)
	}
}
