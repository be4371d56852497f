package transfer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
)

const (
	// idleWait is how long a transfer waits for changes before it looks at other things.
	idleWait = 100 * time.Millisecond
	// heartbeat is the maximum time between two transactions. Each shows that the target still has
	// the data, and renews the lease.
	heartbeat = time.Second
)

// follow applies changes until the transfer ends or must begin again.
func (r *live) follow() (err error) {
	r.lag = lag{}
	if r.UntilCaughtUp && r.endAt == 0 {
		if r.endAt, _, err = r.source.hold(0); err != nil {
			return err
		}
	}
	for r.ctx.Err() == nil {
		if r.compare == nil && r.CutOver != nil && r.CutOver() {
			r.compare = &comparison{}
		}
		switch {
		case r.suspects.len() > 0 && r.skip == 0:
			err = r.compareSuspects()
		case r.doubtsIndexes && r.skip == 0:
			err = r.compareIndexes()
		case r.UntilCaughtUp && r.applied.offset >= r.endAt && r.skip == 0:
			r.say("%d changes, in step", r.changes)
			if err = r.confirm(); err == nil {
				err = errDone
			}
		case r.compare != nil && r.skip == 0:
			err = r.towardsCutOver()
		default:
			err = r.keepUp()
		}
		r.sayIgnored()
		// A comparison goes on after a difference, so that all are named at once.
		if failed := r.verdict(); err == nil && failed != nil && r.compare == nil {
			err = r.advise(failed)
		}
		if err != nil && !errors.Is(err, r.ctx.Err()) {
			return err
		}
	}
	return errors.Join(r.ctx.Err(), r.confirm())
}

// sayIgnored names the first differences when they are found, because a cut-over may never come.
func (r *live) sayIgnored() {
	for ; r.IgnoreDifferences && r.named < len(r.differences.first); r.named++ {
		r.say("differs from the source: %s", r.differences.first[r.named])
	}
}

// advance applies the next update.
func (r *live) advance(wait time.Duration) error {
	u, err := r.source.next(wait)
	if err != nil {
		return err
	}
	if u.commands, err = r.narrow(u.commands); err != nil {
		return err
	}
	if err := r.apply(u); err != nil {
		return err
	}
	if r.since(r.target.writtenAt) >= heartbeat {
		err = r.confirm()
	}
	return err
}

// catchUp applies all changes up to an offset.
func (r *live) catchUp(offset int64) (err error) {
	for r.applied.offset < offset && err == nil {
		if err = r.advance(10 * time.Millisecond); err == nil {
			err = r.step(r.progress)
		}
	}
	return err
}

// confirm writes the mark without any command.
func (r *live) confirm() error {
	next := r.target.mark
	if r.skip == 0 {
		r.moveBase()
		next = mark{position: r.base, state: following, done: r.done}
	}
	_, err := r.target.commit(nil, next)
	return err
}

// moveBase lets the next mark forget the commands so far, unless their results are unknown.
func (r *live) moveBase() {
	if !r.target.isStandby || r.suspects.len() == 0 && !r.doubtsIndexes && r.skip == 0 && r.verdict() == nil {
		r.base, r.done = r.applied, 0
	}
}

// apply executes an update as one transaction, or as several if the target does not accept so many
// commands.
func (r *live) apply(u update) error {
	if r.skip == 0 {
		r.moveBase()
	}
	commands := u.commands
	r.noteChanges(commands)
	skipped := min(r.skip, len(commands))
	r.suspect(commands[:skipped])
	commands, r.skip, r.done = commands[skipped:], r.skip-skipped, r.done+skipped
	for len(commands) > 0 {
		n := r.target.fitting(commands)
		next := mark{position: r.base, state: following, done: r.done + n}
		if n < len(commands) {
			next.state, next.history, next.reach = partial, u.end.history, u.end.offset
		} else if !r.target.isStandby { // a Redis may not keep older changes for us
			next.position, next.done = u.end, 0
		}
		if err := r.execute(commands[:n], next); err != nil {
			return err
		}
		commands, r.done = commands[n:], r.done+n
	}
	r.applied = u.end
	return nil
}

