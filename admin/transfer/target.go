package transfer

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"redoubt/fsm/rdb"
	"redoubt/resp"
)

// target is the only writer of this package. It executes each transaction exactly once.
type target struct {
	link
	key string // of the mark
	// lease is how long the mark and temporary keys live after a transaction. 0: for ever.
	lease time.Duration
	// usesImportMode: each transaction renews the import mode of the cluster, in which keys do not
	// expire.
	usesImportMode bool
	// isStandby: this is the target of Follow. It may be a Redis, so its expiries are delayed instead.
	// It may never have a cut-over that compares all keys. So the mark keeps the position before the
	// last transaction, and the next process compares the keys of that one.
	isStandby bool

	owner     string // id of this process
	mark      mark   // as last read or written
	writtenAt time.Time
	highestDB int // the highest database that is known to exist
	limits    limits
}

// leaseTime is how long a cluster waits for an import that has stopped. Then the import mode, the
// mark and temporary keys end.
const leaseTime = 5 * time.Minute

// errMarkChanged: another process has written the mark, or the target has lost writes.
var errMarkChanged = errors.New("the position at the target has changed")

func newTarget(p *process, key string) *target {
	t := &target{link: link{process: p, Server: p.Target}, key: key, owner: p.World.NewID()}
	t.accept = func(found info) error {
		// A release does not depend on the mark, so only this check keeps it from another server.
		if t.mark.state == releasing && t.mark.owner == t.owner &&
			!found.isRedoubt() && found["run_id"] != t.info["run_id"] {
			return refuse("another Redis process answers now, and the release is not complete: run redoubt follow --release at the Redis that has the data")
		}
		return found.sameCluster(t.info)
	}
	p.keepAlive = t.keepAlive
	return t
}

// keepAlive writes the mark again before it expires. Receiving, checking or comparing much data may
// take longer than the lease.
func (t *target) keepAlive() (err error) {
	if t.lease > 0 && t.mark.owner == t.owner && t.since(t.writtenAt) > t.lease/10 {
		_, err = t.commit(nil, t.mark)
	}
	return err
}

// isOwn reports whether a key is the mark or a temporary key.
func (t *target) isOwn(name string) bool { return name == t.key || strings.HasPrefix(name, t.key+":") }

// tempKey is the name under which a long value is built.
func (t *target) tempKey() string { return t.key + ":" + t.owner }

// readMark sets t.mark.
func (t *target) readMark() error {
	v, err := t.askIn(0, "GET", t.key)
	if resp.ErrorCode(err) == "WRONGTYPE" {
		err = nil
	}
	t.mark = parseMark(v.Str)
	return err
}

// isTaken reports whether the mark has another owner or is gone. It makes one attempt, and returns
// false if the target does not answer.
func (t *target) isTaken() (taken bool) {
	_ = t.try(func() error {
		replies, err := t.demand(selectDB(0), []string{"GET", t.key})
		taken = err == nil && parseMark(replies[1].Str).owner != t.owner
		return err
	})
	return taken
}

// takeOver makes this process the owner of the mark. It does not use WATCH, because a busy owner
// would always be faster.
func (t *target) takeOver() error {
	if t.mark.owner == t.owner {
		return nil
	}
	commands := [][]string{selectDB(0), {"MULTI"}, {"APPEND", t.key, " " + t.owner}}
	if t.lease > 0 {
		commands = append(commands, []string{"PEXPIRE", t.key, decimal(t.lease.Milliseconds())})
	}
	// The cluster knows our writes by the renewal.
	commands = slices.Concat(commands, t.renew(t.lease), [][]string{{"EXEC"}})
	if _, err := t.require(commands...); err != nil {
		return err
	}
	history := t.mark.history
	if err := t.readMark(); err != nil {
		return err
	}
	if t.mark == (mark{}) || t.mark.state == ended { // the owner has ended meanwhile, so undo the renewal
		_, err := t.require(slices.Concat([][]string{selectDB(0), {"DEL", t.key}}, t.renew(0))...)
		return errors.Join(err, errMarkChanged)
	}
	if t.mark.owner != t.owner || t.mark.history != history {
		return errMarkChanged
	}
	return nil
}

// refusedError is the reply to a command that the target does not even queue. Nothing of the
// transaction was executed.
type refusedError struct {
	index int
	error
}

