package machine

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/peer"
	"redoubt/resp"
)

// ofClients returns the batches of some connections. A semicolon divides the commands of a pipeline.
func ofClients(pipelines ...string) (batches []*batch.Batch) {
	for _, pipeline := range pipelines {
		b := batchOf(strings.Split(pipeline, ";")...)
		b.MayShareEntry = true
		b.Prepare()
		batches = append(batches, b)
	}
	return batches
}

func submitAll(m *Machine, batches []*batch.Batch) {
	for _, b := range batches {
		m.Submit(b)
	}
}

func repliesOf(batches []*batch.Batch) (replies []string) {
	for _, b := range batches {
		if !b.HasAnswer() {
			replies = append(replies, "no answer")
			continue
		}
		replies = append(replies, string(b.Reply))
	}
	return replies
}

// forwardedBy returns the entries that a follower sends to its leader now.
func forwardedBy(m *Machine) (entries [][]byte) {
	for _, msg := range rest(m).Sends {
		if msg.Replica.Type == peer.MsgForward {
			entries = append(entries, msg.Replica.Data...)
		}
	}
	return entries
}

func newFollower() *Machine {
	m := machineOf(raft.State{HardState: raft.HardState{Term: 5}, Snapshot: raft.SnapshotMeta{Config: members(3)}})
	hear(m, "n2", 6, raft.Message{Type: raft.MsgHeartbeat})
	rest(m)
	return m
}

func TestShortWritesOfSeveralClientsShareAnEntry(t *testing.T) {
	for name, n := range map[string]*alone{"on the leader": newAlone(t), "on a follower": newPlayer(t)} {
		n.want("SET text abc", "+OK\r\n")
		batches := ofClients("INCR a", "INCR text", "RPUSH l x y; LPOP l; HSET l f v", "SET a 7 GET", "DEL text")
		submitAll(n.Machine, batches)
		n.rest()
		want := []string{
			":1\r\n", "-" + resp.ErrNotInteger + "\r\n", ":2\r\n$1\r\nx\r\n-" + resp.ErrWrongType + "\r\n",
			"$1\r\n1\r\n", ":1\r\n",
		}
		if got := repliesOf(batches); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
		for i, b := range batches {
			if b.Index != n.applied {
				t.Errorf("%s: batch %d is in entry %d of %d", name, i, b.Index, n.applied)
			}
		}
	}
}

// transactionOf returns the batch of a connection that has sent MULTI, some commands and EXEC.
func transactionOf(lines ...string) *batch.Batch {
	b := batch.New()
	b.Commands = []fsm.Command{{Proto: 2, Exec: &fsm.Exec{Commands: batchOf(lines...).Commands}}}
	b.MayShareEntry = true
	b.Prepare()
	return b
}

func TestScriptsAndTransactionsOfSeveralClientsShareAnEntry(t *testing.T) {
	for name, n := range map[string]*alone{"on the leader": newAlone(t), "on a follower": newPlayer(t)} {
		batches := ofClients(
			"EVAL return{1,{'a\\r\\n',{}},false} 0", "EVAL return(redis.error_reply('NO\\r\\n+OK')) 0",
			"EVAL ( 0", "PUBLISH c m", "INCR a")
		batches = slices.Insert(batches, 2, transactionOf("INCR a", "GET a", "LPUSH a x"))
		submitAll(n.Machine, batches)
		n.rest()
		want := []string{
			"*3\r\n:1\r\n*2\r\n$3\r\na\r\n\r\n*0\r\n$-1\r\n", "-ERR NO  +OK\r\n",
			"*3\r\n:1\r\n$1\r\n1\r\n-" + resp.ErrWrongType + "\r\n", "-ERR", ":0\r\n", ":2\r\n",
		}
		for i, got := range repliesOf(batches) {
			isRight := got == want[i] || want[i] == "-ERR" && strings.HasPrefix(got, "-ERR Error compiling")
			if !isRight || batches[i].Index != n.applied {
				t.Errorf("%s: batch %d got %q in entry %d, want %q in %d", name, i, got, batches[i].Index, want[i], n.applied)
			}
		}
	}
}

func TestEachBatchOfABundleHasTheRightsOfItsUser(t *testing.T) {
	n := newAlone(t)
	n.want("ACL SETUSER counter on nopass ~count +incr +eval", "+OK\r\n")
	batches := ofClients("INCR a", "INCR a; INCR count; DEL count", "EVAL return(redis.pcall('incr','a')) 0", "INCR a")
	for _, b := range batches[1:3] {
		for i := range b.Commands {
			b.Commands[i].User = n.applier.Store().Users().Named("counter").ID
		}
		b.Prepare()
	}
	submitAll(n.Machine, batches)
	n.rest()
	want := regexp.MustCompile(`^:1\r\n\|-NOPERM .*\n:1\r\n-NOPERM .*\n\|-.*permissions.*\n\|:2\r\n$`)
	if got := strings.Join(repliesOf(batches), "|"); !want.MatchString(got) || batches[0].Index != batches[3].Index {
		t.Errorf("got %q in the entries %d to %d", got, batches[0].Index, batches[3].Index)
	}
}

