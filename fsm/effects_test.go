package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/resp"
)

type failer interface {
	Helper()
	Fatal(...any)
	Fatalf(string, ...any)
}

// effectsCheck executes entries in rounds, and plays their effects on a warm and on a cold store. Each test with
// generated commands has one.
type effectsCheck struct {
	t         failer
	leader    *Store
	followers [2]*Store
}

// checkEffectsOf takes over a store.
func checkEffectsOf(t failer, leader *Store) *effectsCheck {
	c, image := &effectsCheck{t: t, leader: leader}, snapshotOf(leader)
	warm := Config{Databases: leader.config.Databases, MaxBulkBytes: leader.config.MaxBulkBytes}
	for i, config := range []Config{warm, withColdValues(warm)} {
		s, err := Restore(bytes.NewReader(image), config)
		if err != nil {
			t.Fatal(err)
		}
		s.handlers, c.followers[i] = nil, s // so a follower that executes a command panics
	}
	return c
}

// apply is Store.Apply on the leader.
func (c *effectsCheck) apply(index uint64, entry []byte) Result {
	c.t.Helper()
	c.leader.BeginRound(index, RoundOptions{HasCommands: true})
	result := c.leader.Apply(index, entry, nil)
	effects := c.leader.EndRound()
	c.leader.Commit(index, effects, nil)
	for _, s := range c.followers {
		if err := s.Play(index, effects, nil); err != nil {
			_, commands, _ := DecodeEntry(entry, s.databases())
			Diff(c.leader, s, func(line string) { err = fmt.Errorf("%w; %s", err, line) })
			c.t.Fatalf("%.2000v\n%s", err, describeBatch(commands))
		}
		got, want := playedFiguresOf(s), playedFiguresOf(c.leader)
		if got != want {
			c.t.Fatalf("after entry %d a follower has %+v, and the leader %+v", index, got, want)
		}
		s.SpillAfterEntry()
	}
	return result
}

// follow applies the entry that another store has just applied, and compares the states.
func (c *effectsCheck) follow(s *Store, entry []byte) {
	c.t.Helper()
	c.apply(s.Index(), entry)
	if c.leader.Hash() != s.Hash() {
		c.t.Fatalf("in a round, entry %d has another effect", s.Index())
	}
}

// followAlone is follow after applyAlone.
func (c *effectsCheck) followAlone(s *Store, batch ...Command) {
	c.t.Helper()
	c.follow(s, entryOf(1000, 1, batch...))
}

// playedFigures has what the hash leaves out, and a follower needs as the next leader.
type playedFigures struct {
	hash                                            uint64
	memory, pinned, kept                            int64
	waiterBytes, replyBytes, undoBytes, locks, keys int
	dueMs, indexBytes                               int64
	backfills                                       string
}

func playedFiguresOf(s *Store) playedFigures {
	ws := s.waiters
	return playedFigures{
		s.Hash(), s.MemoryBytes(), s.space.PinnedBytes(), s.KeptBytes(),
		ws.bytes, ws.replyBytes, ws.undoBytes, len(ws.locks), ws.keys,
		ws.nextDueMs(), s.indexes.MemoryBytes(), fmt.Sprint(s.indexes.Backfills(), s.indexes.HasMoves(s.level)),
	}
}

// transcript writes down all that a node tells its listener. Messages have so many receivers that the replies grow.
type transcript struct {
	lines []string
	users uint64 // the digest
}

func (l *transcript) add(format string, args ...any) {
	l.lines = append(l.lines, fmt.Sprintf(format, args...))
}
func (l *transcript) HearsChanges() bool { return true }
func (l *transcript) ChangesEnd()        { l.add("end") }
func (l *transcript) Missed()            { l.add("missed") }

func (l *transcript) Changed(c *Change) {
	l.add("%d.%d at %d: %d %s %q (all: %t) %t %q", c.Index, c.Number, c.TimeMs, c.DB, c.Event, c.Key, c.Key == nil, c.Own, c.Command)
}

