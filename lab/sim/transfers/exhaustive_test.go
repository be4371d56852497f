package transfers

import (
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"redoubt/fsm"
	"redoubt/internal/slow"
)

var everyByte = flag.Bool("every-byte", false, "cut connections also inside commands and replies that move no data; takes minutes")

// runSmall runs a small transfer without random faults. inject plans one fault.
func runSmall(j job, trace io.Writer, inject func(*world)) *world {
	w := newWorld(plan{
		job: j, toRedis: true, pause: time.Minute, cutOverSteps: 45, latency: time.Millisecond, writeShare: 1,
		backlog: unlimited, retention: unlimited, queryBytes: unlimited, scanKeys: 1000, feedCount: 2,
	}, rand.New(rand.NewPCG(1, 1)), trace)
	w.run(func() {
		w.source.apply(parse(0, "SET a 1 PX 3600000"), parse(1, "RPUSH list 1"))
		w.file = w.source.rdb()
		writes := [][]fsm.Command{
			{parse(1, "RPUSH list 2")},
			{parse(1, "RPUSH list 3"), parse(0, "INCR a"), parse(1, "RPUSH list 4")},
			{parse(1, "LPOP list")},
		}
		w.write = func() { // only after the snapshot, so that the changes are in the stream
			if len(writes) > 0 && len(w.processes) > 0 && w.processes[0].snapshot != nil && w.acceptsWrite() {
				w.writeAsClient(writes[0])
				writes = writes[1:]
			}
		}
		inject(w)
	})
	return w
}

// each injects a fault at each of the places. The transfer must succeed at its next try.
func each(t *testing.T, j job, places []int, inject func(w *world, place int)) {
	t.Logf("%d places", len(places))
	for i, place := range places {
		if testing.Short() && i%13 != 0 {
			continue
		}
		faulty := func(w *world) { inject(w, place) }
		if r := runSmall(j, nil, faulty).result; r.Violation != nil || r.Stats.Processes > 2 {
			var trace strings.Builder
			runSmall(j, &trace, faulty)
			t.Fatalf("place %d: %d processes, violation: %v\n%s", place, r.Stats.Processes, r.Violation, &trace)
		}
	}
}

// cuts collects the places at which the connections of a run are cut, in one direction.
type cuts struct {
	places []int
	bytes  int
}

// add notes every byte of b, or only the beginning of each line that has one of the types.
func (c *cuts) add(b []byte, isEveryByte bool, types string) {
	for i := range b {
		if isEveryByte || *everyByte || i == 0 || b[i-1] == '\n' && strings.IndexByte(types, b[i]) >= 0 {
			c.places = append(c.places, c.bytes+i)
		}
	}
	c.bytes += len(b)
}

// Connections are cut after every byte where data moves: in the snapshot, the stream, the feed, and the
// transactions with data and their replies. Elsewhere they are cut before every command and reply.
func TestEveryInterruption(t *testing.T) {
	slow.Test(t)
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // each run allocates buffers that it hardly uses
	hasData := regexp.MustCompile(`(?s)(RESTORE|RPUSH|LPOP).*\nEXEC\r\n$|SYNC\r|\nBLOCK\r`)
	for _, j := range []job{load, migrate, follow, export} {
		var requests, replies cuts
		movesData, streamed := map[*conn]bool{}, ""
		whole := runSmall(j, nil, func(w *world) {
			w.carried = func(c *conn, b []byte, isRequest bool) {
				if isRequest {
					movesData[c] = hasData.Match(b) || c.sent >= 0
					requests.add(b, movesData[c], "*")
				} else {
					replies.add(b, movesData[c], "+-:$*")
					if movesData[c] {
						streamed += string(b)
					}
				}
			}
		})
		if r := whole.result; r.Violation != nil || r.Stats.Processes != 1 || (j == migrate || j == follow) && !strings.Contains(streamed, "LPOP") {
			t.Fatalf("%s without a fault: %v, %+v, after %q", j, r.Violation, r.Stats, streamed)
		}
		steps := make([]int, whole.steps)
		for i := range steps {
			steps[i] = i
		}
		t.Run(string(j)+"/a request is cut", func(t *testing.T) {
			each(t, j, requests.places, func(w *world, n int) { w.requestBytes = n })
		})
		t.Run(string(j)+"/a reply is cut", func(t *testing.T) {
			each(t, j, replies.places, func(w *world, n int) { w.replyBytes = n })
		})
		t.Run(string(j)+"/the process dies", func(t *testing.T) {
			each(t, j, steps, func(w *world, n int) { w.after(n, w.killAll) })
		})
		t.Run(string(j)+"/a second process starts", func(t *testing.T) {
			each(t, j, steps, func(w *world, n int) { w.after(n, func() { w.start(0) }) })
		})
	}
}

