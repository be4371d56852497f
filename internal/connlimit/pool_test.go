package connlimit

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestTheOldestIdleConnectionGoesFirst(t *testing.T) {
	var p Pool
	closed := ""
	enter := func(name string) *Slot { return p.Enter(3, func() { closed += name }) }
	want := func(names string) {
		t.Helper()
		if closed != names {
			t.Fatalf("closed %q, want %q", closed, names)
		}
	}
	a, b, c := enter("a"), enter("b"), enter("c")
	if first, again := a.Keep(1), a.Keep(1); !first || !again || b.Keep(1) {
		t.Fatal("Keep does not follow its limit")
	}
	b.Idle()
	d := enter("d")
	want("c")
	c.Idle()
	c.Leave()
	if c.Keep(3) {
		t.Fatal("a lost place was kept")
	}
	if !b.Keep(3) || !d.Keep(3) || enter("e") != nil || p.CloseOldest() {
		t.Fatal("a kept place was taken away")
	}
	d.Leave()
	enter("f")
	want("c")
	a.Idle()
	enter("g")
	want("cf")
	p.CloseOldest()
	want("cfa")
	if p.Kept() != 1 {
		t.Fatalf("%d places are kept", p.Kept())
	}
}

// The clock of this test moves only when all its goroutines wait.
func TestYoungConnectionsAreSafe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := Pool{Grace: Grace}
		quick := p.Enter(2, func() { t.Error("the quick client was closed") })
		p.Enter(2, func() {})
		time.AfterFunc(Grace-1, func() { quick.Keep(1) })
		for range 100 {
			if p.Enter(2, func() {}) == nil {
				t.Fatal("refused")
			}
		}
	})
}