func (l *transcript) Published(m *Message) int {
	l.add("%q %q %t", m.Channel, m.Text, m.Shard)
	return 7 * len(m.Channel)
}

func (l *transcript) UsersChanged(u *acl.Users) {
	if u.Digest() != l.users {
		l.users = u.Digest()
		l.add("users %q", u.AppendTo(nil))
	}
}

func (l *transcript) take() (text string) {
	text, l.lines = strings.Join(l.lines, "\n"), nil
	return text
}

// member is a store with its clients.
type member struct {
	*Store
	heard   transcript
	batches map[Origin]*OwnBatch
	woken   []Woken
}

func newMember(c Config) *member {
	m := &member{Store: newest(c), batches: map[Origin]*OwnBatch{}}
	m.Listen(&m.heard)
	m.heard.take()
	return m
}

func (m *member) Batch(o Origin) *OwnBatch { return m.batches[o] }
func (m *member) Wake(w Woken)             { m.woken = append(m.woken, w) }

func (m *member) play(t failer, index uint64, effects []byte) {
	t.Helper()
	if err := m.Play(index, effects, m); err != nil {
		t.Fatal(err)
	}
}

// outcome returns all that the client of a batch gets. It answers the settled commands.
func (m *member) outcome(b *OwnBatch) string {
	r := b.Result
	for rest := b.Commands[len(b.Commands)-r.Postponed:]; len(rest) > 0 && rest[0].Settled != nil; rest = rest[1:] {
		r.Replies = m.ReadBatch(rest[:1], 1, r.Replies)
		rest[0].Settled.Release()
		r.Postponed--
	}
	return fmt.Sprintf("%q, postponed %d, %+v %q %t", r.Replies, r.Postponed, r.Wait, r.Refusal, r.StopsSuccessors)
}

// trio has a node that executes all batches as its own, a leader and a follower.
type trio struct {
	t                        failer
	single, leader, follower *member
	seq                      uint64
}

const leaderBoot, followerBoot = 1, 2

func newTrio(t failer, c Config) *trio {
	return &trio{t: t, single: newMember(c), leader: newMember(c), follower: newMember(withColdValues(c))}
}

// send executes a batch for a client of the leader or of the follower. That client and all listeners must get what they
// get from a node that is alone. It returns the effects, and the outcome.
func (n *trio) send(boot uint64, entry []byte, batch []Command) (effects []byte, outcome string) {
	n.t.Helper()
	n.seq++
	index, origin := n.single.Index()+1, Origin{boot, n.seq}
	SetOrigin(entry, origin)
	want, got := &OwnBatch{Commands: slices.Clone(batch)}, &OwnBatch{Commands: slices.Clone(batch)}
	evicted := n.single.evicted
	want.Result = n.single.applyBatchHeard(index, entry, want.Commands, []byte("before"))

	own := n.follower
	n.leader.BeginRound(index, RoundOptions{Boot: leaderBoot, HasCommands: true})
	got.Result.Replies = []byte("before")
	if boot == leaderBoot {
		own, got.Result = n.leader, n.leader.ApplyBatch(index, entry, got.Commands, got.Result.Replies)
	} else {
		n.leader.Replay(index, entry, nil)
	}
	effects = n.leader.EndRound()
	if early := n.leader.heard.take(); early != "" {
		n.t.Fatalf("before the commit, the listener gets %s", early)
	}
	own.batches[origin] = got
	n.leader.Commit(index, effects, n.leader)
	n.follower.play(n.t, index, effects)
	delete(own.batches, origin)

	n.checkCountOfReplies(want)
	outcome = n.single.outcome(want)
	// A follower runs the last reads of a batch after the evictions at its end, and the leader before. Both are right.
	_, lastReads := splitAfterWrites(batch)
	mayDiffer := own == n.follower && len(lastReads) > 0 && n.single.evicted > evicted
	if got := own.outcome(got); got != outcome && !mayDiffer {
		n.t.Fatalf("entry %d:\n%s got %.3000s\nwant %.3000s", index, describeBatch(batch), got, outcome)
	}
	n.compareDeliveries()
	return effects, outcome
}

