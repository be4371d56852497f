package transfer

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Migrate makes the cluster o.Target a copy of the running Redis o.Source, and follows its changes.
// It returns nil after a cut-over: both sides are equal, and the clients can move. It gives up if a
// server fails for longer than o.Target.Timeout. Another call continues from the mark.
func Migrate(ctx context.Context, o Options) error {
	p := newProcess(ctx, o, o.Target.Timeout)
	s, err := newRedisSource(p)
	if err != nil {
		return err
	}
	t := newTarget(p, MigrateKey)
	t.lease, t.usesImportMode = leaseTime, true
	r := &live{process: p, source: s, target: t}
	defer r.close()
	err = r.run()
	var redoubt errSourceIsRedoubt
	switch {
	case errors.As(err, &redoubt) && redoubt.history == t.info.history() && t.mark.owner == t.owner:
		// The name of the Redis was moved, so the clients are here and their keys must expire.
		return errors.Join(t.end(0),
			refuse("the address of the source leads to this cluster now, so the import has ended. "+
				"The cluster keeps its data. It was not compared, and may lack the last writes of the Redis"))
	case err != nil && t.mark.owner == t.owner:
		p.say("The import is not complete. No key of the cluster expires for %s: in this time, the same command continues. "+
			"To use the cluster as it is: CONFIG SET import-mode no", leaseTime)
	}
	return err
}

// Follow makes o.Target a copy of the cluster o.Source, and follows its changes. It waits for
// servers that fail. It returns when ctx ends, after a cut-over, or with o.UntilCaughtUp.
func Follow(ctx context.Context, o Options) error {
	p := newProcess(ctx, o, 0)
	t := newTarget(p, FollowKey)
	t.isStandby = true
	r := &live{process: p, source: newFeedSource(p), target: t}
	defer r.close()
	return r.run()
}

// live is a transfer from a source whose data changes.
type live struct {
	*process
	source source
	target *target

	hasOwned bool  // this process has written the mark
	endAt    int64 // for UntilCaughtUp; 0 until it is known

	applied position // the target has all changes up to here
	base    position // the position for the mark
	done    int      // number of commands between base and applied
	skip    int      // number of next commands that the target already has

	suspects      keyQueue    // keys of transactions whose replies were not seen
	doubtsIndexes bool        // the definitions must be compared
	window        *window     // while some keys are compared
	compare       *comparison // from the request of a cut-over on
	lag           lag

	changes, leftOut int64
	leftOutIndexes   []string // the lines that were shown
	named            int      // number of differences that were shown
	stays            []string // lines about users and settings
}

func (r *live) close() {
	r.source.close()
	r.target.close()
}

// errDone ends a transfer that has succeeded.
var errDone = errors.New("done")

func (r *live) run() error {
	err := r.check()
	for restarts := 0; err == nil; restarts++ {
		r.World.Sleep(min(time.Duration(restarts)*20*time.Millisecond, time.Second))
		if err = r.begin(); err == nil {
			err = r.follow()
		}
		if errors.Is(err, errRestart) || errors.Is(err, errMarkChanged) {
			err = r.ctx.Err()
		}
	}
	if r.IgnoreDifferences && r.differences.count > 0 && (r.compare == nil || err != errDone) {
		// A cut-over has said this already.
		r.Output.Result(r.describeDifferences())
	}
	if r.leftOut > 0 {
		r.Output.Result(fmt.Sprintf("%d commands of modules were left out", r.leftOut))
	}
	if err == errDone {
		return nil
	}
	return err
}

// check finds what would make the transfer fail later.
func (r *live) check() error {
	rights := writeRights()
	if r.target.usesImportMode {
		rights += ", REDOUBT IMPORT RENEW 0, REDOUBT IMPORT FLUSH"
	} else {
		rights += ", EVAL v 0"
	}
	if err := r.target.check(rights); err != nil {
		return err
	}
	if err := r.source.check(); err != nil {
		return err
	}
	from, to := r.source.client(), r.target
	if from.info.isRedoubt() && from.info.history() == to.info.history() {
		return refuse("%s is a node of the source itself: name another server", to.addr)
	}
	if err := checkLoop(from, &to.link); err != nil {
		return err
	}
	if err := checkIDMP(from, &to.link); err != nil {
		return err
	}
	if dbs := from.info.databases(); len(dbs) > 0 {
		if err := to.needsDatabase(dbs[len(dbs)-1]); err != nil {
			return err
		}
	}
	used, limit := number(from.info["used_memory_dataset"]), to.info.maxMemoryBytes()
	if limit > 0 && used > limit && len(r.Match) == 0 {
		r.say("The source uses %s, and maxmemory of the target is only %s.", megabytes(used), megabytes(limit))
	}
	var err error
	r.stays, err = nameWhatStays(from, &to.link)
	r.say("Keys, functions and indexes are copied. Users and settings are not.")
	for _, line := range r.stays {
		r.Output.Say(line)
	}
	return err
}

