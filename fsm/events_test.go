package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"redoubt/fsm/acl"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/rdb"
	"redoubt/resp/redistest"
)

// heard records the calls of a listener.
type heard struct {
	changes  []Change
	messages []string // notifications: channel and text
	ends     int      // of changes
}

func (h *heard) Published(m *Message) int {
	if bytes.HasPrefix(m.Channel, []byte("__key")) { // a notification, not a message of a client
		h.messages = append(h.messages, fmt.Sprintf("%q %q", m.Channel, m.Text))
	}
	return 0
}

func (h *heard) UsersChanged(*acl.Users) {}
func (h *heard) HearsChanges() bool      { return true }

func (h *heard) ChangesEnd() { h.ends++ }

func (h *heard) Missed() { panic("the listener has missed reports") }

func (h *heard) Changed(c *Change) {
	kept := *c
	kept.Key, kept.Command = bytes.Clone(c.Key), nil
	for _, arg := range c.Command {
		kept.Command = append(kept.Command, bytes.Clone(arg))
	}
	h.changes = append(h.changes, kept)
}

// listen sets a listener for both stores of a session. Both must receive the same calls, which
// forget checks.
func (s *session) listen() {
	s.heard = [2]*heard{{}, {}}
	s.origin.Listen(s.heard[0])
	s.replica.Listen(s.heard[1])
}

// forget returns the calls since the last time.
func (s *session) forget(t *testing.T) (h heard) {
	t.Helper()
	h = *s.heard[0]
	if a, b := fmt.Sprint(h), fmt.Sprint(*s.heard[1]); a != b {
		t.Fatalf("the listeners of the two nodes got different calls:\n%s\n%s", a, b)
	}
	*s.heard[0], *s.heard[1] = heard{}, heard{}
	return h
}

func (c *Change) text() string {
	line := fmt.Sprintf("%d %s", c.DB, c.Event)
	if c.Key != nil {
		line += " " + quoteCommand([][]byte{c.Key})
	}
	if c.Command != nil {
		line += ": " + quoteCommand(c.Command)
	}
	return line
}

// Save points count changes. A file that keeps a flushed database for an hour would surprise its user.
func TestFlushCountsEachKeyAsAChange(t *testing.T) {
	s := newest(Config{})
	for _, line := range []string{"MSET a 1 b 2 c 3", "FLUSHALL"} {
		before := s.Stats().Changes
		s.applyHeard(s.Index()+1, entryOf(1000, 1, commandsOf(line)...), nil)
		if got := s.Stats().Changes - before; got < 3 {
			t.Errorf("%s makes %d changes", line, got)
		}
	}
}

// TestListenerChangesNothing: a store with a listener and a store without one have the same
// state. The session compares them.
func TestListenerChangesNothing(t *testing.T) {
	for range 20 {
		seed := rand.Uint64()
		t.Logf("seed %d", seed)
		now := int64(transcriptAt)
		s := newSession(2, func() int64 { now += 1_000_000; return now })
		s.origin.Listen(&heard{})
		s.run(t, [][][]byte{words("REDOUBT", "SET", "notify-keyspace-events", "AnKE")})
		for _, pipeline := range randomPipelines(seed, isUnsent) {
			s.run(t, pipeline)
		}
	}
}

// Random pipelines have such a read only once in a while.
func TestAListenerHearsTheWritesAroundALongReadOnce(t *testing.T) {
	s := newSession(2, wallClock)
	s.listen()
	replies := s.run(t, [][][]byte{words("SADD", "k", "a"), words("SRANDMEMBER", "k", "-300000"), words("INCR", "n")})
	if changes := s.forget(t).changes; len(changes) != 2 || string(replies[2]) != ":1\r\n" {
		t.Errorf("%d changes, and the last reply is %q", len(changes), replies[2])
	}
}

// silentEvents are the events for which Redis sends no notifications.
var silentEvents = strings.Fields("flushdb swapdb function index xack xreadgroup xclaim xautoclaim xnack xcfgset xidmprecord")