// checkCountOfReplies checks Command.HasWholeReply, on which bundles rely.
func (n *trio) checkCountOfReplies(b *OwnBatch) {
	n.t.Helper()
	answered, rest, isWhole := b.Commands[:len(b.Commands)-b.Result.Postponed], b.Result.Replies[len("before"):], true
	if b.Result.Refusal != "" || slices.ContainsFunc(answered, func(c Command) bool { return !c.HasWholeReply() }) {
		return
	}
	for i := 0; i < len(answered) && isWhole; i++ {
		_, rest, isWhole = resp.CutReply(rest)
	}
	if !isWhole || len(rest) > 0 {
		n.t.Fatalf("%s have the replies %.3000q", describeBatch(answered), b.Result.Replies)
	}
}

func (n *trio) compareDeliveries() {
	n.t.Helper()
	heard, woken := n.single.heard.take(), n.single.takeWoken()
	for _, m := range []*member{n.leader, n.follower} {
		if got := m.heard.take(); got != heard {
			n.t.Fatalf("entry %d: the listener gets\n%.3000s\nwant\n%.3000s", m.Index(), got, heard)
		}
		isSame := func(w Woken, since uint64) bool {
			return w.Since == since && (w.FinalReply == nil || n.single.waiters.find(since) == nil ||
				bytes.Equal(w.FinalReply, n.single.finalReply(since)))
		}
		if !slices.EqualFunc(m.woken, woken, isSame) || m.Stats().Changes != n.single.Stats().Changes {
			n.t.Fatalf("entry %d wakes %v, want %v; or the count of changes differs", m.Index(), m.woken, woken)
		}
		m.woken = nil
	}
}

// sendLines sends one batch of commands.
func (n *trio) sendLines(boot uint64, lines ...string) (effects []byte, outcome string) {
	n.t.Helper()
	batch := commandsOf(lines...)
	if last := &batch[len(batch)-1]; MayWait(last.Spec, last.Args) {
		last.Waiting = &Waiting{}
	}
	return n.send(boot, entryOf(someDateMs, n.seq, batch...), batch)
}

// dependsOnNode reports whether a read may depend on the seed of its node, or on the accesses that it has seen.
func dependsOnNode(c Command) bool {
	if c.Exec != nil {
		return c.Class() != command.Write && slices.ContainsFunc(c.Exec.Commands, dependsOnNode)
	}
	if c.Spec == nil || c.Spec.Class != command.Read {
		return false
	}
	return c.Spec.ShowsAccesses || c.Spec.Group == "scripting" || strings.Contains(c.Spec.Name, "rand")
}

func TestClientsAndListenersGetTheSameFromEffects(t *testing.T) {
	first := rand.Uint64()
	for seed := first; seed < first+uint64(runsOf(40)); seed++ {
		t.Log("seed", seed)
		c, n := newTraffic(seed), newTrio(t, propertyConfig)
		if seed%2 == 0 {
			c.useLongValues()
		}
		for range 250 {
			batch, entry := c.entry(n.single.Store)
			batch = slices.DeleteFunc(batch, dependsOnNode)
			for i := range batch {
				batch[i].NeedsView = c.rng.IntN(30) == 0
			}
			n.send(pickOf[uint64](c.rng, leaderBoot, followerBoot), entry, batch)
			n.follower.SpillAfterEntry()
			if c.rng.IntN(50) == 0 { // the follower must have all that a leader needs
				n.follower.sequences = n.leader.sequences
				n.leader, n.follower = n.follower, n.leader
			}
		}
		checkStore(t, n.follower.Store)
	}
}

