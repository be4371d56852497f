package web

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"redoubt/changes"
	"redoubt/fsm"
	"redoubt/replica"
	"redoubt/resp"
)

const (
	// maxChangeReaders limits the streams of /v1/changes.
	maxChangeReaders = 64
	// progressEvery is how often a stream without changes sends its position.
	progressEvery = 10 * time.Second
)

// changesRequest has the parameters of a request for /v1/changes.
type changesRequest struct {
	after   changes.Position
	history string // of after; "" = not named
	filter  changes.Filter
	count   int
	events  bool // as Server-Sent Events
}

// serveChanges sends changes from a position on, until the reader disconnects.
func (s *Server) serveChanges(w http.ResponseWriter, r *http.Request) {
	user, p := s.admitKey(r)
	if p == nil {
		user, p = s.admitConfirmed(r, replica.ReadsLinearizable)
	}
	if p == nil {
		p = s.mayReadChanges(user, []int{0})
	}
	if p != nil {
		p.write(w, r)
		return
	}
	q, p := s.parseChanges(r)
	if p == nil {
		p = s.mayReadChanges(user, q.filter.Databases)
	}
	if p != nil {
		p.write(w, r)
		return
	}
	if s.changeReaders.Add(1) > maxChangeReaders {
		p = &problem{status: http.StatusServiceUnavailable, Code: "TOOMANY", Message: "too many readers of /v1/changes"}
	}
	defer s.changeReaders.Add(-1)
	if p == nil {
		p = s.checkPosition(q)
	}
	if p != nil {
		p.write(w, r)
		return
	}
	reader := s.config.Changes.Read(q.after, q.filter)
	found, _, err := reader.Next() // an error can still be the whole response
	if err != nil {
		gap(err, s.config.Server.PositionHistory()).write(w, r)
		return
	}
	st := newChangeStream(w, q, func() string { return cmp.Or(q.history, s.config.Server.PositionHistory()) })
	if r.Method == http.MethodHead {
		return
	}
	buffers := s.buffersOf(w, r)
	defer buffers.Hold(0)
	for wantsMore := true; wantsMore && err == nil && s.mayReadChanges(user, q.filter.Databases) == nil; {
		wantsMore = st.add(found)
		buffers.Hold(st.out.Len())
		if err = st.send(); err == nil && wantsMore {
			found, err = s.nextChanges(r.Context(), reader, st)
		}
	}
}

func (s *Server) checkPosition(q *changesRequest) *problem {
	err := s.config.Server.CheckPosition(q.after, q.history)
	if reply, ok := errors.AsType[resp.ErrorReply](err); ok {
		p := fromError(reply)
		p.Executed = ""
		return p
	} else if err != nil {
		return gap(err, s.config.Server.PositionHistory())
	}
	return nil
}

func (s *Server) mayReadChanges(user uint64, databases []int) *problem {
	return forbidden(s.config.Server.MayReadChanges(user, databases))
}

// nextChanges waits for changes. If there are none for progressEvery, it adds the position to the
// stream.
func (s *Server) nextChanges(ctx context.Context, reader *changes.Reader, st *changeStream) ([]fsm.Change, error) {
	quiet, cancel := context.WithTimeout(ctx, s.progressEvery)
	defer cancel()
	for {
		found, isMore, err := reader.Next()
		if err != nil {
			st.addGap(err)
			return nil, errors.Join(err, st.send())
		}
		if len(found) > 0 {
			return found, nil
		}
		if !isMore {
			err = reader.Await(quiet)
		}
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err != nil || quiet.Err() != nil:
			st.addProgress(reader.At())
			return nil, nil
		}
	}
}

func (s *Server) parseChanges(r *http.Request) (*changesRequest, *problem) {
	feed := s.config.Changes
	if feed == nil {
		p := fromError(resp.ErrorReply(resp.ErrNoChanges))
		p.status, p.Executed = http.StatusNotFound, ""
		return nil, p
	}
	if s.config.Node.Recent().Loading != nil {
		p := fromError(resp.ErrorReply(resp.ErrLoading))
		p.Executed = ""
		return nil, p
	}
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, badRequest("invalid percent-encoding of the parameters: %v", err)
	}
	q := &changesRequest{
		after: feed.Now(), count: math.MaxInt, events: strings.Contains(r.Header.Get("Accept"), "text/event-stream"),
	}
	after := query.Get("after")
	if id := r.Header.Get("Last-Event-ID"); id != "" {
		after = id // a browser that connects again repeats the original URL
	}
	if after != "" && after != "$" {
		if q.after, q.history, err = changes.ParsePositionIn(after); err != nil {
			return nil, badRequest("after: %v", err)
		}
	}
	for name, values := range query {
		value := values[0]
		n, err := strconv.Atoi(value)
		switch {
		case len(values) > 1:
			return nil, badRequest("%s is given twice", name)
		case name == "after":
		case name == "key":
			q.filter.Key = []byte(value)
		case name == "db":
			if databases := s.config.Server.Settings().Databases; err != nil || n < 0 || n >= databases {
				return nil, badRequest("db: %q is not a number from 0 to %d", value, databases-1)
			}
			q.filter.Databases = []int{n}
		case name == "count":
			if err != nil || n < 1 {
				return nil, badRequest("count: %q is not a number above 0", value)
			}
			q.count = n
		default:
			return nil, badRequest("%s has no parameter %q", r.URL.Path, name)
		}
	}
	return q, nil
}

func gap(err error, history string) *problem {
	p := &problem{status: http.StatusGone, Code: "GAP", Message: err.Error()}
	if g, ok := errors.AsType[*changes.GapError](err); ok {
		p.Message, p.First = g.In(history), g.First.In(history)
	}
	return p
}