func TestABatchThatMayBlockJoinsNoBundle(t *testing.T) {
	m, batches := newFollower(), ofClients("INCR a", "BLPOP l 0", "INCR b")
	batches[1].Commands[0].Waiting = &fsm.Waiting{}
	batches[1].Prepare()
	submitAll(m, batches)
	if got := len(forwardedBy(m)); got != 3 {
		t.Errorf("%d entries, want 3", got)
	}
}

func TestTheMemoryOfAnEntryIsReusedOnlyAfterItsCommit(t *testing.T) {
	reusesEntry := func(b *batch.Batch) bool {
		first, commands := &b.Entry[0], slices.Clone(b.Commands)
		b.Reset()
		b.Commands = commands
		b.Prepare()
		return first == &b.Entry[0]
	}
	n, committed := newAlone(t), batchOf("INCR a")
	n.Submit(committed)
	n.rest()
	m, uncertain := newFollower(), batchOf("INCR a")
	m.Submit(uncertain)
	rest(m)
	m.Stop()
	if !reusesEntry(committed) || reusesEntry(uncertain) {
		t.Error("only the committed entry must be reused: a message may still have the other one")
	}
}

func TestLaterBundlesLeaveTheRepliesOfEarlierOnesAlone(t *testing.T) {
	n := newAlone(t)
	var batches []*batch.Batch
	var want []string
	for round := range 8 {
		text := strings.Repeat(fmt.Sprint(round), 10+round%2*100_000)
		n.want("SET k "+text, "+OK\r\n")
		batches = append(batches, ofClients("GETDEL k", "INCR a")...)
		want = append(want, string(resp.AppendBulkString(nil, text)), fmt.Sprintf(":%d\r\n", round+1))
		submitAll(n.Machine, batches[2*round:])
		n.rest()
	}
	if got := repliesOf(batches); !slices.Equal(got, want) {
		t.Errorf("got %.20q, want %.20q", got, want)
	}
}

func TestWhichBatchesShareAnEntry(t *testing.T) {
	for pipeline, wantEntries := range map[string]int{
		"SET k v EX 10":                         1,
		"MSET a 1 b 2":                          1,
		"LPOP l":                                1,
		"INCR k; EXPIRE k 10":                   1,
		"LPOP l 1000":                           1,
		"EVAL return(1) 1 k":                    1,
		"PUBLISH c m":                           1,
		"SET k v; GET k":                        3,
		"SET k " + strings.Repeat("v", 9000):    3,
		strings.Repeat("INCR k;", 64) + "DEL k": 3,
	} {
		m := newFollower()
		submitAll(m, ofClients("INCR a", pipeline, "INCR b"))
		if got := len(forwardedBy(m)); got != wantEntries {
			t.Errorf("%.40s between two INCR: %d entries, want %d", pipeline, got, wantEntries)
		}
	}
}

func TestABundleIsOnePipelineToTheLeader(t *testing.T) {
	bundle := batch.New()
	bundle.Join(ofClients("INCR a", "SET b 1; DEL c"))
	if want := batchOf("INCR a", "SET b 1", "DEL c").Entry; !slices.Equal(bundle.Entry, want) {
		t.Errorf("got %q, want %q", bundle.Entry, want)
	}
}

func TestABundleHasABoundedNumberOfBatches(t *testing.T) {
	m := newFollower()
	submitAll(m, ofClients(slices.Repeat([]string{"INCR a"}, 2*batch.MaxBundled+1)...))
	if got := len(forwardedBy(m)); got != 3 {
		t.Errorf("%d entries, want 3", got)
	}
}

// Otherwise it would get more time than command-timeout, or the new one would get less.
func TestABatchThatHasWaitedLongJoinsNoBundle(t *testing.T) {
	m := newFollower()
	submitAll(m, ofClients("INCR old"))
	m.UpMicros += 500_000
	submitAll(m, ofClients("INCR a", "INCR b"))
	if got := len(forwardedBy(m)); got != 2 {
		t.Errorf("%d entries, want 2", got)
	}
}

func TestEachBatchOfARefusedBundleGetsItsOwnAnswer(t *testing.T) {
	for _, why := range []uint64{refusedForNow, refusedDiskFull, refusedDiverged, refusedAwaitsRoom} {
		m, batches := newFollower(), ofClients("SET a 1", "DEL b")
		submitAll(m, batches)
		origin, _ := fsm.EntryOrigin(forwardedBy(m)[0])
		deliver(m, "n2", 0, peer.Message{Replica: forwardRefusal(origin, why)})
		entries := forwardedBy(m)
		if len(entries) != 2 {
			t.Fatalf("after the reason %d: %d entries, want one for each batch", why, len(entries))
		}
		origin, _ = fsm.EntryOrigin(entries[0])
		deliver(m, "n2", 0, peer.Message{Replica: forwardRefusal(origin, refusedDiskFull)})
		want := []string{"-" + resp.ErrMisconf + "\r\n", "no answer"}
		if got := repliesOf(batches); !slices.Equal(got, want) {
			t.Errorf("after the reason %d: got %q, want %q", why, got, want)
		}
	}
}