// TestChangesReproduceTheData: another server that executes the commands of all changes, at any
// later time, gets the same data.
func TestChangesReproduceTheData(t *testing.T) {
	isSetting := func(args [][]byte, _ *compatSession) bool { return isCommand(args, "redoubt") }
	for range runsOf(150) {
		seed := rand.Uint64()
		if *compatSeed != 0 {
			seed = *compatSeed
		}
		now := int64(transcriptAt)
		source := newSession(2, func() int64 { now += 37; return now })
		source.listen()
		other := newSession(2, func() int64 { return now + 10_000 }) // shorter than all durations
		for _, pipeline := range randomPipelines(seed, isSetting) {
			source.run(t, pipeline)
			for _, change := range source.forget(t).changes {
				if classOfEvent[change.Event] == 0 && !slices.Contains(silentEvents, change.Event) {
					t.Errorf("the event %s has no class", change.Event)
				}
				if change.Command == nil {
					continue
				}
				other.db = change.DB
				if reply := other.run(t, [][][]byte{change.Command})[0]; reply[0] == '-' {
					t.Fatalf("seed %d: %s: %s", seed, change.text(), reply)
				}
			}
			if a, b := contentOf(source.origin), contentOf(other.origin); !slices.Equal(a, b) {
				t.Fatalf("after a pipeline of seed %d the content is not the same:\n%s\n\nreplay: go test ./fsm -run %s -compat.seed=%d",
					seed, firstDifference(a, b), t.Name(), seed)
			}
		}
	}
}

// TestCompatChanges: a Redis server that executes the commands of all changes gets the same
// data.
func TestCompatChanges(t *testing.T) {
	redis := startRedis(t)(2)
	redis.pipeline(t, [][][]byte{words("DEBUG", "SET-ACTIVE-EXPIRE", "0")})
	for range runsOf(30) {
		seed := rand.Uint64()
		if *compatSeed != 0 {
			seed = *compatSeed
		}
		compareChanges(t, redis, seed, randomPipelines(seed, isUnsent))
	}
}

func compareChanges(t *testing.T, redis *redisConn, seed uint64, pipelines [][][][]byte) {
	redis.pipeline(t, [][][]byte{words("FLUSHALL"), words("FUNCTION", "FLUSH")})
	ours := newSession(2, wallClock)
	ours.listen()
	for _, pipeline := range pipelines {
		ours.run(t, pipeline)
		for _, change := range ours.forget(t).changes {
			if change.Command == nil {
				continue
			}
			reply := redis.pipeline(t, [][][]byte{words("SELECT", fmt.Sprint(change.DB)), change.Command})[1]
			if reply[0] == '-' {
				t.Fatalf("seed %d: %s: %s", seed, change.text(), reply)
			}
		}
	}
	ours.run(t, [][][]byte{words("DISCARD")}) // drop commands that are still queued
	both := func(pipeline [][][]byte) ([][]byte, *difference) {
		theirs := redis.pipeline(t, pipeline)
		if found := new(comparer).compare(t, pipeline, theirs, ours.run(t, pipeline)); len(found) > 0 {
			return nil, &found[0]
		}
		return theirs, nil
	}
	if d := compareContents(both); d != nil {
		t.Fatalf("%s\n\nreplay: go test ./fsm -run %s -compat.seed=%d", d.text, t.Name(), seed)
	}
}

func firstDifference(a, b []string) string {
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return a[i] + "\n" + b[i]
		}
	}
	return fmt.Sprint(len(a), " and ", len(b), " keys")
}

// contentOf lists the content of a store, without expired keys and without the times of
// consumers.
func contentOf(s *Store) (all []string) {
	for db := range s.databases() {
		c := call{store: &s.executor, db: db, now: s.now}
		s.space.Walk(db, 0, func(_ keyspace.Place, r *keyspace.Record) bool {
			if r.ExpireAt != 0 && r.ExpireAt <= s.now+1_000_000 {
				return true
			}
			s.space.Find(db, r.Key, r) // a walk reads no cold value
			payload := c.payload(r)
			value := fmt.Sprintf("%.300q", payload)
			if r.Kind == keyspace.Stream {
				value = streamText(payload)
			}
			all = append(all, fmt.Sprintf("%d %q until %d: %v %s", db, r.Key, r.ExpireAt, r.Kind, value))
			return true
		})
	}
	return all
}

func streamText(payload []byte) string {
	var text strings.Builder
	v, _ := rdb.OpenAnyVersion(payload, DefaultMaxBulkBytes)
	stream, err := v.Stream(func(id rdb.StreamID, fields [][]byte) { fmt.Fprintf(&text, "%v %q ", id, fields) })
	if err != nil {
		return err.Error()
	}
	for i := range stream.Groups {
		for j := range stream.Groups[i].Consumers {
			who := &stream.Groups[i].Consumers[j]
			who.SeenMs, who.ActiveMs = 0, min(who.ActiveMs, 0) // no command can set them; rdb.NeverActive stays
		}
	}
	if d := stream.IDMP; d != nil { // a duplicate is no change
		fmt.Fprint(&text, d.DurationSeconds, d.MaxSize, d.Added, d.Producers)
		stream.IDMP = nil
	}
	fmt.Fprintf(&text, "%+v", *stream)
	return text.String()
}

