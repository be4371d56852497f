package transfer

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"redoubt/fsm"
	"redoubt/replica/changes"
	"redoubt/resp"
)

// feedSource reads the feed of changes of a cluster, from one node at a time.
type feedSource struct {
	link
	taken   position         // after the last update
	reading changes.Position // may be inside a log entry
	open    []dbCommand      // the changes of that entry so far
	openMs  int64            // the time of that entry; 0 if there is none

	// lacking has the nodes that miss some of the next changes, since a time.
	lacking      map[string]bool
	lackingSince time.Time
	gapEnd       int64 // no node has all changes up to this index
}

const (
	feedCount = 5000 // changes per reply
	// gapPatience is how long a node may be down that could have the changes that the others miss.
	gapPatience = time.Minute
)

func newFeedSource(p *process) *feedSource {
	s := &feedSource{link: link{process: p, Server: p.Source}}
	s.accept = func(found info) error {
		if !found.isRedoubt() {
			return refuse("this is no node of redoubt: check --addr")
		}
		err := found.sameCluster(s.info)
		if err == nil {
			others := slices.DeleteFunc(found.members(), func(addr string) bool {
				return slices.Contains(p.Source.Addrs, addr)
			})
			s.Addrs = slices.Concat(p.Source.Addrs, others)
		}
		return err
	}
	return s
}

func (s *feedSource) client() *link { return &s.link }

func (s *feedSource) check() error {
	if _, err := retry(&s.link, s.head); err != nil {
		return err
	}
	rights := readRights
	if s.CutOver != nil && s.Pause != 0 {
		rights += ", REDOUBT STATUS, " + pauseRights
	}
	return s.checkRights(rights, FollowKey)
}

func (s *feedSource) stop() { s.open = nil }

func (s *feedSource) relation(at position) (relation, error) {
	head, timeMs, err := s.locate(at.offset)
	switch {
	case at.history != s.info.history():
		return isOther, err
	case at.offset > head, timeMs != 0 && at.timeMs != 0 && timeMs != at.timeMs:
		return isOlder, err
	case at.offset < s.gapEnd:
		return hasGap, err
	}
	return continues, err
}

// locate returns the end of the log, and lastChangeMs for an index. That is 0 if the log is shorter.
func (s *feedSource) locate(index int64) (head, timeMs int64, err error) {
	err = s.insist(func() (err error) {
		if head, err = s.head(); err == nil && index <= head {
			timeMs, err = s.lastChangeMs(index)
		}
		return err
	})
	return head, timeMs, err
}

func (s *feedSource) head() (int64, error) {
	// The linearizable read makes the node apply all confirmed writes.
	if _, err := s.demand([]string{"DBSIZE"}); err != nil {
		return 0, err
	}
	replies, err := s.demand([]string{"REDOUBT", "CHANGES", "AFTER", "$"})
	if hasNoFeed(err) && !s.allLack() {
		return 0, temporary{err}
	}
	if err != nil {
		return 0, err
	}
	p, err := changes.ParsePosition(at(replies[0], 0).Str)
	return int64(p.Index), err
}

// lastChangeMs returns the time of the last change up to a log entry. It is -1 if there was none, and 0
// if the node does not know. The feed can only be read forwards, so this is a binary search. It begins
// near the end.
func (s *feedSource) lastChangeMs(index int64) (timeMs int64, err error) {
	timeMs = -1
	for low, high, step := int64(0), index, int64(1); low < high; step = min(2*step, index) {
		after := max(high-step, (low+high)/2)
		page, err := s.pageAfter(after, high)
		if err != nil {
			return 0, err
		}
		change := at(at(page, 1), 0)
		switch found := indexOf(at(change, 0)); {
		case page.Err() != nil: // a gap
			low, timeMs = after+1, 0
		case found > after && found <= high:
			low, timeMs = found, at(change, 1).Int
		default:
			high = after
		}
	}
	return timeMs, nil
}

// pageAfter asks for the first change after a log entry. If the page is empty, there is none up to last.
func (s *feedSource) pageAfter(index, last int64) (resp.Value, error) {
	ask := []string{"REDOUBT", "CHANGES", "AFTER", decimal(index), "COUNT", "1"}
	// The second request waits, because a node writes its feed some milliseconds after its log.
	for _, command := range [][]string{ask, append(ask, "BLOCK", "1000")} {
		replies, err := s.exchange(command)
		if err != nil {
			return resp.Value{}, err
		}
		if page := replies[0]; page.Err() != nil || len(at(page, 1).Array) > 0 || indexOf(at(page, 0)) >= last {
			return page, nil
		}
	}
	return resp.Value{}, temporary{errors.New("the feed of the node is behind its log")}
}

// indexOf returns the log index of a position in a reply, or 0.
func indexOf(v resp.Value) int64 {
	p, _ := changes.ParsePosition(v.Str)
	return int64(p.Index)
}

func hasNoFeed(err error) bool { return errors.Is(err, resp.ErrorReply(resp.ErrNoChanges)) }

func (s *feedSource) snapshot(into *spool) (*io.SectionReader, error) {
	return retry(&s.link, func() (*io.SectionReader, error) {
		defer s.close() // the node closes the connection after the file
		if _, err := s.demand([]string{"REPLCONF", "capa", "eof", "rdb-only", "1"}); err != nil {
			return nil, err
		}
		if err := s.askForDialect(); err != nil {
			return nil, err
		}
		if err := s.send([]string{"SYNC"}); err != nil {
			return nil, err
		}
		return s.receiveFile(into)
	})
}

