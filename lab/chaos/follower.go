package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"redoubt/internal/await"
	"redoubt/lab/cluster"
	"redoubt/lab/probe"
	"redoubt/replica/changes"
	"redoubt/resp"
)

// follower reads the change feed from its first change. If its node fails, and sometimes without a
// reason, it continues at another node. It executes the commands of the changes in its own copy of
// the keyspace, so lost, repeated or reordered changes lead to a difference.
type follower struct {
	*notes
	caller
	rng    *rand.Rand
	after  string           // position from which to continue
	last   changes.Position // position of the newest change
	copied *keyspaceCopy
	// atOnce has the queue elements that were pushed and popped by the same log entry, because a client
	// was waiting for them.
	atOnce   map[string]bool
	pushedAt map[string]uint64 // log index of the push, by element
	values   map[string]int    // how often each value was written in this round
	began    changes.Position  // position at the start of the round
	round    []seenChange
}

const (
	// changesBlock is how long a node waits for changes before it replies that there are none.
	changesBlock = 100 * time.Millisecond
	// changesPatience is the time without a reply after which the node counts as failed.
	changesPatience = time.Second
	// maxPage limits the changes in a reply. It is small, so that the changes of one log entry are often
	// in several replies.
	maxPage = 100
)

// Counts of the follower.
const seenChanges, moves, gapsTold = "seen", "moves to another node", "gaps told"

func newFollower(seed uint64) *follower {
	f := &follower{
		notes:  newNotes("changes", WrongChanges),
		rng:    rand.New(rand.NewPCG(seed, 1)),
		after:  "0",
		copied: newCopy(),
	}
	f.counts = map[string]int{seenChanges: 0, moves: 0, gapsTold: 0}
	f.forget()
	return f
}

// forget begins a round. Each round has its own queue and values.
func (f *follower) forget() {
	f.atOnce, f.pushedAt, f.values = map[string]bool{}, map[string]uint64{}, map[string]int{}
	f.began, f.round = f.last, nil
}

func (f *follower) run(ctx context.Context, all clients) {
	f.Nodes = withFeed(all.nodes)
	f.forget()
	defer f.Disconnect()
	for ctx.Err() == nil {
		if f.rng.IntN(50) == 0 {
			f.Next()
			f.counts[moves]++
		}
		if !f.read() {
			_ = await.Time(ctx, probe.RefusedPause)
		}
	}
}

// read receives the next changes. It returns false if the node did not reply with changes.
func (f *follower) read() bool {
	node := f.At
	v, out := f.Command(changesPatience, "REDOUBT", "CHANGES", "AFTER", f.after,
		"COUNT", strconv.Itoa(1+f.rng.IntN(maxPage)), "BLOCK", strconv.FormatInt(changesBlock.Milliseconds(), 10))
	if out.Result != probe.Acknowledged {
		if strings.HasPrefix(out.Why, "GAP ") {
			f.counts[gapsTold]++
		} else if out.Result == probe.UnexpectedReply {
			f.mistake("%s", out.Why)
		}
		f.Leave(node)
		f.counts[moves]++
		return false
	}
	for _, change := range v.Array[1].Array {
		f.take(change.Array)
		f.round = append(f.round, seenChange{f.last, changeText(change)})
	}
	f.after = v.Array[0].Str
	return true
}

// take handles a change, which consists of position, time, database, event, key and command.
func (f *follower) take(change []resp.Value) {
	at, err := changes.ParsePosition(change[0].Str)
	next := changes.Position{Index: at.Index}
	if at.Index == f.last.Index {
		next.Number = f.last.Number + 1
	}
	if err != nil || at != next || at.Index < f.last.Index {
		f.mistake("the change at %s follows the one at %s", change[0].Str, f.last)
	}
	f.last = at
	f.counts[seenChanges]++
	if change[5].Null {
		return
	}
	command := probe.Texts(change[5])
	reply, err := f.copied.do(int(change[2].Int), change[1].Int, command...)
	if err != nil {
		f.mistake("the change at %s: %v", at, err)
	}
	f.remember(at.Index, command, reply)
}

// remember records written values, and whether a client was waiting for a queue element.
func (f *follower) remember(index uint64, command []string, reply resp.Value) {
	switch name := strings.ToUpper(command[0]); {
	case name == "SET", name == "GETSET":
		f.values[command[2]]++
	case !isQueue(command[1]):
	case name == "LPUSH", name == "RPUSH":
		for _, element := range command[2:] {
			f.pushedAt[element] = index
		}
	case name == "LPOP", name == "RPOP":
		f.atOnce[reply.Str] = f.pushedAt[reply.Str] == index
	}
}

// catchUp reads all changes up to now. It fails if no working node has them.
func (f *follower) catchUp(ctx context.Context, nodes []*cluster.Node) (now changes.Position, err error) {
	f.Nodes = withFeed(nodes)
	if now, err = f.now(ctx); err != nil {
		return now, err
	}
	gaps := f.counts[gapsTold]
	for {
		after, err := changes.ParsePosition(f.after)
		switch {
		case err != nil:
			return now, err
		case after.Compare(now) >= 0:
			return now, nil
		case f.counts[gapsTold]-gaps > 2*len(nodes):
			return now, fmt.Errorf("no node has the changes after %s", f.after)
		case ctx.Err() != nil:
			return now, fmt.Errorf("there are changes up to %s, but no node returns those after %s", now, f.after)
		}
		f.read()
	}
}

// now returns the position of the newest change.
func (f *follower) now(ctx context.Context) (at changes.Position, err error) {
	err = retry(ctx, func() error {
		v, out := f.Command(changesPatience, "REDOUBT", "CHANGES", "AFTER", "$")
		if out.Result != probe.Acknowledged {
			return fmt.Errorf("REDOUBT CHANGES: %s", out.Why)
		}
		at, err = changes.ParsePosition(v.Array[0].Str)
		return err
	})
	return at, err
}

// verify compares the copy with the keyspace, the changes with the acknowledged writes, and the
// nodes with each other.
func (f *follower) verify(ctx context.Context, c *caller, history []probe.Operation) error {
	defer f.Disconnect()
	f.verifyCopy(ctx, c.Nodes)
	f.verifyValues(history)
	for _, n := range withFeed(c.Nodes) {
		if err := f.audit(ctx, n); err != nil {
			f.mistake("%v", err)
		}
	}
	return nil
}

// verifyValues checks that there is a change for each written value. The copy has only the last
// value of a key.
func (f *follower) verifyValues(history []probe.Operation) {
	for _, op := range history {
		isWrite := op.Verb == probe.Set || op.Verb == probe.GetSet || op.Verb == probe.Swap
		if n := f.values[op.Arg]; isWrite && (n > 1 || n == 0 && op.Known) {
			f.mistake("there are %d changes for %s %s", n, op.Key, op)
		}
	}
}

// verifyCopy compares the copy with the keyspace until they are equal, or differ although no changes
// were made during the comparison.
func (f *follower) verifyCopy(ctx context.Context, nodes []*cluster.Node) {
	err := retry(ctx, func() error {
		before, err := f.catchUp(ctx, nodes)
		if err == nil {
			_, err = compare(ctx, f.Retry, f.copied.read)
		}
		if errors.Is(err, errDifferent) {
			if after, failed := f.now(ctx); failed == nil && after == before {
				f.mistake("after applying all changes up to %s: %v", after, err)
				return nil
			}
		}
		return err
	})
	if err != nil {
		f.mistake("the copy could not be compared: %v", err)
	}
}