// subscribe subscribes the connection to the notifications of all keys.
func (c *redisConn) subscribe(t *testing.T) {
	t.Helper()
	c.pipeline(t, [][][]byte{words("CONFIG", "SET", "notify-keyspace-events", "AnE"), words("PSUBSCRIBE", "__keyevent@*")})
}

// notifications returns the notifications since the last time, in the format of heard.
func (c *redisConn) notifications(t *testing.T) (messages []string) {
	t.Helper()
	if _, err := c.conn.Write([]byte("PING\r\n")); err != nil {
		t.Fatal(err)
	}
	for {
		raw, err := redistest.ReadReply(c.r, nil)
		if err != nil {
			t.Fatal(err)
		}
		message := decodeReply(raw).([]any) // pmessage, pattern, channel, text
		if message[0] == "pong" {
			return messages
		}
		messages = append(messages, fmt.Sprintf("%q %q", message[2], message[3]))
	}
}

func isExpiry(message string) bool { return strings.Contains(message, "__:expired") }

// compareEvents returns the first difference between the notifications of Redis and redoubt.
// The two servers may report expired keys at different times.
func compareEvents(redis, ours []string) *difference {
	redis, ours = slices.DeleteFunc(redis, isExpiry), slices.DeleteFunc(ours, isExpiry)
	for i := range max(len(redis), len(ours)) {
		if i == len(redis) || i == len(ours) || redis[i] != ours[i] {
			return &difference{i, "notifications", fmt.Sprintf("notifications from the first that differs:\nredis   %s\nredoubt %s", redis[i:], ours[i:])}
		}
	}
	return nil
}

// TestOwnChanges: a client can ignore its own changes. Changes by expiry, and changes by a
// client that had waited, are not its own.
func TestOwnChanges(t *testing.T) {
	h := &heard{}
	q := &queueWorld{t: t, store: newest(Config{}), waiting: map[string]waitingClient{}}
	q.store.Listen(h)
	for _, step := range []struct{ command, heard string }{
		{"GET k", ""},
		{"BLPOP l 0", ""},
		{"RPUSH l x", "own rpush l, lpop l, del l; "},
		{"SET k 1 PXAT 1", "own set k, own expire k; "},
		{"SET j 1", "expired k, own set j; "},
		{"FLUSHALL", "own flushdb ; "},
		{"FLUSHALL", "own flushdb ; "},
	} {
		*h = heard{}
		q.run(&datadriven.TestData{Cmd: "hold", Input: "a 1 " + step.command})
		got := ""
		for i, c := range h.changes {
			if i > 0 {
				got += ", "
			}
			if c.Own {
				got += "own "
			}
			got += fmt.Sprintf("%s %s", c.Event, c.Key)
		}
		got += strings.Repeat("; ", h.ends)
		if got != step.heard {
			t.Errorf("%s: heard %q, want %q", step.command, got, step.heard)
		}
	}
}

// TestFunctionChanges: another server that executes the commands has the same functions.
func TestFunctionChanges(t *testing.T) {
	now := int64(transcriptAt)
	clock := func() int64 { return now }
	ours, other := newSession(2, clock), newSession(2, clock)
	ours.listen()
	library := func(name string) []byte {
		return fmt.Appendf(nil, "#!lua name=%s\nredis.register_function('%[1]s', function() return 1 end)", name)
	}
	dump := ours.origin.dumpLibraries
	ours.run(t, [][][]byte{append(words("FUNCTION", "LOAD"), library("a"))})
	payload := dump()
	for _, command := range [][][]byte{
		append(words("FUNCTION", "LOAD"), library("b")),
		append(words("FUNCTION", "LOAD", "REPLACE"), library("b")),
		words("FUNCTION", "DELETE", "a"),
		append(words("FUNCTION", "RESTORE"), payload),
		append(words("FUNCTION", "RESTORE"), payload, []byte("FLUSH")),
		words("FUNCTION", "FLUSH"),
	} {
		ours.run(t, [][][]byte{command})
		for _, change := range ours.forget(t).changes {
			if reply := other.run(t, [][][]byte{change.Command})[0]; reply[0] == '-' {
				t.Fatalf("%s: %s", change.text(), reply)
			}
		}
		if !bytes.Equal(dump(), other.origin.dumpLibraries()) {
			t.Errorf("after %.50q there are other functions", command)
		}
	}
}

