package transfer

import (
	"errors"
	"fmt"
	"time"

	"redoubt/internal/humanize"
)

// MinPause is the shortest Options.Pause other than 0.
const MinPause = 10 * time.Second

// errNotQuiet: this attempt of a cut-over has failed, but another one may succeed.
var errNotQuiet = errors.New("the cut-over is tried again")

// towardsCutOver takes the next step: catch up, scan both sides, compare the changed keys in rounds,
// and cut over when the rounds no longer get shorter.
func (r *live) towardsCutOver() (err error) {
	switch c := r.compare; {
	case c.scans == nil && !r.lag.isInStep: // otherwise all keys that it catches up with would count as changed
		err = r.keepUp()
	case c.scans == nil || c.restarts != r.restarts():
		err = r.beginScans()
	case len(c.scans) > 0:
		err = r.scanSome()
	case c.round > 0:
		keys := c.changed.take(min(c.round, pageKeys))
		c.round -= len(keys)
		err = r.compareAgainIfChanged(keys)
	case c.lastRound == 0 && c.changed.len() > 0, c.changed.len() > pageKeys/4 && c.changed.len() < c.lastRound*9/10:
		c.round, c.lastRound = c.changed.len(), c.changed.len()
	case r.verdict() != nil:
		return r.advise(r.verdict())
	default:
		return r.cutOver()
	}
	if err != nil {
		return err
	}
	return r.step(r.progress)
}

// cutOver compares the last keys while the source holds back writes. Then it gives the target to the
// clients.
func (r *live) cutOver() error {
	if err := r.catchUpNow(); err != nil {
		return err
	}
	began := r.World.Now()
	unread, err := r.compareInPause(began)
	if err == nil {
		err = r.verdict()
	}
	if err == nil {
		err = r.handOver()
	}
	if err == nil {
		return r.finish(began, unread)
	}
	if r.Pause != 0 && !r.target.isTaken() { // the new owner may need the pause
		r.source.unhold()
	}
	if failed := r.verdict(); failed != nil {
		return r.advise(failed)
	}
	if !errors.Is(err, errNotQuiet) {
		return err
	}
	r.say("%v", err)
	r.compare.lastRound = 0
	for failedAt := r.World.Now(); r.since(failedAt) < time.Second && r.ctx.Err() == nil; {
		if err := r.advance(idleWait); err != nil {
			return err
		}
	}
	return nil
}

// compareInPause returns the number of keys that it could not read.
func (r *live) compareInPause(began time.Time) (unread int, err error) {
	c := r.compare
	head, canRead, err := r.source.hold(r.Pause)
	if err == nil {
		err = r.catchUp(head)
	}
	if err != nil {
		return 0, err
	}
	if !canRead {
		return c.changed.len(), nil
	}
	// Keys still expire, so the queue may never be empty. They are deleted on both sides.
	c.isWritten = false
	for left := c.changed.len(); left > 0 && !c.isWritten; left -= pageKeys {
		if r.Pause != 0 && r.since(began) > r.Pause/2 {
			return 0, refuse("%d changed keys are not compared after half of the pause, so the source accepts writes again: use a longer --pause", left)
		}
		if err := r.compareAgainIfChanged(c.changed.take(min(left, pageKeys))); err != nil {
			return 0, err
		}
	}
	if err := r.compareLibraries(); err != nil {
		return 0, err
	}
	if err := r.compareIndexes(); err != nil {
		return 0, err
	}
	switch {
	case c.isWritten:
		return 0, fmt.Errorf("clients still write to the source: %w", errNotQuiet)
	case c.scans == nil || c.restarts != r.restarts():
		return 0, fmt.Errorf("the keys must be compared again: %w", errNotQuiet)
	}
	return 0, nil
}

// handOver is the last step in which the target can show that it has lost writes.
func (r *live) handOver() error {
	if !r.target.isStandby {
		return r.target.end(0)
	}
	_, err := r.target.commit(nil, mark{position: r.applied, state: releasing})
	return err
}

func (r *live) finish(began time.Time, unread int) error {
	waited := r.since(began)
	now, err := r.target.askInfo() // the last request, and it may take long, too
	if r.Pause != 0 && r.since(began) >= r.Pause {
		return refuse("the source accepts writes again, because the target was too slow: do not move the clients, and begin again")
	}
	if err != nil {
		return err
	}
	keys := now.keys()
	if r.target.isStandby {
		keys-- // the mark
	}
	text := fmt.Sprintf("All data is copied, %s, and the contents of both sides are equal: the clients can move.",
		humanize.Count(keys, "key"))
	if r.differences.count > 0 {
		text = fmt.Sprintf("%d keys are copied: the clients can move. %s.", keys, r.describeDifferences())
	}
	if unread > 0 {
		text += fmt.Sprintf(
			" The last changes of %d keys were not compared, because Redis before 6.2 also holds back reads.", unread)
	}
	if r.Pause != 0 {
		advice := "Writes that it accepts after that are lost: stop it before then."
		if len(r.Match) > 0 {
			advice = "Later writes to these keys are lost: move their clients before then. CLIENT UNPAUSE ends the pause early."
		}
		text += fmt.Sprintf(" Writes have waited for %d ms so far. The source holds them back until %s.\n%s",
			waited.Milliseconds(), began.Add(r.Pause).Format(time.TimeOnly), advice)
	}
	r.say("%d changes followed", r.changes)
	r.Output.Result(text)
	for _, line := range r.stays {
		r.Output.Result(line)
	}
	if r.target.isStandby {
		if err := r.target.release(); err != nil {
			return refuse("the target has all data, but its keys do not expire yet: run redoubt follow --release (%v)",
				err)
		}
	}
	return errDone
}
