package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/valuefile"
	"redoubt/wal"
)

// ErrForeign: the cluster does not continue the history that the place has.
var ErrForeign = errors.New("the backup has another history than this cluster")

// ErrMixed: the files of a place do not belong together.
var ErrMixed = errors.New("the place has files of two histories")

// errMixedTerms follows the name of a log file whose term is too low.
var errMixedTerms = mixed("this file", "the entries before it")

func mixed(one, other string) error {
	return fmt.Errorf("%w: %s and %s do not belong together; move the files of one history to another place",
		ErrMixed, one, other)
}

func (r *Run) foreign(format string, args ...any) error {
	return fmt.Errorf("%w: %s. Keep %s for restores, and give this cluster a place of its own",
		ErrForeign, fmt.Sprintf(format, args...), r.Place)
}

// olderCopy is the error for a cluster that lacks a stored entry.
func (r *Run) olderCopy(index uint64) error {
	return r.foreign(
		"the cluster lacks the stored entry %d, so it is another cluster or runs on an older copy of its data", index)
}

// stateHead is the beginning of the file of a state.
type stateHead struct {
	fsm.Head
	meta   raft.SnapshotMeta
	values valuefile.Manifest
	bytes  int64 // of the file
}

func readHead(ctx context.Context, p Place, s State) (stateHead, error) {
	file, err := p.Get(ctx, s.name())
	if err != nil {
		return stateHead{}, err
	}
	defer file.Close()
	values, r, err := readState(file, s)
	if err != nil {
		return stateHead{}, err
	}
	head, err := headOf(r, s)
	return stateHead{Head: head, meta: r.Meta(), values: values}, err
}

// heads has the beginnings of the states of a place.
type heads map[State]stateHead

// checkHistory checks that the states with a known head are of one history.
func (h heads) checkHistory(states []State) error {
	var first State
	for _, s := range states {
		head, ok := h[s]
		if !ok {
			continue
		}
		switch history := h[first].History(""); {
		case history == "": // the cluster was still empty
			first = s
		case history != head.History(""):
			return mixed(first.name(), s.name())
		}
	}
	return nil
}

// newest returns the head of the newest of states that is not damaged.
func (h heads) newest(states []State) stateHead {
	for _, s := range slices.Backward(states) {
		if head, ok := h[s]; ok {
			return head
		}
	}
	return stateHead{}
}

func isDamage(err error) bool {
	_, ok := errors.AsType[*wal.CorruptError](err)
	return ok
}

// newestHead also considers the states that lack value files.
func (r *Run) newestHead() stateHead {
	return r.heads.newest(slices.Concat(r.known.broken.states, r.known.States))
}

// storedHistory returns the history id that the place has if it belongs to a cluster, or "".
func (r *Run) storedHistory(cluster string) string {
	return cmp.Or(r.about.History, r.newestHead().History(cluster))
}

// admit checks the ids in an answer of a node. history is "" if the node has not told it.
func (r *Run) admit(cluster, history string) error {
	if stored := r.about.Cluster; stored != "" && stored != cluster {
		return r.foreign("the backup is of cluster %s, and this is cluster %s", stored, cluster)
	}
	stored := r.storedHistory(cluster)
	if stored != "" && history != "" && stored != history {
		return r.foreign("the history id of the cluster is %s, and not %s. It was created anew, or has the same flags as another one", history, stored)
	}
	r.cluster, r.history = cluster, cmp.Or(stored, history)
	return nil
}

// tail is the end of a stored log, from the last entry with a time. That entry has a random seed or a hash. So
// only the same history has the same tail. Terms are not enough: a cluster that starts from an older
// copy of its data uses the same terms again.
type tail []raft.Entry

// with returns the tail after more entries.
func (t tail) with(entries []raft.Entry) tail {
	for i := range slices.Backward(entries) {
		if timeOf(&entries[i]) != 0 {
			t, entries = nil, entries[i:]
			break
		}
	}
	return append(slices.Clip(t), entries...)
}

// storedTail returns the tail that ends at index, or nil if no log file has this entry. It drops a damaged file.
func (r *Run) storedTail(ctx context.Context, index uint64) (tail, error) {
	if n := len(r.tail); n > 0 && r.tail[n-1].Index == index {
		return r.tail, nil
	}
	file, ok := r.known.next(index - 1)
	if !ok {
		return nil, nil
	}
	entries, err := r.known.readLog(ctx, r.Place, file)
	if isDamage(err) {
		r.known.dropLog(file, err)
		return r.storedTail(ctx, index)
	} else if err != nil {
		return nil, err
	}
	r.tail = tail{}.with(entries[:index+1-file.First])
	return r.tail, nil
}

// fetch returns the cluster's entries from first to last, or nil if it has cut its log there.
func (r *Run) fetch(ctx context.Context, first, last uint64) (entries []raft.Entry, err error) {
	for next := first; next <= last; next = first + uint64(len(entries)) {
		more, _, err := r.after(ctx, next-1)
		switch {
		case errors.Is(err, ErrGap):
			return nil, nil
		case err != nil:
			return nil, err
		case len(more) == 0:
			return nil, r.olderCopy(last)
		}
		entries = append(entries, more...)
	}
	return entries[:last+1-first], nil
}

// confirm checks that the cluster has the newest stored entry, and notes its term. If the cluster has
// cut its log, only the term and the history id can show a difference.
func (r *Run) confirm(ctx context.Context) error {
	last := r.known.lastIndex()
	if last == 0 {
		r.term = 0
		return nil
	}
	stored, err := r.storedTail(ctx, last)
	if err != nil {
		return err
	}
	if r.known.lastIndex() < last { // its file was damaged
		return r.confirm(ctx)
	}
	isSame := isSameEntry
	if stored == nil { // only a state has the entry
		head, ok := r.heads[r.known.newestState()]
		stored = tail{{Index: last, Term: head.meta.Term}}
		isSame = func(a, b raft.Entry) bool { return !ok || a.Term == b.Term }
	}
	entries, err := r.fetch(ctx, stored[0].Index, last)
	if entries != nil && !slices.EqualFunc(entries, stored, isSame) {
		return r.olderCopy(last)
	}
	r.term = stored[len(stored)-1].Term
	return err
}