// fitting returns how many of the commands fit into one transaction. It is at least 1.
func (t *target) fitting(commands []dbCommand) int {
	bytes, db := 0, 0
	for i, c := range commands {
		bytes += c.bytes()
		if c.db != db {
			bytes, db = bytes+in(0, selectDB(c.db)...).bytes(), c.db
		}
		if bytes > t.limits.transactionBytes {
			return max(i, 1)
		}
	}
	return len(commands)
}

func (r *live) execute(commands []dbCommand, next mark) error {
	commands, err := r.withoutOtherIndexes(commands)
	if err != nil {
		return err
	}
	replies, err := r.target.commit(commands, next)
	var refused refusedError
	for !r.target.isStandby && errors.As(err, &refused) && isUnknown(err) {
		name, before := commands[refused.index].name(), len(commands)
		switch isBuiltIn, failed := r.source.client().isBuiltIn(name); {
		case failed != nil:
			return failed
		case isBuiltIn: // it changes ordinary keys, and a comparison would not know which
			h, failed := r.target.survey(false)
			return cmp.Or(failed, refuse("%v. This is no command of a module, so it cannot be left out. "+
				"Change the clients that send it, and copy everything again with --replace=%s",
				err, r.target.nameOf(h)))
		case !r.SkipModules:
			return fmt.Errorf("%w. --skip-modules leaves such commands out", err)
		}
		commands = slices.DeleteFunc(slices.Clone(commands), func(c dbCommand) bool { return c.name() == name })
		r.leftOut += int64(before - len(commands))
		replies, err = r.target.commit(commands, next)
	}
	if err != nil {
		return err
	}
	r.changes += int64(len(commands))
	if replies == nil {
		r.suspect(commands)
	}
	for i, c := range commands {
		switch {
		case replies == nil || replies[i].Err() == nil:
		case c.isOfIndex():
			r.noteIndexDifference(describeIndexRefusal(c, replies[i].Err()))
		default:
			r.differences.add("a key of database %d (%v)", c.db, describeRefusal(c.args, replies[i].Err()))
		}
		if name := c.name(); name == "FLUSHALL" || name == "FLUSHDB" {
			r.say("a client of the source has sent %s, so the target has deleted these keys too", name)
			// Redis drops the indexes with any database, and redoubt only with 0.
			r.doubtsIndexes = r.doubtsIndexes || c.db != 0
		}
	}
	return nil
}

// suspect notes that commands were executed, but may have failed.
func (r *live) suspect(commands []dbCommand) {
	for _, c := range commands {
		r.doubtsIndexes = r.doubtsIndexes || c.changesIndexes()
		for _, k := range c.keys() {
			r.suspects.add(k)
		}
	}
}

// lag is the distance of the target from the source.
type lag struct {
	head     int64     // of the source at a time
	askedAt  time.Time // that time
	behind   time.Duration
	isInStep bool
}

// keepUp applies the next update and measures the lag. It asks for the head of the source every
// second, and sees when the target reaches it.
func (r *live) keepUp() error {
	if err := r.advance(idleWait); err != nil {
		return err
	}
	l := &r.lag
	if r.applied.offset < l.head {
		l.behind = r.since(l.askedAt)
		l.isInStep = l.isInStep && l.behind < time.Second
	} else if !l.askedAt.IsZero() && !l.isInStep && l.behind < time.Second {
		l.isInStep = true
		r.say("%d changes, in step", r.changes)
	}
	if r.applied.offset >= l.head && (l.askedAt.IsZero() || r.since(l.askedAt) >= time.Second) {
		asked := r.World.Now()
		err := r.source.client().try(func() (err error) { // next reports a source that fails
			l.head, err = r.source.head()
			return err
		})
		l.askedAt, l.behind = asked, 0
		l.isInStep = l.isInStep && err == nil
		if err != nil {
			l.behind = time.Second
		}
	}
	return r.step(r.progress)
}

func (r *live) progress() string {
	if r.compare != nil && r.compare.scans != nil {
		return fmt.Sprintf("%d keys compared, %d changed keys wait", r.compare.keys, r.compare.changed.len())
	}
	return fmt.Sprintf("%d changes, %.1f s behind", r.changes, r.lag.behind.Seconds())
}
