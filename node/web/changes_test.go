package web

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"redoubt/fsm"
	"redoubt/replica/changes"
	"redoubt/resp"
	"redoubt/server/config"
)

// startWithChanges runs a port with a feed that the test fills.
func startWithChanges(t *testing.T, o options) (*port, *changes.Feed) {
	t.Helper()
	feed := changes.New(changes.Config{Dir: t.TempDir() + "/changes", Log: slog.New(slog.DiscardHandler)})
	o.changes = feed
	return start(t, o), feed
}

// addSet adds the change of SET key value to the feed. Each call is one log entry.
func addSet(feed *changes.Feed, index uint64, db int, key, value string) {
	feed.Changed(&fsm.Change{
		Index: index, TimeMs: 5, DB: db, Event: "set", Key: []byte(key), Command: [][]byte{[]byte("SET"), []byte(key), []byte(value)},
	})
	feed.Reached(index)
	feed.Sync()
}

func changeJSON(index, db int, key, value string) string {
	return fmt.Sprintf(`{"position":"%d.0","time_ms":5,"db":%d,"event":"set","key":%s,"command":["SET",%s,%s]}`, index, db, key, key, value) + "\n"
}

func TestChanges(t *testing.T) {
	t.Parallel()
	p, feed := startWithChanges(t, options{})
	addSet(feed, 1000, 0, "a<b", "1")
	addSet(feed, 1001, 1, "ü\x00\n", "\xff\x00")
	feed.Changed(&fsm.Change{Index: 1002, TimeMs: 5, Event: "flushdb"})
	feed.Reached(1002)
	feed.Sync()
	first, second := changeJSON(1000, 0, `"a<b"`, `"1"`), changeJSON(1001, 1, `"ü\u0000\n"`, `{"base64":"/wA="}`)
	const third = `{"position":"1002.0","time_ms":5,"db":0,"event":"flushdb","key":null,"command":null}` + "\n"
	p.run([]step{
		{request: "GET /v1/changes?after=0&count=3", code: 200, want: first + second + third, answers: []string{"Content-Type: application/x-ndjson"}},
		{request: "GET /v1/changes?after=1000.0&count=1", code: 200, want: second},
		{request: "GET /v1/changes?after=1000&count=1", code: 200, want: second},
		{request: "GET /v1/changes?after=0&count=1&db=1", code: 200, want: second},
		{request: "GET /v1/changes?after=0&count=1&key=%C3%BC*", code: 200, want: second},
		{
			request: "GET /v1/changes?after=0&count=1", headers: []string{"Accept: text/event-stream"}, code: 200,
			want: "id: 1000.0\ndata: " + first + "\n", answers: []string{"Content-Type: text/event-stream"},
		},
		{
			request: "GET /v1/changes?after=0&count=1", headers: []string{"Accept: text/event-stream", "Last-Event-ID: 1000.0"}, code: 200,
			want: "id: 1001.0\ndata: " + second + "\n",
		},
		{request: "HEAD /v1/changes", code: 200, answers: []string{"Redoubt-Position: 1002"}},
		{request: "GET /v1/changes?after=1003", code: 410, want: `~has never reached position 1003`},
		{request: "GET /v1/changes", headers: []string{"Last-Event-ID: 1000.0@0123456789abcdef"}, code: 410, want: `~from another cluster`},
		{request: "POST /v1/changes", code: 405, want: "~"},
		{request: "GET /v1/changes?after=x", code: 400, want: `~is no position in the changes`},
		{request: "GET /v1/changes?count=0", code: 400, want: `~is not a number above 0`},
		{request: "GET /v1/changes?db=2", code: 400, want: `~is not a number from 0 to 1`},
		{request: "GET /v1/changes?keys=a", code: 400, want: `~has no parameter`},
		{request: "GET /v1/changes?count=1&count=1", code: 400, want: `~given twice`},
	})
	feed.Replaced(2000)
	feed.Sync()
	p.run([]step{{
		request: "GET /v1/changes?after=1002", code: 410,
		want: `{"code":"GAP","message":"this node does not have all changes after 1002; it has those after 2000","first":"2000"}` + "\n",
	}})
}

func TestChangesAreOffByDefault(t *testing.T) {
	t.Parallel()
	start(t, options{}).run([]step{{request: "GET /v1/changes", code: 404, want: `~` + strings.TrimPrefix(resp.ErrNoChanges, "ERR ")}})
}

func TestChangesNeedThePassword(t *testing.T) {
	t.Parallel()
	p, _ := startWithChanges(t, options{values: func(v *config.Settings) { v.RequirePass = "secret" }})
	p.run([]step{
		{request: "GET /v1/changes?after=0", code: 401, want: "~"},
		{request: "HEAD /v1/changes?after=0", headers: []string{"Authorization: Bearer secret"}, code: 200},
	})
}