func (e refusedError) Unwrap() error { return e.error }

// commit executes commands and stores the next mark, in one transaction. It returns the replies to
// the commands, or nil if the connection broke after the transaction was executed.
func (t *target) commit(commands []dbCommand, next mark) (_ []resp.Value, err error) {
	if !t.info.isRedoubt() { // first, because keepAlive may take the next number meanwhile
		commands = slices.Clone(commands)
		for i := range commands {
			if commands[i], err = t.forRedis(commands[i]); err != nil {
				return nil, err
			}
		}
	}
	next.number, next.match, next.owner = t.mark.number+1, t.Match.id(), t.owner
	store := []string{"SET", t.key, next.String()}
	if t.lease > 0 {
		store = append(store, "PX", decimal(t.lease.Milliseconds()))
	}
	return t.transact(commands, next, append(t.renew(t.lease), store))
}

// end deletes the mark and the temporary key in database db, and ends the import mode. The
// transaction leaves a mark, because a target without one may also have lost all its data.
func (t *target) end(db int) error {
	last := mark{position: t.mark.position, number: t.mark.number + 1, state: ended, owner: t.owner}
	store := []string{"SET", t.key, last.String(), "PX", decimal(leaseTime.Milliseconds())}
	if _, err := t.transact([]dbCommand{in(db, "DEL", t.tempKey())}, last, append(t.renew(0), store)); err != nil {
		return err
	}
	t.mark = mark{}
	_, err := t.askIn(0, "DEL", t.key)
	return err
}

func (t *target) renew(lease time.Duration) [][]string {
	if !t.usesImportMode {
		return nil
	}
	return [][]string{{"REDOUBT", "IMPORT", "RENEW", decimal(lease.Milliseconds())}}
}

// transact executes commands and then last, which must change the mark to next.
func (t *target) transact(commands []dbCommand, next mark, last [][]string) (replies []resp.Value, err error) {
	for _, c := range commands {
		if err := t.admit(c); err != nil {
			return nil, err
		}
	}
	err = t.insist(func() error {
		all, positions, err := t.transaction(commands, last) // each attempt may reach another version of the server
		if err != nil {
			return err
		}
		isDone, err := t.begin(next)
		if err == nil && !isDone {
			replies, err = t.execute(all, positions)
		}
		return err
	})
	if err == nil {
		t.mark, t.writtenAt = next, t.World.Now()
	}
	return replies, err
}

// transaction returns all that follows MULTI, and the places of the commands in it.
func (t *target) transaction(commands []dbCommand, last [][]string) (all [][]string, positions []int, err error) {
	all = [][]string{{"DEL", t.key}} // otherwise SWAPDB would move the mark
	positions = make([]int, len(commands))
	db := 0
	for i, c := range commands {
		if c.db != db {
			db = c.db
			all = append(all, selectDB(db))
		}
		args, err := t.withOwnBacklens(t.adapt(c))
		if err != nil {
			return nil, nil, err
		}
		positions[i], all = len(all), append(all, args)
	}
	return slices.Concat(all, [][]string{selectDB(0)}, last, [][]string{{"EXEC"}}), positions, nil
}

// withOwnBacklens gives the payload of RESTORE the form of a target that is not redoubt. Few payloads depend on the
// form, so the target is asked only for those. It must be connected.
func (t *target) withOwnBacklens(args []string) ([]string, error) {
	if t.info.isRedoubt() || !strings.EqualFold(args[0], "RESTORE") || rdb.BacklenOf([]byte(args[3])) == 0 {
		return args, nil
	}
	replies, err := t.demand(rdb.BacklenProbe(t.tempKey() + ":probe")...)
	if err != nil {
		return nil, err
	}
	results := replies[len(replies)-1]
	form := rdb.BacklenOf([]byte(at(results, rdb.BacklenProbeReply).Str))
	if form == 0 {
		return nil, refuse("the key %.200q needs the form in which the target stores streams, but its DUMP does not "+
			"show that: %.200s", args[1], results)
	}
	args = slices.Clone(args)
	args[3] = string(rdb.WithBacklen([]byte(args[3]), form, math.MaxInt32))
	return args, nil
}