// begin reads the mark, and continues from it or makes a new copy.
func (r *live) begin() error {
	t, last := r.target, r.target.mark
	r.suspects, r.doubtsIndexes, r.compare, r.skip = keyQueue{}, false, nil, 0
	r.source.stop()
	if err := t.readMark(); err != nil {
		return err
	}
	switch {
	case r.hasOwned && t.mark != mark{} && t.mark.owner != t.owner && t.mark.number >= last.number:
		return refuse("%s: another redoubt import or follow has taken over", t.addr)
	case t.mark == mark{}:
		return r.beginWithoutMark()
	}
	relation, err := r.relation()
	if err != nil {
		return err
	}
	modeHolds, err := t.importModeHolds()
	switch {
	case err != nil:
		return err
	case relation == isOther:
		return r.copy("the data of the target is not from this source. Either the source is another server, or the source has lost its data", false)
	case relation == isOlder:
		return r.copy("the target has newer data than the source. The source has lost writes", false)
	case t.mark.match != r.Match.id() && t.mark.state != releasing && t.mark.state != ended:
		return r.copy("the target was copied with another --match", false)
	case t.mark.state == releasing:
		return r.copy(
			"the target is being released: run redoubt follow --release to complete that, unless you want a new copy",
			false)
	case !modeHolds || t.mark.state == ended:
		return r.copy("the import was ended", false)
	}
	if err := t.takeOver(); err != nil {
		return err
	}
	r.hasOwned = true
	isNamed, err := t.isNamed()
	switch {
	case err != nil:
		return err
	case t.mark.state == copying:
		return r.copy("the copy is not complete", true)
	case isNamed:
		return r.copy("--replace names its data", true)
	case relation == hasGap:
		return r.copy("the source no longer has all changes that the target needs (repl-backlog-size of a Redis, changes-retention of a cluster)", true)
	}
	r.applied, r.base, r.done, r.skip = t.mark.position, t.mark.position, 0, t.mark.done
	if _, err := t.commit(nil, t.mark); err != nil {
		return err
	}
	return r.source.seek(t.mark.position)
}

// relation says how the source relates to all that the target has, also after its position.
func (r *live) relation() (relation, error) {
	m := r.target.mark
	if m.state == partial {
		reached := position{history: m.history, offset: m.reach}
		if found, err := r.source.relation(reached); err != nil || found >= isOlder {
			return found, err
		}
	}
	return r.source.relation(m.position)
}

func (r *live) beginWithoutMark() error {
	if !r.hasOwned {
		return r.copy("the target has other data", false)
	}
	if r.target.usesImportMode {
		return refuse("%s no longer has the key %s: the import was ended, or the cluster was emptied",
			r.target.addr, MigrateKey)
	}
	r.say("%s has lost its position: it was released, emptied, or restarted without its data", r.target.addr)
	return r.copy("the target has data, but no position any more", false)
}

// importModeHolds reports whether no key of the target has expired by itself.
func (t *target) importModeHolds() (bool, error) {
	if !t.usesImportMode {
		return true, nil
	}
	values, err := t.settings("import-mode")
	return values["import-mode"] != "no", err
}

// copy replaces the data of the target by a snapshot. why and isOurs are as for clearing.
func (r *live) copy(why string, isOurs bool) error {
	t := r.target
	if _, err := t.clearing(why, isOurs); err != nil { // before the long wait for the snapshot
		return err
	}
	if isOurs {
		r.say("%s: %s: copying everything again", t.addr, why)
	}
	file, err := r.newSpool()
	if err != nil {
		return err
	}
	defer file.close()
	s, at, err := r.receiveSnapshot(file, isOurs)
	if err != nil {
		return err
	}
	if s.keys == 0 && s.libraries == 0 && len(s.indexes)+len(s.dictionaries) == 0 {
		r.say("the source has no data")
		why, isOurs = why+", but the source is empty", false
	}
	if err := t.checkRoom(s); err != nil {
		return err
	}
	commands, err := t.clearing(why, isOurs)
	if err == nil {
		err = t.clear(commands, at)
	}
	if err != nil {
		return err
	}
	r.hasOwned, r.differences, r.named = true, names{}, 0
	l := &loader{target: t, snapshot: s, next: t.mark}
	if err := l.run("copied"); err != nil {
		return err
	}
	l.report()
	if failed := r.verdict(); failed != nil {
		_, err := t.commit(nil, l.next) // with the sum of what the target really has
		return errors.Join(r.advise(failed), err)
	}
	r.applied, r.base, r.done = at, at, 0
	_, err = t.commit(nil, mark{position: at, state: following})
	return err
}

// receiveSnapshot returns an intact snapshot, and its position.
func (r *live) receiveSnapshot(file *spool, isOurs bool) (s *snapshot, at position, err error) {
	whole, err := r.source.snapshot(file)
	if errors.Is(err, errRestart) {
		err = refuse("%s has other data than a moment ago: it was restarted, or its address leads to another server. The target was not changed", r.source.client().addr)
	}
	if err != nil {
		return nil, at, err
	}
	if s, err = r.checkSnapshot(whole, false); err != nil {
		return nil, at, fmt.Errorf("the snapshot of the source: %w", err)
	}
	if at, err = r.source.snapshotAt(s.info); err != nil || !isOurs {
		return s, at, err
	}
	// The address may have led to another server since the mark was checked.
	if relation, err := r.relation(); err != nil || relation >= isOlder {
		return nil, at, errors.Join(err, errRestart)
	}
	return s, at, nil
}

// advise adds to an error about differences what the user can do.
func (r *live) advise(differences error) error {
	h, err := r.target.survey(false)
	if err != nil {
		return errors.Join(differences, err)
	}
	return refuse("%v. Make them equal and run this command again, or go on with --ignore-differences, or copy everything again with --replace=%s",
		differences, r.target.nameOf(h))
}