func TestRepliesFromEffectsCountTheReceiversOfTheirNode(t *testing.T) {
	publish, get := commandIn(0, "PUBLISH", "channel", "m"), commandIn(0, "GET", "k")
	long := commandIn(0, "SET", "k", strings.Repeat("v", 2*SettledBytes), "GET")
	settled := get
	settled.NeedsView = true
	batch := []Command{publish, get, inTransaction(publish, long, publish), settled, publish, inTransaction(long, publish)}
	for _, boot := range []uint64{leaderBoot, followerBoot} {
		_, outcome := newTrio(t, Config{}).send(boot, entryOf(1, 1, batch...), batch)
		if strings.Count(outcome, `:49\r\n`) != 5 {
			t.Errorf("got %.300s", outcome)
		}
	}
}

func TestEffectsTellAClientWhatIsPostponed(t *testing.T) {
	for _, boot := range []uint64{leaderBoot, followerBoot} {
		n := newTrio(t, Config{})
		if _, got := n.sendLines(boot, "SETRANGE a 6000000 v", "INCR n", "GET n"); !strings.Contains(got, "postponed 2,") {
			t.Errorf("a batch that fills the quota gets %s", got)
		}
		limit := MaxPinnedEntry(16 << 20)
		_, setLimit, _ := DecodeEntry(limit, 1)
		n.send(boot, limit, setLimit)
		if _, got := n.sendLines(boot, "INCR n", "GET n", "SETRANGE b 6000000 v", "INCR n"); !strings.Contains(got, "postponed 1,") {
			t.Errorf("a batch with a large write gets %s", got)
		}
		batch := commandsOf("GET n", "INCR n")
		successor := NewSuccessorEntry(batch)
		SetPredecessor(successor, 1000)
		Stamp(successor, someDateMs, 1)
		n.seq += 5
		if _, got := n.send(boot, successor, batch); !strings.HasPrefix(got, `"before", postponed 2`) {
			t.Errorf("without its predecessor, a batch gets %s", got)
		}
		if _, got := n.send(boot, PieceEntry(Piece{ID: 1, Offset: 5, Total: 5}), nil); !strings.Contains(got, "TRYAGAIN") {
			t.Errorf("a last piece without the others gets %s", got)
		}
	}
}

func TestUsersOfALaterRoundWaitForItsCommit(t *testing.T) {
	leader := newMember(Config{})
	var rounds [][]byte
	for i, name := range []string{"ann", "bob"} {
		leader.BeginRound(uint64(i+1), RoundOptions{})
		leader.Apply(uint64(i+1), entryOf(1, 1, commandIn(0, "ACL", "SETUSER", name)), nil)
		rounds = append(rounds, leader.EndRound())
	}
	leader.Commit(1, rounds[0], nil)
	leader.Listen(&leader.heard)
	if heard := leader.heard.take(); !strings.Contains(heard, "ann") || strings.Contains(heard, "bob") {
		t.Errorf("after the first commit, the listener has %s", heard)
	}
	leader.Commit(2, rounds[1], nil)
	if heard := leader.heard.take(); !strings.Contains(heard, "ann") || !strings.Contains(heard, "bob") {
		t.Errorf("after the second commit, the listener has %s", heard)
	}
}

func TestEffectsChangeWhatANodeKeepsBesideTheState(t *testing.T) {
	n := newTrio(t, Config{})
	n.sendLines(followerBoot, "REDOUBT SET maxmemory-policy volatile-lru", "SET k v", "EVAL_RO return(1) 0")
	payload := payloadOfKey(n.single.Store, "k")
	restore := []Command{commandIn(0, "RESTORE", "idle", "0", payload, "IDLETIME", "500"), commandIn(0, "SCRIPT", "FLUSH")}
	n.send(leaderBoot, entryOf(someDateMs, 1, restore...), restore)
	_, got := n.sendLines(followerBoot, "SET k w", "OBJECT IDLETIME idle", fmt.Sprintf("EVALSHA_RO %s 0", scriptID([]byte("return(1)"))))
	if !strings.Contains(got, `:500\r\n-NOSCRIPT`) {
		t.Errorf("got %s", got)
	}
}

