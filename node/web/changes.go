package web

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"redoubt/fsm"
	"redoubt/replica/batch"
	"redoubt/replica/changes"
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
	feed    *changes.Feed
	after   changes.Position
	history string // of after; "" = not named
	filter  changes.Filter
	count   int
	events  bool // as Server-Sent Events
}

// serveChanges sends changes from a position on, until the reader disconnects.
func (s *Server) serveChanges(w http.ResponseWriter, r *http.Request) *problem {
	user, p := s.authorizeKey(r)
	if p == nil {
		user, p = s.authorizeConfirmed(r, batch.ReadsLinearizable)
	}
	if p == nil {
		p = fromError(s.config.Server.MayReadChanges(user, []int{0}))
	}
	if p != nil {
		return p
	}
	q, p := s.parseChanges(r)
	if p != nil {
		return p
	}
	if err := s.config.Server.MayReadChanges(user, q.filter.Databases); err != nil {
		return fromError(err)
	}
	defer s.changeReaders.Add(-1)
	if s.changeReaders.Add(1) > maxChangeReaders {
		return unavailable("TOOMANY", "too many readers of /v1/changes")
	}
	q.filter.MustStop = func() bool { return r.Context().Err() != nil }
	if err := s.config.Server.CheckPosition(q.feed, q.after, q.history, q.filter.MustStop); err != nil {
		return feedProblem(err, s.config.Server.PositionHistory())
	}
	reader := s.config.Server.ReadChanges(q.feed, q.after, q.filter)
	defer reader.Free()
	found, _, err := reader.Next() // an error can still be the whole response
	if err != nil {
		return feedProblem(err, s.config.Server.PositionHistory())
	}
	st := s.newChangeStream(w, q)
	if r.Method == http.MethodHead {
		return nil
	}
	st.buffers = s.buffersOf(w, r)
	for wantsMore := true; wantsMore && err == nil && s.config.Server.MayReadChanges(user, q.filter.Databases) == nil; {
		st.holdSource(reader.KeptBytes())
		wantsMore = st.add(found)
		reader.Free()
		err = st.send()
		st.holdSource(0)
		if err == nil && wantsMore {
			found, err = s.nextChanges(r.Context(), reader, st)
		}
	}
	return nil
}

// nextChanges waits for changes. If there are none for progressEvery, it adds the position to the
// stream.
func (s *Server) nextChanges(ctx context.Context, reader *changes.Reader, st *changeStream) ([]fsm.Change, error) {
	quiet, cancel := context.WithTimeout(ctx, s.progressEvery)
	defer cancel()
	for {
		found, isMore, err := reader.Next()
		if errors.Is(err, changes.ErrNoMemory) || errors.Is(err, changes.ErrOff) {
			return nil, err // the client connects again, and may get the error as a response
		}
		if err != nil {
			st.addLine("event: gap", feedProblem(err, st.history()))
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
	if s.config.Node.Recent().Loading != nil {
		return nil, feedProblem(resp.ErrorReply(resp.ErrLoading), "")
	}
	feed := s.config.Server.Changes()
	if feed == nil {
		p := feedProblem(changes.ErrOff, "")
		p.status = http.StatusNotFound
		return nil, p
	}
	q := &changesRequest{
		feed: feed, after: feed.Now(), count: math.MaxInt,
		events: strings.Contains(r.Header.Get("Accept"), eventStream),
	}
	query, p := parameters(r)
	if p != nil {
		return nil, p
	}
	var err error
	// A browser that connects again repeats the original URL.
	if after := cmp.Or(r.Header.Get("Last-Event-ID"), query["after"], "$"); after != "$" {
		if q.after, q.history, err = changes.ParsePositionIn(after); err != nil {
			return nil, badRequest("after: %v", err)
		}
	}
	for name, value := range query {
		switch name {
		case "after":
		case "key":
			q.filter.Key = []byte(value)
		case "db":
			db, p := s.parseDB(value)
			if p != nil {
				return nil, p
			}
			q.filter.Databases = []int{db}
		case "count":
			if q.count, err = strconv.Atoi(value); err != nil || q.count < 1 {
				return nil, badRequest("count: %q is not a number above 0", value)
			}
		default:
			return nil, badRequest("%s has no parameter %q", r.URL.Path, name)
		}
	}
	return q, nil
}

// feedProblem says why changes cannot be read: the node refuses it, or there is a gap.
func feedProblem(err error, history string) *problem {
	if reply, ok := errors.AsType[resp.ErrorReply](err); ok {
		p := fromError(reply)
		p.Executed = ""
		return p
	}
	p := newProblem(http.StatusGone, "GAP", "%v", err)
	if g, ok := errors.AsType[*changes.GapError](err); ok {
		p.Message, p.First = g.In(history), g.First.In(history)
	}
	return p
}
