package stats

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestALateHotKeyIsFoundAmongManyOthers(t *testing.T) {
	h := heaviest{}
	for i := range 3 * maxHotKeys { // these are heavier than one access of the hot key
		h.add(fmt.Append(nil, "early", i), 500)
	}
	for i := range 200_000 {
		h.add(fmt.Append(nil, i, strings.Repeat("x", i%2*1000)), 1)
		if i%100 == 0 {
			h.add([]byte("hot"), 1)
		}
		if len(h) > maxHotKeys {
			t.Fatalf("the summary has %d keys", len(h))
		}
	}
	if top := h.top(1, 1); top[0] != "hot" || top[1].(int64) > 2000 {
		t.Errorf("the heaviest key is %v", top)
	}
}

func TestHotKeysEndAfterTheirDuration(t *testing.T) {
	began := time.Unix(1000, 0)
	h := NewHotKeys(HotKeysOptions{ByNet: true, Count: 1, Seconds: 2, SampleRatio: 1}, began)
	h.Add([][]byte{[]byte("a"), []byte("b")}, 3*time.Microsecond, 10)
	h.Add([][]byte{[]byte("b")}, time.Microsecond, 1)
	if !h.IsActive(began.Add(time.Second)) || h.IsActive(began.Add(2*time.Second)) {
		t.Error("it is not active for two seconds")
	}
	const want = "[[tracking-active 0 sample-ratio 1 selected-slots [[0 16383]] all-commands-all-slots-us 4 " +
		"net-bytes-all-commands-all-slots 11 collection-start-time-unix-ms 1000000 collection-duration-ms 2000 " +
		"total-net-bytes 11 by-net-bytes [b 6]]]"
	if got := fmt.Sprint(h.Report(began.Add(time.Hour))); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