// adapt returns a command as this target needs it.
func (t *target) adapt(c dbCommand) []string {
	args := c.args
	if t.isStandby {
		args = delayExpiry(args)
	}
	if !t.info.isRedoubt() {
		args = t.info.withKnownStreams(withoutCondition(args))
	}
	if t.info.valkeyVersion() >= 9 && c.name() == "RESTORE" {
		args = slices.Clone(args)
		args[3] = string(rdb.ForValkey([]byte(args[3])))
	}
	if !t.info.isAtLeast(7, 2) && c.name() == "RESTORE" {
		args = slices.Clone(args)
		args[3] = string(rdb.ForRedis70([]byte(args[3])))
	}
	return args
}

// begin opens a transaction that depends on the mark. isDone means that an earlier attempt has
// already written next. MULTI must be confirmed before any command is sent: if the server refused
// it, the commands would be executed one by one.
func (t *target) begin(next mark) (isDone bool, err error) {
	replies, err := t.exchange(selectDB(0), []string{"WATCH", t.key}, []string{"GET", t.key}, []string{"MULTI"})
	if err != nil {
		return false, err
	}
	for _, v := range replies {
		if v.Err() != nil && resp.ErrorCode(v.Err()) != "WRONGTYPE" {
			return false, v.Err()
		}
	}
	switch parseMark(replies[2].Str) {
	case next:
		t.close() // this ends the transaction
		return true, nil
	case t.mark:
		return false, nil
	}
	return false, errMarkChanged
}

// execute sends the commands of an open transaction. It returns the replies at the given places.
func (t *target) execute(all [][]string, positions []int) ([]resp.Value, error) {
	queued, err := t.exchange(all...)
	if err != nil {
		return nil, err
	}
	for i, v := range queued {
		if index, ok := slices.BinarySearch(positions, i); ok && v.Err() != nil {
			return nil, refusedError{index, describeRefusal(all[i], v.Err())}
		} else if v.Err() != nil {
			return nil, describeRefusal(all[i], v.Err())
		}
	}
	results := queued[len(queued)-1].Array
	if len(results) != len(all)-1 { // perhaps an earlier attempt has arrived late
		return nil, temporary{errors.New("another connection has written the position")}
	}
	for i, v := range results {
		_, isPosition := slices.BinarySearch(positions, i)
		if !isPosition && v.Err() != nil && !isReplicatedError(all[i][0], v.Str) {
			return nil, describeRefusal(all[i], v.Err())
		}
	}
	replies := make([]resp.Value, len(positions))
	for i, place := range positions {
		replies[i] = results[place]
	}
	return replies, nil
}

func describeRefusal(args []string, why error) error {
	hint := ""
	switch name := strings.ToUpper(args[0]); {
	case name == "HSETEX", name == "HPEXPIREAT", name == "HPERSIST",
		name == "RESTORE" && strings.Contains(why.Error(), "payload version"):
		hint = ". Fields of hashes that expire need Redis 8.0, Valkey 9.0 or redoubt"
	case isUnknown(why) && (strings.HasPrefix(name, "FT.") || strings.HasPrefix(name, "JSON.")):
		hint = ". JSON and search need Redis 8, Redis Stack or redoubt"
	}
	return fmt.Errorf("the target refuses %.100q: %w%s", args[:min(len(args), 2)], why, hint)
}

// admit returns an error if the target cannot execute a command as it is meant.
func (t *target) admit(c dbCommand) error {
	for _, arg := range c.args {
		if len(arg) > t.limits.argumentBytes {
			return refuse("%.100q has an argument of %d bytes: raise proto-max-bulk-len at the target, and run this command again", c.args[:2], len(arg))
		}
	}
	return t.needsDatabase(c.db)
}

// needsDatabase returns an error if the database does not exist. Inside a transaction, only SELECT
// would fail, and the next commands would be executed in the wrong database.
func (t *target) needsDatabase(db int) error {
	if db <= t.highestDB {
		return nil
	}
	replies, err := t.ask(selectDB(db))
	if err != nil {
		return err
	}
	if why := replies[0].Err(); why != nil {
		return refuse("the source has keys in database %d, but %s answers SELECT %[1]d with %[3]q: the target needs the setting databases %d or more, and the right to select them",
			db, t.addr, why, db+1)
	}
	t.highestDB = db
	return nil
}
