package web

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"time"
	"unicode/utf8"

	"redoubt/changes"
	"redoubt/fsm"
)

// changeStream writes changes as lines of JSON or as Server-Sent Events.
type changeStream struct {
	w       http.ResponseWriter
	rc      *http.ResponseController
	request *changesRequest
	history func() string // for positions; a new cluster gets it while the stream runs
	out     bytes.Buffer
}

// changesPieceBytes is how much a reader must receive within bodyTimeout.
const changesPieceBytes = 64 << 10

func newChangeStream(w http.ResponseWriter, q *changesRequest, history func() string) *changeStream {
	h := w.Header()
	h.Set("Content-Type", "application/x-ndjson")
	if q.events {
		h.Set("Content-Type", "text/event-stream")
	}
	h.Set("Redoubt-Position", q.after.In(history()))
	h.Set("Cache-Control", "no-store")
	h.Set("X-Accel-Buffering", "no") // nginx must not buffer
	st := &changeStream{w: w, rc: http.NewResponseController(w), request: q, history: history}
	_ = st.rc.SetReadDeadline(time.Time{}) // the reader sends nothing more
	return st
}

// changeLine is a change in JSON.
type changeLine struct {
	Position string `json:"position"`
	TimeMs   int64  `json:"time_ms"`
	DB       int    `json:"db"`
	Event    string `json:"event"`
	Key      any    `json:"key"`     // null: the change is about the whole database
	Command  []any  `json:"command"` // null: the command of the previous change also made this one
}

// jsonText returns a string, or an object with the bytes if they are not valid UTF-8.
func jsonText(b []byte) any {
	switch {
	case b == nil:
		return nil
	case utf8.Valid(b):
		return string(b)
	}
	return struct {
		Base64 []byte `json:"base64"`
	}{b}
}

// add adds changes. It returns false if the reader has as many as it requested.
func (st *changeStream) add(found []fsm.Change) bool {
	for i := range found {
		c := &found[i]
		line := changeLine{Position: changes.PositionOf(c).In(st.history()), TimeMs: c.TimeMs, DB: c.DB, Event: c.Event, Key: jsonText(c.Key)}
		for _, arg := range c.Command {
			line.Command = append(line.Command, jsonText(arg))
		}
		st.addLine(line.Position, "", line)
		if st.request.count--; st.request.count == 0 {
			return false
		}
	}
	return true
}

// addProgress adds a position from which the reader can continue.
func (st *changeStream) addProgress(at changes.Position) {
	if st.request.events {
		fmt.Fprintf(&st.out, "id: %s\n\n", at.In(st.history())) // sets the ID without an event
		return
	}
	fmt.Fprintf(&st.out, "{\"position\":%q}\n", at.In(st.history()))
}

// addGap adds the error that ends the stream.
func (st *changeStream) addGap(err error) { st.addLine("", "gap", gap(err, st.history())) }

func (st *changeStream) addLine(id, event string, line any) {
	if st.request.events {
		if event != "" {
			fmt.Fprintf(&st.out, "event: %s\n", event)
		}
		if id != "" {
			fmt.Fprintf(&st.out, "id: %s\n", id)
		}
		st.out.WriteString("data: ")
	}
	e := json.NewEncoder(&st.out)
	e.SetEscapeHTML(false)
	if err := e.Encode(line); err != nil {
		panic(fmt.Sprintf("web: a change cannot be encoded as JSON: %v", err))
	}
	if st.request.events {
		st.out.WriteByte('\n')
	}
}

// send writes what was added.
func (st *changeStream) send() error {
	for {
		_ = st.rc.SetWriteDeadline(time.Now().Add(bodyTimeout)) // unsupported without a socket
		if _, err := st.w.Write(st.out.Next(changesPieceBytes)); err != nil {
			return err
		}
		if st.out.Len() > 0 {
			continue
		}
		st.out = bytes.Buffer{} // releases a large buffer
		return st.rc.Flush()
	}
}