func (s *feedSource) askForDialect() error {
	if s.Dialect == nil {
		return nil
	}
	_, err := s.demand([]string{"REPLCONF", "rdb-dialect", string(*s.Dialect)})
	if resp.ErrorCode(err) == "ERR" {
		return refuse("the node cannot write a file for this server (%v): it needs this version of redoubt", err)
	}
	return err
}

func (s *feedSource) snapshotAt(fields map[string]string) (position, error) {
	at := position{history: fields[fsm.HistoryInfo], offset: number(fields[fsm.PositionInfo])}
	if at.history != s.info.history() {
		return at, refuse("%s does not say whose data it has sent: it needs this version of redoubt", s.addr)
	}
	var err error
	if _, at.timeMs, err = s.locate(at.offset); err != nil {
		return at, err
	}
	return at, s.seek(at)
}

func (s *feedSource) seek(at position) error {
	s.taken, s.reading, s.open, s.openMs, s.lacking = at, changes.EndOf(uint64(at.offset)), nil, 0, nil
	return nil
}

func (s *feedSource) next(wait time.Duration) (u update, err error) {
	page, err := retry(&s.link, func() (resp.Value, error) {
		replies, err := s.demand([]string{"REDOUBT", "CHANGES", "AFTER", s.reading.In(s.taken.history),
			"COUNT", strconv.Itoa(feedCount), "BLOCK", decimal(max(wait.Milliseconds(), 1))})
		switch lacks := resp.ErrorCode(err) == "GAP" || hasNoFeed(err); {
		case err == nil:
			s.lacking = nil
			return replies[0], nil
		case lacks && s.allLack():
			s.gapEnd = s.taken.offset + 1
			err = errRestart
		case lacks, resp.ErrorCode(err) == "OOM":
			err = temporary{err} // another node may have them, or the memory for them
		}
		return resp.Value{}, err
	})
	if err != nil {
		return u, err
	}
	return s.take(page)
}

// allLack records that this node misses changes, and reports whether all nodes do.
func (s *feedSource) allLack() bool {
	if s.lacking == nil {
		s.lacking, s.lackingSince = map[string]bool{}, s.World.Now()
	}
	s.lacking[s.info["raft_node_id"]] = true
	return len(s.lacking) >= len(s.info.members()) || s.since(s.lackingSince) > gapPatience
}

// take returns the changes of all complete log entries.
func (s *feedSource) take(page resp.Value) (u update, err error) {
	upTo, err := changes.ParsePosition(at(page, 0).Str)
	if err != nil {
		return u, err
	}
	end := upTo.Index
	if upTo != changes.EndOf(end) {
		end--
	}
	if int64(end) > s.taken.offset {
		u.commands, s.open = s.open, nil
		s.taken.timeMs, s.openMs = cmp.Or(s.openMs, s.taken.timeMs), 0
	}
	for _, change := range at(page, 1).Array {
		place, err := changes.ParsePosition(at(change, 0).Str)
		if err != nil {
			return u, err
		}
		if place.Index > end {
			s.openMs = at(change, 1).Int
		} else {
			s.taken.timeMs = at(change, 1).Int
		}
		c := dbCommand{db: int(at(change, 2).Int)}
		for _, arg := range at(change, 5).Array {
			c.args = append(c.args, arg.Str)
		}
		switch {
		case c.args == nil: // the change before includes this one
		case len(c.args) > 1 && c.args[1] == FollowKey: // the cluster is a target itself
		case place.Index > end:
			s.open = append(s.open, c)
		default:
			u.commands = append(u.commands, c)
		}
	}
	s.reading, s.taken.offset = upTo, max(s.taken.offset, int64(end))
	u.end = s.taken
	return u, nil
}

// eachNode calls visit with a link to each member, and returns all errors.
func (s *feedSource) eachNode(visit func(*link) error) error {
	now, err := s.askInfo()
	if err != nil {
		return err
	}
	for _, addr := range now.members() {
		node := link{
			process: s.process,
			Server:  s.Server,
			accept:  func(found info) error { return found.sameCluster(now) },
		}
		node.Addrs = []string{addr}
		err = errors.Join(err, node.tryThrice(visit))
		node.close()
	}
	return err
}

// hold pauses each node, because CLIENT PAUSE applies only to the node that receives it.
func (s *feedSource) hold(pause time.Duration) (head int64, canRead bool, err error) {
	if pause != 0 {
		err = s.eachNode(func(node *link) error {
			_, err := node.demand([]string{"CLIENT", "PAUSE", decimal(pause.Milliseconds()), "WRITE"})
			return err
		})
		if err != nil {
			return 0, false, refuse("not all nodes hold back writes: %v. Start or remove such nodes, or stop the clients that write and use --pause 0", err)
		}
	}
	if err := s.eachNode(settle); err != nil && pause != 0 {
		return 0, false, fmt.Errorf("%w: %w", errNotQuiet, err)
	}
	head, err = retry(&s.link, s.head)
	return head, true, err
}

// settle waits until a node has answered all writes that it has accepted.
func settle(node *link) error {
	for began := node.World.Now(); node.since(began) < 300*time.Millisecond; node.World.Sleep(2 * time.Millisecond) {
		replies, err := node.demand([]string{"REDOUBT", "STATUS"})
		if err != nil {
			return err
		}
		var page struct{ Pending int }
		if err := json.Unmarshal([]byte(replies[0].Str), &page); err != nil || page.Pending == 0 {
			return err
		}
	}
	return errors.New("the node still has writes in progress")
}

func (s *feedSource) unhold() { _ = s.eachNode((*link).unpause) }
