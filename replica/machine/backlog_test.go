package machine

import (
	"strings"
	"testing"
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