// TestChangesOfDueKeys: keys that are due but not removed yet are reported as gone before a
// command that would still see them in another server.
func TestChangesOfDueKeys(t *testing.T) {
	now := int64(transcriptAt)
	s := newSession(2, func() int64 { return now })
	s.listen()
	var fill [][][]byte
	for i := range piecesWithoutBudget + 10 {
		key := fmt.Sprintf("due%d", i)
		fill = append(fill, words("SADD", key, "x"), words("PEXPIREAT", key, fmt.Sprint(now+1000+int64(i))))
	}
	s.run(t, fill)
	s.forget(t)
	now += 1_000_000
	last := fmt.Sprintf("due%d", piecesWithoutBudget+9)
	s.run(t, [][][]byte{words("SADD", "live", "y"), words("SUNIONSTORE", "all", last, "live")})
	changes := s.forget(t).changes
	for i, want := range []string{"0 sadd live: SADD live y", "0 expired " + last + ": DEL " + last, "0 sunionstore all: SUNIONSTORE all " + last + " live"} {
		if got := changes[piecesWithoutBudget+i].text(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// messageLog records the messages of a listener.
type messageLog struct {
	receivers int
	messages  []string
}

func (h *messageLog) Published(m *Message) int {
	h.messages = append(h.messages, fmt.Sprintf("%s: %s %v", m.Channel, m.Text, m.Shard))
	return h.receivers
}

func (h *messageLog) Changed(*Change)         {}
func (h *messageLog) UsersChanged(*acl.Users) {}
func (h *messageLog) HearsChanges() bool      { return false }

func (h *messageLog) ChangesEnd() {}

func (h *messageLog) Missed() { panic("the listener has missed reports") }

// Messages are in the log, so every node receives all of them in the same order. Each node replies
// with the number of its own subscribers.
func TestMessagesReachEveryNode(t *testing.T) {
	batch := []Command{
		commandIn(0, "PUBLISH", "news", "one"),
		{Proto: 2, Exec: &Exec{Commands: []Command{commandIn(0, "SPUBLISH", "news", "two"), commandIn(0, "PUBLISH", "other", "")}}},
	}
	entry := AppendEntry(nil, batch)
	Stamp(entry, 1, 1)
	const want = "[news: one false news: two true other:  false]"
	var hash uint64
	for receivers := range 3 {
		s, l := newest(Config{}), &messageLog{receivers: receivers}
		s.Listen(l)
		reply := string(s.applyHeard(1, entry, nil).Replies)
		if expected := fmt.Sprintf(":%d\r\n*2\r\n:%[1]d\r\n:%[1]d\r\n", receivers); reply != expected {
			t.Errorf("with %d receivers the reply is %q", receivers, reply)
		}
		if got := fmt.Sprint(l.messages); got != want {
			t.Errorf("heard %s, want %s", got, want)
		}
		if receivers > 0 && s.Hash() != hash {
			t.Error("the number of receivers affects the state")
		}
		hash = s.Hash()
	}
}

func TestEventsOfAnyLengthFillTheirBlocks(t *testing.T) {
	for _, lengths := range [][]int{{100}, {17_000}, {22_000}, {32_800}, {1, 66_000}, {66_000, 1}, {1, 32_800, 33_000}} {
		var rs eventBuffer
		for round := range 2 { // the second one finds what the first has kept
			for i := range 3000 / len(fmt.Sprint(lengths)) {
				rs.add(&bufferedEvent{kind: plainMessage, words: [][]byte{make([]byte, lengths[i%len(lengths)])}}, 0)
			}
			heldBytes := 0
			for _, block := range rs.blocks {
				heldBytes += cap(block)
			}
			if heldBytes > rs.bytes*4/3+eventBlockBytes {
				t.Errorf("%v, round %d: %d KB take %d KB", lengths, round, rs.bytes>>10, heldBytes>>10)
			}
			rs.cut(eventsMark{})
			if len(rs.blocks) > 1 || len(rs.blocks) == 1 && cap(rs.blocks[0]) != eventBlockBytes {
				t.Errorf("%v: %d blocks stay", lengths, len(rs.blocks))
			}
		}
	}
}

func TestManyEventsTakeLittleMoreThanTheyCount(t *testing.T) {
	for _, lengths := range [][]int{{32_800}, {16_300, 32_900}, {66_000}, {132_000}, {40_000, 132_000}} {
		var rs eventBuffer
		before := liveBytes()
		for i := 0; rs.bytes < 30<<20; i++ {
			rs.add(&bufferedEvent{kind: plainMessage, words: [][]byte{make([]byte, lengths[i%len(lengths)])}}, 0)
		}
		if taken := liveBytes() - before; taken > int64(rs.bytes+rs.bytes/8) {
			t.Errorf("%v: %d KB take %d KB", lengths, rs.bytes>>10, taken>>10)
		}
	}
}
