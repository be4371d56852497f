package transfer

import (
	"fmt"
	"maps"
	"slices"
)

// window has what changed between reading keys at the source and at the target.
type window struct {
	keys       map[key]bool
	all        bool // a command has changed a whole database
	hasIndexes bool // a command may have changed the definition of an index
}

// comparison is the state of a comparison of all keys while clients write. It scans both sides.
// Keys that change after its beginning are compared again.
type comparison struct {
	scans    []scan // that are not finished; nil before the beginning
	restarts int    // of both servers, at the beginning
	changed  keyQueue
	keys     int64 // number of comparisons so far
	// isWritten: a command has arrived that expiry or eviction cannot have caused.
	isWritten bool
	round     int // keys that are left of the current round over the changed keys
	lastRound int // size of that round
}

type scan struct {
	ofTarget bool
	db       int
	cursor   string
}

// noteChanges tells the comparisons about commands that the target is about to execute.
func (r *live) noteChanges(commands []dbCommand) {
	if r.window == nil && r.compare == nil {
		return
	}
	w, c := r.window, r.compare
	if w == nil {
		w = &window{keys: map[key]bool{}}
	}
	if c == nil {
		c = &comparison{}
	}
	for _, command := range commands {
		name := command.name()
		c.isWritten = c.isWritten || !slices.Contains([]string{"DEL", "UNLINK", "HDEL", "PUBLISH", "SPUBLISH"}, name)
		w.all = w.all || name == "FLUSHALL" || name == "FLUSHDB" || name == "SWAPDB"
		w.hasIndexes = w.hasIndexes || command.changesIndexes()
		if name == "SWAPDB" { // the cursors no longer say which keys were seen
			c.scans = nil
		}
		for _, k := range command.keys() {
			w.keys[k] = true
			if c.scans != nil {
				c.changed.add(k)
			}
		}
	}
}

// compareKeys adds keys that differ to r.differences. It returns the keys that have changed
// meanwhile, about which it knows nothing.
//
// It reads the source, applies all changes up to a later moment, and reads the target. If none of
// these changes has touched a key, both readings must be equal.
func (r *live) compareKeys(keys []key) (changed []key, err error) {
	keys = slices.DeleteFunc(slices.Clone(keys), func(k key) bool { return k.name == r.target.key })
	if len(keys) == 0 {
		return nil, nil
	}
	r.window = &window{keys: map[key]bool{}}
	defer func() { r.window = nil }()
	from := r.source.client()
	source, sourceMs, err := from.readNow(keys)
	if err == nil {
		err = r.catchUpNow()
	}
	if err != nil {
		return nil, err
	}
	target, targetMs, err := r.target.readNow(keys)
	if err != nil {
		return nil, err
	}
	var found []string
	for i, k := range keys {
		a, b := &source[i], &target[i]
		if !from.knowsExpiry() && b.expireAt != 0 && (a.expireAt != 0 || a.digest(0) == 0) {
			b.expireAt = max(a.expireAt, 1) // such a key may have just expired at the source
		}
		switch how := difference(a, b, max(sourceMs, targetMs)); {
		case r.window.all || r.window.keys[k]:
			changed = append(changed, k)
		case how != "" && !(a.isModule && r.SkipModules):
			found = append(found, fmt.Sprintf("%s (%s)", k, how))
		}
	}
	if found == nil {
		return changed, nil
	}
	if err := r.confirm(); err != nil { // the cause may be a target that has lost writes, or has another owner
		return changed, err
	}
	for _, name := range found {
		r.differences.add("%s", name)
	}
	return changed, nil
}

// catchUpNow applies all changes that the source has confirmed.
func (r *live) catchUpNow() error {
	head, err := retry(r.source.client(), r.source.head)
	if err != nil {
		return err
	}
	return r.catchUp(head)
}

// compareSuspects compares the keys of transactions whose replies were lost. It gives up on keys
// that change all the time: the replies to these changes show whether the target accepts them.
func (r *live) compareSuspects() (err error) {
	// They stay suspects until they are compared.
	first := slices.Clone(r.suspects.order[:min(r.suspects.len(), pageKeys)])
	keys := first
	for attempt := 0; attempt < 3 && err == nil; attempt++ {
		keys, err = r.compareKeys(keys)
	}
	if err == nil {
		r.suspects.take(len(first))
	}
	return err
}

// beginScans begins the comparison, or begins it again.
func (r *live) beginScans() error {
	c := r.compare
	*c = comparison{scans: []scan{}, keys: c.keys}
	for i, l := range []*link{r.source.client(), &r.target.link} {
		now, err := l.askInfo()
		if err != nil {
			return err
		}
		for _, db := range now.databases() {
			c.scans = append(c.scans, scan{ofTarget: i == 1, db: db, cursor: "0"})
		}
	}
	c.restarts, r.doubtsIndexes = r.restarts(), true
	return nil
}

func (r *live) restarts() int { return r.source.client().restarts + r.target.restarts }

// scanSome compares the next keys of a scan. Of the keys of the target, it compares only those that
// the source lacks, because the scan of the source finds the others.
func (r *live) scanSome() error {
	c := r.compare
	s, from := c.scans[0], r.source.client()
	if s.ofTarget {
		from = &r.target.link
	}
	keys, next, err := from.scan(s.db, s.cursor)
	if err != nil {
		return err
	}
	c.scans[0].cursor = next
	if next == "0" {
		c.scans = c.scans[1:]
	}
	if s.ofTarget {
		keys = slices.DeleteFunc(keys, func(k key) bool { return k.name == r.target.key }) // a shard would answer MOVED
		exist, err := r.source.client().askEach(keys, []string{"EXISTS"})
		if err != nil {
			return err
		}
		var lacking []key
		for i, k := range keys {
			if exist[i][0].Int == 0 || !r.Match.match(k.name) {
				lacking = append(lacking, k)
			}
		}
		keys = lacking
	} else {
		keys = slices.DeleteFunc(keys, func(k key) bool { return !r.Match.match(k.name) })
	}
	if err := r.compareAgainIfChanged(keys); err != nil || !s.ofTarget && len(keys) > 0 {
		return err
	}
	return r.catchUpNow() // so that changes do not pile up while there is nothing to compare
}

func (r *live) compareAgainIfChanged(keys []key) error {
	changed, err := r.compareKeys(keys)
	for _, k := range changed {
		r.compare.changed.add(k)
	}
	r.compare.keys += int64(len(keys) - len(changed))
	return err
}

func (r *live) compareLibraries() error {
	source, err := r.source.client().libraries()
	if err != nil {
		return err
	}
	target, err := r.target.libraries()
	if err == nil {
		err = r.catchUpNow()
	}
	if err != nil || r.compare.isWritten {
		return err
	}
	all := maps.Clone(source)
	maps.Copy(all, target)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if source[name] != target[name] {
			r.differences.add("the library %q", name)
		}
	}
	return nil
}
