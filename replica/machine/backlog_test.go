package machine

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"redoubt/internal/slow"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
)

func TestWritesWaitOutsideTheLogWhileTheApplierIsLate(t *testing.T) {
	n := newAlone(t)
	var queued []applier.Item
	stall := func(ms int64) {
		for range ms / 10 {
			n.UpMicros += 10_000
			n.Tick()
			queued = append(queued, turns(n.Machine).Apply...)
		}
	}
	n.Submit(batchOf("INCR k"))
	n.execute()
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

// Each client sends its next command as soon as it has a reply. The leader executes only a part of them in time.
func TestACrowdOfLongWritesStarvesNobody(t *testing.T) {
	slow.Test(t)
	const clients, rounds, slowWrite = 150, 16, "EVAL for--[[]]i=1,(1e5)do--[[]]end 0"
	n := newAlone(t)
	n.applier.Hooks.NowMs = n.upMs
	n.applier.Store().OnPoll(func(bool) { n.UpMicros += 20_000 })
	n.limits.TimeoutMs = 1 << 30
	batches, replies := make([]*batch.Batch, clients), make([]int, clients)
	for i := range batches {
		batches[i] = batchOf(slowWrite)
		n.Submit(batches[i])
	}
	for range rounds {
		n.NowMs, n.UpMicros = n.NowMs+900, n.UpMicros+1000*postponedReturnMs
		n.rest()
		var postponed []*batch.Batch
		byAnswer := func(a, b *batch.Batch) int { return cmp.Compare(a.Index, b.Index) }
		for _, b := range slices.SortedFunc(slices.Values(batches), byAnswer) {
			switch i := slices.Index(batches, b); {
			case !b.Answered():
				t.Fatalf("client %d has no answer", i)
			case b.Next():
				postponed = append(postponed, b)
			default:
				replies[i]++
				batches[i] = batchOf(slowWrite)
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