// Listeners get the right keys too, although events refer to operations.
func TestEffectsOfAScriptAreAboutAsLongAsItsResult(t *testing.T) {
	for _, script := range []string{
		"for i = 1, 20000 do r('set', 'key', ('v'):rep(500)..i) end",
		"for i = 1, 20000 do r('hset', 'small'..i % 9, 'f', tostring(i):rep(12)) r('set', i % 50, ('v'):rep(500)) end",
		"for i = 1, 5000 do r('rpush', 'queue', ('v'):rep(2000), 'a') r('lpop', 'queue') r('lpop', 'queue') end",
		"r('set', 'long', ('v'):rep(1e5)) for i = 1, 200 do r('bitop', 'not', 'temporary'..i, 'long') r('del', 'temporary'..i) end",
		"for i = 1, 9000 do r('set', i, i) end r('swapdb', 0, 1) for i = 1, 9000 do r('set', 1, ('v'):rep(900)) end",
	} {
		n := newTrio(t, Config{})
		batch := []Command{evalOf(script)}
		effects, outcome := n.send(leaderBoot, entryOf(2, 2, batch...), batch)
		operationBytes := 0
		n.leader.eachOperations(effects[effectsHeaderLength:], func(operations []byte) bool {
			operationBytes += len(operations)
			return true
		})
		if operationBytes > 1<<20 || strings.Contains(outcome, "ERR") {
			t.Errorf("%s: %d bytes, %s", script, operationBytes, outcome)
		}
	}
}

// The effects of a small change are short, however large its value or the rest of the state is.
func TestLengthsOfEffects(t *testing.T) {
	s := newest(Config{})
	for _, script := range []string{
		"for i = 1, 5000 do r('rpush', 'list', i) r('sadd', 'set', 'm'..i) r('zadd', 'zset', i, i) r('pfadd', 'hll', i) end",
		"for i = 1, 100 do r('hset', 'hash', 'f'..i, i) r('xadd', 'stream', '*', 'f', i) end",
		"r('set', 'long', ('v'):rep(1e5)) r('set', 'short', ('v'):rep(900))",
		`r('json.set', 'json', '$', '{"a":1,"b":"'..('x'):rep(800)..'"}') r('bf.reserve', 'bloom', 0.01, 1e6)`,
	} {
		executeWords(s, texts(evalOf(script).Args))
	}
	for i := range 200 {
		executeLine(s, fmt.Sprintf("ACL SETUSER user%d on ~key%d +get", i, i))
		executeLine(s, fmt.Sprintf("FT.CREATE index%d PREFIX 1 p%d: SCHEMA f TAG", i, i))
	}
	const maxBytes = 250
	for _, line := range []string{
		"RPUSH list e", "LTRIM list 10 4000", "SADD set m", "ZINCRBY zset 1 7", "ZREMRANGEBYRANK zset 0 3000", "PFADD hll a b c d e f g",
		"HSET hash f50 v", "XADD stream * f v", "APPEND long v", "SETRANGE short 400 x", "EXPIRE short 9", "EXPIRE set 9",
		"SETBIT bits 80000000 1", "JSON.NUMINCRBY json $.a 1", "BF.ADD bloom a", "RENAME list moved", "COPY set copy", "MOVE long 1",
		"ACL SETUSER user7 +set", "ACL DELUSER user8", "FT.ALIASADD alias index7", "SWAPDB 1 2", "FT.DROPINDEX index9",
	} {
		index := s.Index() + 1
		s.BeginRound(index, RoundOptions{})
		reply := s.Apply(index, entryOf(2, 2, commandsOf(line)...), nil).Replies
		effects := s.EndRound()
		s.Commit(index, effects, nil)
		if len(effects) > maxBytes || reply[0] == '-' {
			t.Errorf("%s: %d bytes, %.100q", line, len(effects), reply)
		}
	}
}

