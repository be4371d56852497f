package progress

import (
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"redoubt/internal/humanize"
)

// Report is a task at one moment.
type Report struct {
	Task           string  `json:"task"`
	Member         string  `json:"member,omitempty"` // the other side of a transfer
	DoneBytes      int64   `json:"done_bytes"`
	TotalBytes     int64   `json:"total_bytes"` // 0: not known
	BytesPerSecond float64 `json:"bytes_per_second"`
	SecondsLeft    float64 `json:"seconds_left"` // 0: not known
}

// String returns a text such as "send n2: 300M of 900M, 20M/s, 30s left".
func (r Report) String() string {
	text := r.Task
	if r.Member != "" {
		text += " " + r.Member
	}
	text += ": " + humanize.Bytes(r.DoneBytes)
	if r.TotalBytes > 0 {
		text += " of " + humanize.Bytes(r.TotalBytes)
	}
	text += fmt.Sprintf(", %s/s", humanize.Bytes(int64(r.BytesPerSecond)))
	if r.SecondsLeft > 0 {
		text += fmt.Sprintf(", %s left", humanize.Duration(time.Duration(r.SecondsLeft*float64(time.Second))))
	}
	return text
}

// announceEvery is the time between two reports of a task. A shorter task makes none.
const announceEvery = 5 * time.Second

// Tracker has the tasks that run. It is safe for concurrent use. A nil Tracker forgets them.
type Tracker struct {
	mu       sync.Mutex
	tasks    []*Task
	announce func(Report)
}

// Announce makes other goroutines call f every few seconds for each task, until that has ended.
func (t *Tracker) Announce(f func(Report)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.announce = f
}

// Reports returns the tasks in the order of their beginnings.
func (t *Tracker) Reports() (reports []Report) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, task := range t.tasks {
		reports = append(reports, task.Report())
	}
	return reports
}

// Task is one that runs.
type Task struct {
	tracker    *Tracker
	first      Report
	began      time.Time
	timer      *time.Timer
	bytes      atomic.Int64 // since began
	totalBytes atomic.Int64
}

// Begin adds a task. first.DoneBytes are from an earlier attempt, and do not count for the rate. The caller must call
// End.
func (t *Tracker) Begin(first Report) *Task {
	if t == nil {
		t = &Tracker{}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	task := &Task{tracker: t, first: first, began: time.Now()}
	task.totalBytes.Store(first.TotalBytes)
	task.timer = time.AfterFunc(announceEvery, task.announce)
	t.tasks = append(t.tasks, task)
	return task
}

func (task *Task) announce() {
	t := task.tracker
	t.mu.Lock()
	announce, isRunning := t.announce, slices.Contains(t.tasks, task)
	t.mu.Unlock()
	if announce != nil && isRunning {
		announce(task.Report())
		task.timer.Reset(announceEvery)
	}
}

// End may be called more than once.
func (task *Task) End() {
	t := task.tracker
	t.mu.Lock()
	defer t.mu.Unlock()
	task.timer.Stop()
	t.tasks = slices.DeleteFunc(t.tasks, func(other *Task) bool { return other == task })
}

// Add counts bytes as done.
func (task *Task) Add(bytes int64) { task.bytes.Add(bytes) }

// Set says how many bytes are done.
func (task *Task) Set(doneBytes int64) { task.bytes.Store(doneBytes - task.first.DoneBytes) }

// Extrapolate estimates the total, if the bytes so far are this share of it.
func (task *Task) Extrapolate(share float64) {
	task.totalBytes.Store(int64(float64(task.bytes.Load()) / share))
}

// Write counts the bytes, and drops them.
func (task *Task) Write(p []byte) (int, error) {
	task.Add(int64(len(p)))
	return len(p), nil
}

// Reader returns a reader that counts what it reads from r.
func (task *Task) Reader(r io.Reader) io.Reader { return io.TeeReader(r, task) }

// Report returns the present figures.
func (task *Task) Report() Report {
	r, bytes := task.first, task.bytes.Load()
	r.DoneBytes += bytes
	r.TotalBytes = task.totalBytes.Load()
	if seconds := time.Since(task.began).Seconds(); seconds > 0 && bytes > 0 {
		r.BytesPerSecond = float64(bytes) / seconds
		r.SecondsLeft = float64(max(0, r.TotalBytes-r.DoneBytes)) / r.BytesPerSecond
	}
	return r
}
