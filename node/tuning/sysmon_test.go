package tuning

import (
	"testing"
	"time"
)

func TestOnlyManyTurnsMakeANodeBusy(t *testing.T) {
	for _, c := range []struct {
		name  string
		pause time.Duration // between two groups of turns
		group int
		busy  bool
	}{
		{"an idle follower", 30 * time.Millisecond, 1, false},
		{"the idle leader of nine, with a turn for each reply", 30 * time.Millisecond, 10, false},
		{"a hundred writes a second", 10 * time.Millisecond, 4, false},
		{"a thousand rounds a second", time.Millisecond, 1, true},
	} {
		p := NewSysmonThrottle()
		now := time.Unix(1, 0)
		for second := range 2 {
			for range time.Second / c.pause {
				now = now.Add(c.pause)
				for range c.group {
					p.Turned(now)
				}
			}
			if busy := len(p.busy) > 0; busy != c.busy {
				t.Errorf("%s, second %d: busy is %t, want %t", c.name, second, busy, c.busy)
			} else if busy {
				<-p.busy
			}
		}
	}
}
