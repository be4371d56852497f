package machine

import (
	"slices"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/internal/slow"
)

func TestWritesWaitOutsideTheLogWhileTheApplierIsLate(t *testing.T) {
	n := newAlone(t)
	var queued []ApplyItem
	stall := func(ms int64) {
		for range ms / 10 {
			n.UpMicros += 10_000
			n.Tick()
			queued = append(queued, rest(n.Machine).Apply...)
		}
	}
	n.Submit(batchOf("INCR k"))
	stall(2 * longBacklogMs)
	gone, patient := batchOf("INCR k"), batchOf("INCR k")
	gone.HasHungUp = func() bool { return true }
	n.Submit(gone)
	n.Submit(patient)
	stall(60_000)
	if !strings.Contains(string(gone.Reply), "not executed") || patient.Answered() {
		t.Fatalf("the replies are %q and %q", gone.Reply, patient.Reply)
	}
	if err := n.applier.Round(queued); err != nil {
		t.Fatal(err)
	}
	n.rest()
	if string(patient.Reply) != ":2\r\n" {
		t.Errorf("the patient client gets %q", patient.Reply)
	}
	n.want("INCR k", ":3\r\n")
}

// Each command counts 4 ms, but the applier needs far longer.
func TestABurstDoesNotGrowWhileTheApplierIsBehind(t *testing.T) {
	n := aloneWithLongValue(t)
	var queued []ApplyItem
	var batches []*Batch
	for range longBacklogMs / 4 {
		batches = append(batches, batchOf(readsLongValue))
		n.Submit(batches[len(batches)-1])
		n.NowMs, n.UpMicros = n.NowMs+4, n.UpMicros+4000
		queued = append(queued, rest(n.Machine).Apply...)
	}
	if err := n.applier.Round(queued); err != nil {
		t.Fatal(err)
	}
	if executed := len(slices.DeleteFunc(batches, (*Batch).HasNext)); executed < 10 || executed > 20 {
		t.Errorf("%d commands are executed", executed)
	}
}

const readsLongValue = "EVAL return#redis.call('get','k') 0"

func aloneWithLongValue(t *testing.T) *alone {
	n := newAlone(t)
	if err := n.applier.Store().RaiseLevel(fsm.LevelEffects - 1); err != nil {
		t.Fatal(err)
	}
	if _, err := n.append(fsm.MaxPinnedEntry(1 << 30)); err != nil {
		t.Fatal(err)
	}
	n.want("SETRANGE k 8000000 x", ":8000001\r\n")
	return n
}

// Each client sends its next command as soon as it has a reply. Only a part of them fits into a burst.
func TestACrowdOfLongWritesStarvesNobody(t *testing.T) {
	slow.Test(t)
	const clients, rounds = 150, 16
	n := aloneWithLongValue(t)
	batches, replies := make([]*Batch, clients), make([]int, clients)
	for i := range batches {
		batches[i] = batchOf(readsLongValue)
		n.Submit(batches[i])
	}
	for range rounds {
		n.NowMs, n.UpMicros = n.NowMs+900, n.UpMicros+1000*postponedReturnMs
		n.rest()
		var postponed []*Batch
		for i, b := range batches {
			switch {
			case !b.Answered():
				t.Fatalf("client %d has no answer", i)
			case b.Next():
				postponed = append(postponed, b)
			default:
				replies[i]++
				batches[i] = batchOf(readsLongValue)
				n.Submit(batches[i])
				n.rest()
			}
		}
		for _, b := range postponed {
			b.Prepare()
			n.Submit(b)
		}
	}
	if least, most := slices.Min(replies), slices.Max(replies); least == 0 || most > least+1 {
		t.Errorf("the clients have got between %d and %d replies", least, most)
	}
}