// follow opens a stream on a real socket.
func (p *port) follow(url string, headers ...string) *bufio.Reader {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	p.t.Cleanup(cancel)
	r, err := http.NewRequestWithContext(ctx, "GET", url, nil)
	if err != nil {
		p.t.Fatal(err)
	}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Set(name, value)
	}
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { res.Body.Close() })
	if res.StatusCode != http.StatusOK {
		p.t.Fatalf("%s: %s", url, res.Status)
	}
	return bufio.NewReader(res.Body)
}

func wantLines(t *testing.T, r *bufio.Reader, want string) {
	t.Helper()
	for line := range strings.Lines(want) {
		if got, err := r.ReadString('\n'); got != line {
			t.Fatalf("got %q, %v, want %q", got, err, line)
		}
	}
}

func TestChangesStreamOn(t *testing.T) {
	t.Parallel()
	p, feed := startWithChanges(t, options{})
	p.progressEvery = 20 * time.Millisecond
	url := p.serve() + "/v1/changes"
	addSet(feed, 1000, 0, "old", "1")
	lines, events := p.follow(url), p.follow(url+"?key=b", "Accept: text/event-stream")
	wantLines(t, lines, `{"position":"1000"}`+"\n")
	wantLines(t, events, "id: 1000\n\n")
	addSet(feed, 1001, 0, "a", "1")
	addSet(feed, 1002, 0, "b", "2")
	feed.Replaced(2000)
	readUntil := func(r *bufio.Reader, want string) { // skips earlier progress lines
		t.Helper()
		for {
			line, err := r.ReadString('\n')
			if err != nil {
				t.Fatalf("%v before %s", err, want)
			}
			if line == want {
				return
			}
		}
	}
	readUntil(lines, changeJSON(1001, 0, `"a"`, `"1"`))
	readUntil(lines, changeJSON(1002, 0, `"b"`, `"2"`))
	readUntil(lines, `{"code":"GAP","message":"this node does not have all changes after 1002; it has those after 2000","first":"2000"}`+"\n")
	readUntil(events, "id: 1002.0\n")
	readUntil(events, "data: "+changeJSON(1002, 0, `"b"`, `"2"`))
	readUntil(events, "event: gap\n")
	for _, r := range []*bufio.Reader{lines, events} { // the streams have ended
		for {
			if _, err := r.ReadString('\n'); err != nil {
				break
			}
		}
	}
}

func TestReadersOfChangesAreBounded(t *testing.T) {
	t.Parallel()
	p, _ := startWithChanges(t, options{})
	p.changeReaders.Store(maxChangeReaders)
	p.run([]step{{request: "GET /v1/changes", code: 503, want: "~too many readers"}})
}

func TestLongChangesAreTheSameInPieces(t *testing.T) {
	t.Parallel()
	p, feed := startWithChanges(t, options{})
	addSet(feed, 1000, 0, "old", "1")
	lines := p.follow(p.serve() + "/v1/changes")
	for i, unit := range []string{"", "v", "€", "\x01\" ", "\xff12345"} {
		value := strings.Repeat(unit, 100_001)
		addSet(feed, uint64(1001+i), 0, "k", value)
		wantLines(t, lines, changeJSON(1001+i, 0, `"k"`, encoded(json.Marshal(jsonText([]byte(value))))))
	}
}

// stalledWriter is the connection of a client that does not read.
type stalledWriter struct {
	*httptest.ResponseRecorder
	onWrite func()
}

func (w stalledWriter) Write(p []byte) (int, error) {
	w.onWrite()
	return 0, os.ErrDeadlineExceeded
}

func TestASlowReaderCountsTheChangesThatItsFilterHides(t *testing.T) {
	t.Parallel()
	const hiddenBytes = 3 << 20
	p, feed := startWithChanges(t, options{})
	addSet(feed, 1000, 0, "old", "1")
	feed.Changed(&fsm.Change{Index: 1001, Event: "set", Key: []byte("a")})
	feed.Changed(&fsm.Change{Index: 1001, Number: 1, Event: "set", Key: make([]byte, hiddenBytes)})
	feed.Reached(1001)
	feed.Sync()
	var countedBytes int64
	w := stalledWriter{httptest.NewRecorder(), func() { countedBytes = p.clients.Stats().ClientMemoryBytes }}
	r := httptest.NewRequest("GET", "http://127.0.0.1:7379/v1/changes?key=a&after=1000", nil)
	r.RemoteAddr = "127.0.0.1:55555"
	p.handler().ServeHTTP(w, r)
	if w.Code != http.StatusOK || countedBytes < hiddenBytes {
		t.Errorf("status %d: %d bytes count", w.Code, countedBytes)
	}
}
