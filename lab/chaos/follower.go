package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"redoubt/changes"
	"redoubt/lab/cluster"
	"redoubt/resp"
)

// follower reads the change feed from its first change. If its node fails, and sometimes without a
// reason, it continues at another node. It executes the commands of the changes in its own copy of
// the keyspace, so lost, repeated or reordered changes lead to a difference.
type follower struct {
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
	mistakes []string

	seen, moves, gaps int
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

func newFollower(seed uint64) *follower {
	f := &follower{rng: rand.New(rand.NewPCG(seed, 1)), after: "0", copied: newCopy()}
	f.forget()
	return f
}

// forget begins a round. Each round has its own queue and values.
func (f *follower) forget() {
	f.atOnce, f.pushedAt, f.values = map[string]bool{}, map[string]uint64{}, map[string]int{}
	f.began, f.round = f.last, nil
}

func (f *follower) name() string { return "changes" }

func (f *follower) figures() map[string]int {
	return map[string]int{"seen": f.seen, "moves to another node": f.moves, "gaps told": f.gaps}
}

func (f *follower) run(ctx context.Context, _ int, nodes []*cluster.Node) {
	f.nodes = withFeed(nodes)
	f.forget()
	defer f.disconnect()
	for ctx.Err() == nil {
		if f.rng.IntN(50) == 0 {
			f.move()
		}
		if !f.read() {
			sleep(ctx, refusedPause)
		}
	}
}

// move continues at the next node.
func (f *follower) move() {
	f.disconnect()
	f.at++
	f.moves++
}

// read receives the next changes. It returns false if the node did not reply with changes.
func (f *follower) read() bool {
	node := f.at
	v, out := f.command(changesPatience, "REDOUBT", "CHANGES", "AFTER", f.after,
		"COUNT", strconv.Itoa(1+f.rng.IntN(maxPage)), "BLOCK", strconv.FormatInt(changesBlock.Milliseconds(), 10))
	if out.result != acknowledged {
		if strings.HasPrefix(out.why, "GAP ") {
			f.gaps++
		} else if out.result == unexpectedReply {
			f.mistake("%s", out.why)
		}
		f.at = node // command may already have gone to the next node
		f.move()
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
	f.seen++
	if change[5].Null {
		return
	}
	var command []string
	for _, arg := range change[5].Array {
		command = append(command, arg.Str)
	}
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

func (f *follower) mistake(format string, args ...any) {
	f.mistakes = append(f.mistakes, fmt.Sprintf(format, args...))
}

// catchUp reads all changes up to now. It fails if no working node has them.
func (f *follower) catchUp(ctx context.Context, nodes []*cluster.Node) (now changes.Position, err error) {
	f.nodes = withFeed(nodes)
	for now, err = f.now(); err != nil; now, err = f.now() {
		if ctx.Err() != nil {
			return now, err
		}
		sleep(ctx, refusedPause)
	}
	gaps := f.gaps
	for {
		after, err := changes.ParsePosition(f.after)
		switch {
		case err != nil:
			return now, err
		case after.Compare(now) >= 0:
			return now, nil
		case f.gaps-gaps > 2*len(nodes):
			return now, fmt.Errorf("no node has the changes after %s", f.after)
		case ctx.Err() != nil:
			return now, fmt.Errorf("there are changes up to %s, but no node returns those after %s", now, f.after)
		}
		f.read()
	}
}

// now returns the position of the newest change.
func (f *follower) now() (changes.Position, error) {
	v, out := f.command(changesPatience, "REDOUBT", "CHANGES", "AFTER", "$")
	if out.result != acknowledged {
		return changes.Position{}, fmt.Errorf("REDOUBT CHANGES: %s", out.why)
	}
	return changes.ParsePosition(v.Array[0].Str)
}

// judge compares the copy with the keyspace, the changes with the acknowledged writes, and the
// nodes with each other.
func (f *follower) judge(ctx context.Context, nodes []*cluster.Node, history []Operation, violate violate) {
	defer f.disconnect()
	f.judgeCopy(ctx, nodes)
	f.judgeValues(history)
	for _, n := range withFeed(nodes) {
		if err := f.audit(ctx, n); err != nil {
			f.mistake("%v", err)
		}
	}
	for _, m := range f.mistakes {
		violate(WrongChanges, "%s", m)
	}
	f.mistakes = nil
}

// judgeValues checks that there is a change for each written value. The copy has only the last
// value of a key.
func (f *follower) judgeValues(history []Operation) {
	for _, op := range history {
		isWrite := op.Verb == Set || op.Verb == GetSet || op.Verb == Swap
		if n := f.values[op.Arg]; isWrite && (n > 1 || n == 0 && op.Known) {
			f.mistake("there are %d changes for %s %s", n, op.Key, op)
		}
	}
}

// judgeCopy compares the copy with the keyspace until they are equal, or differ although no changes
// were made during the comparison.
func (f *follower) judgeCopy(ctx context.Context, nodes []*cluster.Node) {
	for {
		before, err := f.catchUp(ctx, nodes)
		difference := ""
		if err == nil {
			difference, err = f.compare(ctx)
		}
		if err == nil && difference == "" {
			return
		}
		if after, nowErr := f.now(); err == nil && nowErr == nil && after == before {
			f.mistake("after applying all changes up to %s: %s", after, difference)
			return
		}
		if ctx.Err() != nil {
			f.mistake("the copy could not be compared: %s%v", difference, err)
			return
		}
		sleep(ctx, refusedPause)
	}
}

// compare returns a description of the first difference between the copy and the keyspace, or "".
func (f *follower) compare(ctx context.Context) (difference string, err error) {
	v, out := f.insist(ctx, []string{"KEYS", "*"})
	if out.result != acknowledged {
		return "", fmt.Errorf("KEYS: %s", out.why)
	}
	mine, err := f.copied.do(0, 0, "KEYS", "*")
	if err != nil {
		return "", err
	}
	keys := sortedTexts(v[0])
	if copied := sortedTexts(mine); !slices.Equal(keys, copied) {
		return fmt.Sprintf("the keyspace has %d keys, but the copy has %d%s", len(keys), len(copied), firstDifference(keys, copied)), nil
	}
	for some := range slices.Chunk(keys, ledgerBatch) {
		var dumps [][]string
		for _, key := range some {
			dumps = append(dumps, []string{"DUMP", key})
		}
		values, out := f.insist(ctx, dumps...)
		if out.result != acknowledged {
			return "", fmt.Errorf("DUMP: %s", out.why)
		}
		for i, key := range some {
			if mine, err := f.copied.do(0, 0, "DUMP", key); err != nil || mine.Str != values[i].Str {
				return fmt.Sprintf("%s is %q, but %q in the copy", key, values[i].Str, mine.Str), err
			}
		}
	}
	return "", nil
}

func sortedTexts(v resp.Value) (texts []string) {
	for _, element := range v.Array {
		texts = append(texts, element.Str)
	}
	slices.Sort(texts)
	return texts
}

// firstDifference names a key that only one of two sorted lists contains.
func firstDifference(keys, copied []string) string {
	for i := range min(len(keys), len(copied)) {
		if keys[i] != copied[i] {
			return ": one of them lacks " + min(keys[i], copied[i])
		}
	}
	return ""
}
