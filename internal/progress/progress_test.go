package progress

import (
	"testing"
	"testing/synctest"
	"time"

	"redoubt/internal/await"
)

func TestATaskIsAnnouncedUntilItEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tasks Tracker
		lines := make(chan string, 100)
		tasks.Announce(func(r Report) { lines <- r.String() })
		task := tasks.Begin(Report{Task: "send", Member: "n2", DoneBytes: 100 << 20, TotalBytes: 900 << 20})
		task.Add(200 << 20)
		for _, want := range []string{
			"send n2: 300M of 900M, 40M/s, 15s left",
			"send n2: 300M of 900M, 20M/s, 30s left",
		} {
			if got := <-lines; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		task.End()
		await.Time(t.Context(), time.Minute)
		if len(lines)+len(tasks.Reports()) > 0 {
			t.Error("the task has not ended")
		}
	})
}
