package transfers

import (
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"redoubt/fsm"
	"redoubt/replica/changes"
	"redoubt/resp"
)

// replication is what a server tells others about its changes.
type replication struct {
	history  string
	previous string         // the history before the last restart
	past     map[string]int // all earlier histories, each with the offset up to which it is shared
	feed     []fsm.Change

	stream      []byte
	streamDB    int // selected in the stream; -1: none
	backlogFrom int
	pingedAt    time.Time
}

// offset returns the position after all changes.
func (s *server) offset() int {
	if s.isRedis {
		return len(s.stream)
	}
	return len(s.log)
}

// branch forgets everything after the first entries of the log.
func (s *server) branch(entries int) {
	if entries == 0 {
		s.log, s.replication = nil, replication{past: map[string]int{}, streamDB: -1}
		return
	}
	if entries < len(s.log) {
		s.log, s.stream, s.feed = s.log[:entries], s.stream[:s.log[entries-1].streamEnd], s.feed[:s.feedAfter(changes.EndOf(uint64(entries)))]
	}
	s.previous, s.past[s.history] = s.history, s.offset()
	for history, end := range s.past {
		s.past[history] = min(end, s.offset())
	}
	s.streamDB, s.backlogFrom = -1, min(s.backlogFrom, len(s.stream))
}

// propagate adds the changes of an entry to the replication stream.
func (s *server) propagate(made []fsm.Change) {
	if !s.isRedis {
		return
	}
	made = slices.DeleteFunc(slices.Clone(made), func(c fsm.Change) bool { return c.Command == nil })
	if len(made) > 1 {
		s.stream = resp.AppendCommand(s.stream, "MULTI")
	}
	for _, c := range made {
		if c.DB != s.streamDB {
			s.stream, s.streamDB = resp.AppendCommand(s.stream, "SELECT", fmt.Sprint(c.DB)), c.DB
		}
		s.stream = resp.AppendCommand(s.stream, c.Command...)
	}
	if len(made) > 1 {
		s.stream = resp.AppendCommand(s.stream, "EXEC")
	}
}

func (s *server) ping() {
	if now := s.w.now; s.isRedis && now.Sub(s.pingedAt) >= time.Second && !now.Before(s.nodes[0].pausedUntil) {
		s.stream, s.pingedAt = resp.AppendCommand(s.stream, "PING"), now
	}
}

func (s *server) backlogStart() int { return max(s.backlogFrom, len(s.stream)-s.w.backlog) }

// sync implements SYNC and PSYNC.
func (c *session) sync(args [][]byte) (reply []byte) {
	s := c.s
	if len(args) == 3 {
		history, from := string(args[1]), number(args[2])-1
		isShared := history == s.history || history == s.previous && from <= s.past[history]
		if s.isRedis && isShared && from >= s.backlogStart() && from <= len(s.stream) {
			c.sent = from
			return fmt.Appendf(nil, "+CONTINUE %s\r\n", s.history)
		}
		reply = fmt.Appendf(nil, "\n+FULLRESYNC %s %d\r\n\n", s.history, len(s.stream))
	}
	file, mark := s.rdb(), strings.Repeat("e0f", 14)[:40]
	s.w.noteSnapshot(c.p, s, file)
	c.isEnded = !s.isRedis
	if s.isRedis {
		c.sent, s.streamDB = len(s.stream), -1
	}
	c.awaitsAck = !s.isRedis || s.w.chance(0.5)
	if c.awaitsAck {
		return fmt.Appendf(reply, "$EOF:%s\r\n%s%[1]s", mark, file)
	}
	return fmt.Appendf(reply, "$%d\r\n%s", len(file), file)
}

// streamed returns the next bytes for a replica.
func (c *session) streamed() []byte {
	if c.sent < 0 || c.awaitsAck {
		return nil
	}
	next := c.s.stream[c.sent:]
	if c.s.w.chance(0.2) {
		next = next[:c.s.w.rng.IntN(len(next)+1)]
	}
	c.sent += len(next)
	return next
}

func (s *server) feedAfter(p changes.Position) int {
	return sort.Search(len(s.feed), func(i int) bool { return changes.PositionOf(&s.feed[i]).Compare(p) > 0 })
}

// changes implements REDOUBT CHANGES AFTER position [COUNT n BLOCK ms].
func (c *session) changes(args [][]byte) (reply []byte, isAnswered bool) {
	s, w := c.s, c.s.w
	next := changes.EndOf(uint64(len(s.log)))
	first := changes.EndOf(max(c.node.feedFrom, uint64(max(len(s.log)-w.retention, 0))))
	after, history, err := changes.ParsePositionIn(string(args[3]))
	switch {
	case s.isRedis:
		return errorReply(resp.UnknownCommand(args)), true
	case err != nil: // $
		w.noteHead(c.p, s)
		after = next
	case after.Compare(first) < 0 || after.Compare(next) > 0 || history != "" && history != s.history:
		return errorReply(resp.Gap((&changes.GapError{After: after, First: first}).In(s.history))), true
	}
	found := s.feed[s.feedAfter(after):]
	if len(found) == 0 && len(args) == 8 && w.now.Sub(c.arrivedAt).Milliseconds() < int64(number(args[7])) {
		return nil, false
	}
	if len(found) >= w.feedCount {
		found = found[:w.feedCount]
		next = changes.PositionOf(&found[len(found)-1])
	}
	reply = resp.AppendArray(resp.AppendBulkString(resp.AppendArray(nil, 2), next.In(s.history)), len(found))
	for _, change := range found {
		reply = resp.AppendBulkString(resp.AppendArray(reply, 6), changes.PositionOf(&change).In(s.history))
		reply = resp.AppendInt(resp.AppendInt(reply, change.TimeMs), int64(change.DB))
		reply = resp.AppendBulk(resp.AppendBulkString(reply, change.Event), change.Key)
		if change.Command == nil {
			reply = resp.AppendNull(reply, 2)
		} else {
			reply = resp.AppendCommand(reply, change.Command...)
		}
	}
	return reply, true
}