// someEffects returns a state, and entries that each fit it. Together they have each kind of record.
func someEffects(t failer) (image []byte, entries [][]byte) {
	begin := func() *trio {
		n := newTrio(t, Config{})
		n.sendLines(followerBoot, "SET k v", "FT.CREATE i SCHEMA f TAG", "XGROUP CREATE s g 0 MKSTREAM", "BLPOP q 0")
		n.sendLines(followerBoot, "XADD s 1 f v", "XREADGROUP GROUP g c STREAMS s >", "XREADGROUP GROUP g d BLOCK 0 CLAIM 90 STREAMS s >")
		return n
	}
	for _, lines := range [][]string{
		{"GET k", "PUBLISH channel m", "HSET hash f v", "RPUSH q a"},
		{"REDOUBT SET maxmemory-policy allkeys-lru notify-keyspace-events KEA", "SWAPDB 0 1", "BZPOPMIN z 5"},
		{"ACL SETUSER ann on", "FT.ALIASADD a i", "SCRIPT FLUSH", "EVAL return 0"},
		{"XCLAIM s g e 0 1-0 IDLE 50", "REDOUBT ONCE 1800000000000-a INCR n", "DEL s"},
	} {
		effects, _ := begin().sendLines(followerBoot, lines...)
		entries = append(entries, effects)
	}
	return snapshotOf(begin().follower.Store), entries
}

// The leader may be the one that differs, so the follower goes on until a majority decides.
func TestAFollowerNoticesThatItsStateDiffers(t *testing.T) {
	n := newTrio(t, Config{})
	n.sendLines(followerBoot, "SET k v")
	n.follower.space.Flush(0)
	entry := entryOf(someDateMs, 1, commandIn(0, "SET", "other", "v"))
	SetOrigin(entry, Origin{followerBoot, 9})
	own := &OwnBatch{Commands: commandsOf("SET other v")}
	n.follower.batches[Origin{followerBoot, 9}] = own
	n.leader.BeginRound(2, RoundOptions{})
	n.leader.Apply(2, entry, nil)
	if err := n.follower.Play(2, n.leader.EndRound(), n.follower); !errors.Is(err, ErrOtherState) || string(own.Result.Replies) != "+OK\r\n" {
		t.Errorf("got %v, and the reply %q", err, own.Result.Replies)
	}
}

// anyBatch gives each origin a batch.
type anyBatch struct{ *member }

func (anyBatch) Batch(Origin) *OwnBatch {
	return &OwnBatch{Commands: commandsOf("GET k", "PUBLISH c m", "HGETALL hash", "DEL k", "FT._LIST")}
}

func playOnImage(t *testing.T, image, entry []byte) error {
	s, err := Restore(bytes.NewReader(image), Config{})
	if err != nil {
		t.Fatal(err)
	}
	m := &member{Store: s}
	m.Listen(&m.heard)
	return m.Play(m.Index()+1, entry, anyBatch{m})
}

// No cut and no changed byte causes a panic. A cut that is not noticed has dropped only what changes no state.
func TestDamagedEffectsCauseNoPanic(t *testing.T) {
	image, entries := someEffects(t)
	for _, entry := range entries {
		if err := playOnImage(t, image, entry); err != nil {
			t.Fatal(err)
		}
		for i := range entry {
			if isInBatch := i < len(entry)-2; playOnImage(t, image, entry[:i]) == nil && isInBatch {
				t.Errorf("%q is accepted without its last %d bytes", entry, len(entry)-i)
			}
			damaged := slices.Clone(entry)
			damaged[i] ^= 1 << (i % 8)
			_ = playOnImage(t, image, damaged)
		}
	}
}

func FuzzPlay(f *testing.F) {
	image, entries := someEffects(f)
	for _, entry := range entries {
		f.Add(entry)
	}
	f.Fuzz(func(t *testing.T, entry []byte) { _ = playOnImage(t, image, entry) })
}
