package web

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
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
	return &changeStream{stream: newStream(w, contentType, bodyTimeout), request: q, history: history}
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

// add adds changes. It returns false if the reader has as many as it requested, or has left.
func (st *changeStream) add(found []fsm.Change) bool {
	for i := range found {
		st.addChange(&found[i])
		st.request.count--
		if st.request.count == 0 || st.err != nil {
			return false
		}
	}
	return true
}

// addChange sends a long line in pieces, because JSON can be six times as long as a value. The key is null if the change
// is about the whole database. The command is null if that of the previous change also made this one.
func (st *changeStream) addChange(c *fsm.Change) {
	position := changes.PositionOf(c).In(st.history())
	st.beginLine("id: " + position)
	fmt.Fprintf(st, `{"position":%s,"time_ms":%d,"db":%d,"event":%s,"key":`,
		toJSON(position), c.TimeMs, c.DB, toJSON(c.Event))
	st.addText(c.Key)
	st.WriteString(`,"command":`)
	separator, end := "[", "null}"
	for _, arg := range c.Command {
		if st.err != nil {
			return
		}
		st.WriteString(separator)
		st.addText(arg)
		separator, end = ",", "]}"
	}
	st.WriteString(end)
	st.endLine()
}

// addText adds the JSON of jsonText(b).
func (st *changeStream) addText(b []byte) {
	switch {
	case b == nil:
		st.WriteString("null")
	case utf8.Valid(b):
		st.WriteByte('"')
		for len(b) > 0 {
			n := min(len(b), pieceBytes)
			for n < len(b) && !utf8.RuneStart(b[n]) {
				n++
			}
			quoted := toJSON(string(b[:n]))
			st.addPiece(quoted[1 : len(quoted)-1])
			b = b[n:]
		}
		st.WriteByte('"')
	default:
		st.WriteString(`{"base64":"`)
		for piece := range slices.Chunk(b, 3*pieceBytes) { // so only the last one has padding
			st.addPiece(base64.StdEncoding.AppendEncode(nil, piece))
		}
		st.WriteString(`"}`)
	}
}

func (st *changeStream) addPiece(text []byte) {
	st.Write(text)
	if st.Len() >= pieceBytes {
		_ = st.send() // add sees the error
	}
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
	st.beginLine(field)
	st.Write(toJSON(line))
	st.endLine()
}

func (st *changeStream) beginLine(field string) {
	if st.request.events {
		st.WriteString(field + "\ndata: ")
	}
}

func (st *changeStream) endLine() {
	st.WriteByte('\n')
	if st.request.events {
		st.WriteByte('\n')
	}
}

func toJSON(value any) []byte {
	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	if err := e.Encode(value); err != nil {
		panic(fmt.Sprintf("web: a change cannot be encoded as JSON: %v", err))
	}
	return bytes.TrimSpace(text.Bytes())
}