func TestFileCutAfterEveryByte(t *testing.T) {
	whole := runSmall(load, nil, func(*world) {}).file
	for n := range whole {
		w := runSmall(load, nil, func(w *world) {
			w.file = whole[:n]
			w.after(2, func() { w.file = whole }) // for the second process
		})
		if r := w.result; r.Violation != nil || r.Stats.Processes != 2 {
			t.Fatalf("%d of %d bytes: %v, %+v, want a failure and then a success", n, len(whole), r.Violation, r.Stats)
		}
	}
}

// A comparison writes nothing to the target if the source is idle. The lease must last all the same.
func TestComparisonThatTakesLongerThanTheLease(t *testing.T) {
	var began time.Time
	w := runSmall(migrate, nil, func(w *world) {
		began, w.write = w.now, func() {}
		w.latency, w.scanKeys, w.cutOverSteps = 400*time.Millisecond, 1, 0
		w.source.pingedAt = w.now.Add(time.Hour)
		for i := range 400 {
			w.source.apply(parse(0, fmt.Sprintf("SET k%d 1", i)))
		}
	})
	if r := w.result; r.Violation != nil || r.Stats.Processes != 1 || w.now.Sub(began) < 2*lease {
		t.Errorf("%v, %+v after %s", r.Violation, r.Stats, w.now.Sub(began))
	}
}

// The position of the mark is before such a transaction, so it alone does not show the loss.
func TestSourceLosesTransactionThatTargetHasInPart(t *testing.T) {
	push := func(item string) []fsm.Command {
		return slices.Repeat([]fsm.Command{parse(0, "RPUSH long "+item)}, 100)
	}
	w := runSmall(migrate, nil, func(w *world) {
		w.queryBytes, w.isHarmed = 12_000, true
		w.write = func() {
			switch m := w.target.mark(); {
			case m == nil || w.isRewound:
			case m.state == "following" && w.source.do(0, "EXISTS", "long").Int == 0:
				w.writeAsClient(push("first")[:1]) // so that no PING is between the position and the loss
				w.writeAsClient(push("lost"))
			case m.state == "partial":
				w.rewind(w.source, 1)
				w.writeAsClient(push("kept"))
				w.after(0, w.killAll)
			}
		}
	})
	if w.result.Violation != nil || !w.isRewound || w.replace == "" {
		t.Errorf("violation: %v; the source has lost writes: %v; --replace=%q", w.result.Violation, w.isRewound, w.replace)
	}
}

// A process stalls in its pause, and a second one completes the cut-over. If the first one then ended
// the pause, the source would confirm writes that the target never gets.
func TestLoserLeavesThePauseOfTheWinner(t *testing.T) {
	for _, j := range []job{migrate, follow} {
		w := runSmall(j, nil, func(w *world) {
			var stallInPause func()
			stallInPause = func() {
				if w.source.nodes[len(w.source.nodes)-1].pausedUntil.IsZero() {
					w.after(1, stallInPause)
					return
				}
				w.processes[0].wakeAt = w.now.Add(14 * time.Second)
				w.start(0)
			}
			w.after(1, stallInPause)
		})
		if r := w.result; r.Violation != nil || r.Stats.Processes != 2 || w.source.nodes[0].pausedUntil.IsZero() {
			t.Errorf("%s: %v, %+v, the pause ends at %v", j, r.Violation, r.Stats, w.source.nodes[0].pausedUntil)
		}
	}
}