func TestAFullDiskTakesADeletionThatComesBesideOtherWrites(t *testing.T) {
	n := newAlone(t)
	n.want("SET b 1", "+OK\r\n")
	n.applier.Hooks.Start = func(job applier.SnapshotJob) { n.SnapshotDone(job.Run, job.Meta, true) }
	n.applier.Hooks.Drop = func() {}
	for range 3 {
		n.Disk(DiskReport{MinFreeBytes: 128 << 20, FreeBytes: 100 << 20, WriteSeq: n.persisted})
		n.rest()
	}
	batches := ofClients("SET a 1", "DEL b")
	submitAll(n.Machine, batches)
	n.rest()
	if got, want := repliesOf(batches), []string{"-" + resp.ErrMisconf + "\r\n", ":1\r\n"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEachBatchOfABundleWithoutAnOutcomeIsUncertain(t *testing.T) {
	m, batches := newFollower(), ofClients("INCR a; INCR a", "INCR b")
	submitAll(m, batches)
	rest(m)
	m.Stop()
	for i, b := range batches {
		failure, _ := b.Failure()
		if !b.Answered() || !failure.IsUncertain || strings.Count(string(b.Reply), "-UNCERTAIN") != len(b.Commands) {
			t.Errorf("batch %d: %+v, %q", i, failure, b.Reply)
		}
	}
}

// The reply of the GETDEL uses up the quota of the entry.
func TestEachBatchOfABundleGetsBackItsPostponedCommands(t *testing.T) {
	const longBytes = 5 << 20
	for name, n := range map[string]*alone{"on the leader": aloneWith(t, 64<<20), "on a follower": aloneWith(t, 64<<20)} {
		if name == "on a follower" {
			n.leader = newStore()
		}
		n.want(fmt.Sprint("SETRANGE long ", longBytes-1, " x"), fmt.Sprint(":", longBytes, "\r\n"))
		batches := ofClients("INCR a", "GETDEL long; INCR a", "INCR a")
		submitAll(n.Machine, batches)
		n.rest()
		var parts []int
		for _, b := range batches {
			parts = append(parts, len(b.Commands))
			for b.Answered() && b.Next() {
				b.Prepare()
				n.Submit(b)
				n.rest()
			}
		}
		long := string(resp.AppendBulkString(nil, strings.Repeat("\x00", longBytes-1)+"x"))
		got := []string{string(batches[0].Reply), string(batches[1].Reply), string(batches[2].Reply)}
		if !slices.Equal(parts, []int{1, 1, 0}) || !slices.Equal(got, []string{":1\r\n", long + ":2\r\n", ":3\r\n"}) {
			t.Errorf("%s: the first entry has executed %v commands, and the replies are %.20q", name, parts, got)
		}
	}
}

func TestABundleIsAbandonedWhenAllItsClientsAreClosed(t *testing.T) {
	batches, closed := ofClients("INCR a", "INCR b"), 0
	for i, b := range batches {
		b.IsAbandoned = func() bool { return i < closed }
		b.HasHungUp = b.IsAbandoned
	}
	bundle := batch.New()
	bundle.Join(batches)
	for ; closed <= len(batches); closed++ {
		want := closed == len(batches)
		if bundle.WasAbandoned() != want || bundle.IsGivenUp(2*batch.HungUpPatienceMs) != want {
			t.Errorf("with %d closed clients, abandoned or given up is not %v", closed, want)
		}
	}
}

func TestASlowCommandOfABundleIsShownToItsOwnClient(t *testing.T) {
	n, batches := newAlone(t), ofClients("INCR a", "INCR a; MSET a 1 b 2 c 3 d 4", "INCR a")
	batches[0] = transactionOf("INCR a", "INCR a") // each of its commands has a number
	var nowNs int64
	for _, b := range batches {
		b.Stopwatch = &fsm.Stopwatch{NowNs: func() int64 { nowNs += 1000; return nowNs }, LeastNs: 1}
	}
	batches[0].Stopwatch = nil
	submitAll(n.Machine, batches)
	n.rest()
	var slow []string
	for i, b := range batches[1:] {
		b.Stopwatch.Take(b.Commands, func(c *fsm.Command, _ int64) { slow = append(slow, fmt.Sprint(i+1, c.Spec.Name)) })
	}
	if want := []string{"1mset", "2incr"}; !slices.Equal(slow, want) {
		t.Errorf("got %q, want %q", slow, want)
	}
}
