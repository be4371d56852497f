package web

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"unicode/utf8"

	"redoubt/fsm"
	"redoubt/replica/changes"
)

// changeStream writes changes as lines of JSON or as Server-Sent Events.
type changeStream struct {
	*stream
	request *changesRequest
	history func() string // for positions; a new cluster gets it while the stream runs
}

func (s *Server) newChangeStream(w http.ResponseWriter, q *changesRequest) *changeStream {
	contentType := "application/x-ndjson"
	if q.events {
		contentType = eventStream
	}
	history := func() string { return cmp.Or(q.history, s.config.Server.PositionHistory()) }
	w.Header().Set("Redoubt-Position", q.after.In(history()))
	return &changeStream{newStream(w, contentType, bodyTimeout), q, history}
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
		line := changeLine{
			Position: changes.PositionOf(c).In(st.history()), TimeMs: c.TimeMs,
			DB: c.DB, Event: c.Event, Key: jsonText(c.Key),
		}
		for _, arg := range c.Command {
			line.Command = append(line.Command, jsonText(arg))
		}
		st.addLine("id: "+line.Position, line)
		st.request.count--
		if st.request.count == 0 {
			return false
		}
	}
	return true
}

// addProgress adds a position from which the reader can continue.
func (st *changeStream) addProgress(at changes.Position) {
	if st.request.events {
		fmt.Fprintf(st, "id: %s\n\n", at.In(st.history())) // sets the ID without an event
		return
	}
	fmt.Fprintf(st, "{\"position\":%q}\n", at.In(st.history()))
}

// addLine adds a line of JSON. field is the other line of its Server-Sent Event.
func (st *changeStream) addLine(field string, line any) {
	if st.request.events {
		st.WriteString(field + "\ndata: ")
	}
	e := json.NewEncoder(st)
	e.SetEscapeHTML(false)
	if err := e.Encode(line); err != nil {
		panic(fmt.Sprintf("web: a change cannot be encoded as JSON: %v", err))
	}
	if st.request.events {
		st.WriteByte('\n')
	}
}
