package transfer

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/rdb"
	"redoubt/fsm/registry"
	"redoubt/fsm/search/schema"
	"redoubt/resp"
)

// replay loads the files of a Redis into a store in memory, as Redis does at its start. No client sees this
// store, so a replay needs no mark, no rights and no way to continue.
//
// Nothing expires before the end. A later command may have changed a key while it was still alive.
type replay struct {
	*process
	replayOptions
	store *fsm.Store
	seed  uint64

	queue        commandQueue
	entry, reply []byte // memory that each command reuses

	doneBytes, totalBytes int64 // of the files; done are those before the current one
	leftOut               int64 // keys and commands of modules
	measuredBytes         int64 // the pinned data at the newest call of isHeapFull
	ignoresAccesses       bool  // the data need the memory of the hints for LRU and LFU
}

type replayOptions struct {
	databases int
	peakBytes int64 // the memory that the data may take at any moment; 0: no limit
	// maxPinnedBytes and isHeapFull are those of Capacity.
	maxPinnedBytes int64
	isHeapFull     func() bool
	nowMs          int64 // of all commands, so relative expiries count from here
	// refusesTorn is aof-load-truncated no.
	refusesTorn bool
	progress    func(doneBytes, totalBytes int64) // may be nil
	// beforeCommand may be nil. It gets the data before each command or transaction of an AOF.
	beforeCommand func(*fsm.Store) error
}

// part is an open file of a Redis.
type part struct {
	name  string
	file  *io.SectionReader
	isAOF bool
}

// replay returns the data of some files, which are an RDB file or the parts of an AOF.
func (p *process) replay(o replayOptions, parts []part) (*fsm.Store, error) {
	config := fsm.Config{Databases: o.databases}
	if p.UseDisk != nil {
		p.cleanValues = p.UseDisk(&config)
	}
	r := &replay{process: p, replayOptions: o, store: fsm.New(config)}
	r.seed = hashOf(0, []byte(p.World.NewID()))
	for _, part := range parts {
		r.totalBytes += part.file.Size()
	}
	if err := r.store.RaiseLevel(fsm.HighestLevel); err != nil {
		return nil, err
	}
	if err := r.execute(in(0, "REDOUBT", "SET", "import-mode", "yes")); err != nil {
		return nil, err
	}
	for i, part := range parts {
		if err := r.load(part, i == len(parts)-1); err != nil {
			return nil, fmt.Errorf("%s: %w", part.name, err)
		}
		r.doneBytes += part.file.Size()
	}
	if r.leftOut > 0 {
		p.Output.Result(fmt.Sprintf("%d keys and commands of modules were left out", r.leftOut))
	}
	return r.store, r.expire()
}

func (r *replay) load(p part, isLast bool) error {
	if p.isAOF && (p.file.Size() == 0 || beginsWithCommand(p.file)) {
		return r.loadCommands(p, 0, isLast)
	}
	s := r.newSnapshot(p.file, p.isAOF)
	if err := s.each(func(f *rdb.File, e *rdb.Entry) error { return r.loadEntry(s, f, e) }); err != nil {
		// A failed replay leaves nothing behind, so only it needs the check. Damage may be the cause of any error.
		checked, damage := r.checkSnapshot(p.file, p.isAOF)
		return cmp.Or(damage, r.needsDatabase(checked.highestDB), err)
	}
	if !p.isAOF {
		return nil
	}
	return r.loadCommands(p, s.end, isLast)
}

// loadEntry gets each entry of an RDB file, and then nil.
func (r *replay) loadEntry(s *snapshot, f *rdb.File, e *rdb.Entry) (err error) {
	switch {
	case e == nil || e.Value == nil:
		err = r.loadDefinitions(s, f, e)
	case unknownModule(e) != "" && !r.SkipModules:
		err = refuseModule(e)
	case unknownModule(e) != "":
		r.leftOut++
	case e.DB >= r.databases:
		err = r.needsDatabase(e.DB)
	case !s.isPreamble && e.ExpireAt != 0 && e.ExpireAt < r.nowMs: // no command follows that could save it
	case e.Long() || len(e.Key)+len(e.Payload) > maxQueuedBytes || e.Value.Kind == keyspace.Stream:
		err = r.restoreAlone(s, f, e)
	default:
		err = r.queueRestore(e)
	}
	if err != nil {
		return err
	}
	return r.stepAt(int64(f.Offset()))
}

// loadDefinitions loads a library or a script, or the indexes at the end of the file.
func (r *replay) loadDefinitions(s *snapshot, f *rdb.File, e *rdb.Entry) error {
	if err := r.flush(); err != nil {
		return err
	}
	switch {
	case e != nil && e.Library != nil:
		return r.executeOfFile(in(0, "FUNCTION", "LOAD", string(e.Library)))
	case e != nil:
		return r.executeOfFile(in(0, "SCRIPT", "LOAD", string(e.Script)))
	}
	if err := s.noteEnd(f); err != nil {
		return err
	}
	for _, c := range s.dictionaries {
		if err := r.executeOfFile(c); err != nil {
			return err
		}
	}
	return r.createIndexes(s.indexes)
}

// restoreAlone loads a key that may be too large for the queue. Even a short stream may have parts that pass the
// limits of the file, which snapshot.add finds.
func (r *replay) restoreAlone(s *snapshot, f *rdb.File, e *rdb.Entry) error {
	err := r.flush()
	if err == nil && !e.Long() && e.Value.Kind == keyspace.Stream {
		err = s.add(e)
	}
	switch {
	case err != nil:
	case e.Long():
		err = r.restoreLong(s, f, e)
	default:
		err = r.executeOfFile(in(e.DB, "RESTORE", string(e.Key), decimal(e.ExpireAt), string(e.Payload), "ABSTTL"))
	}
	if err == nil {
		r.importAccess(e.DB, e.Key, e.IdleSeconds, e.Frequency)
	}
	return err
}

func (r *replay) importAccess(db int, key []byte, idleSeconds, frequency int64) {
	if !r.ignoresAccesses {
		r.store.ImportAccess(db, key, idleSeconds, frequency)
	}
}

func (r *replay) createIndexes(definitions []*schema.Definition) error {
	for _, d := range definitions {
		commands := createIndex(d)
		for _, alias := range d.Aliases {
			commands = append(commands, in(0, "FT.ALIASADD", alias, d.Name))
		}
		for _, c := range commands {
			if err := r.executeOfFile(c); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *replay) restoreLong(s *snapshot, f *rdb.File, e *rdb.Entry) (err error) {
	var known longValue
	if e.Value.Kind == keyspace.Stream || e.Value.Module != "" {
		if known, err = s.describeLong(f); err != nil {
			return err
		}
	}
	limits := r.fileLimits()
	b := builder{key: key{e.DB, string(e.Key)}, write: func(commands []dbCommand) error {
		err := r.executeAll(commands)
		limits.ItemBytes = r.fileLimits().ItemBytes // the items so far may have used the spare memory
		f.SetLimits(limits)
		return err
	}}
	if err := b.build(e.Value, &known); err != nil || e.ExpireAt == 0 {
		return err
	}
	return r.execute(in(e.DB, "PEXPIREAT", b.key.name, decimal(e.ExpireAt)))
}

func (r *replay) executeAll(commands []dbCommand) error {
	for _, c := range commands {
		if err := r.execute(c); err != nil {
			return err
		}
	}
	return r.ctx.Err()
}

// loadCommands executes the commands from an offset on.
func (r *replay) loadCommands(p part, offset int64, isLast bool) error {
	for file := newAOFReader(p.file, offset); ; {
		begin := file.complete
		commands, err := file.next(r.spareBytes)
		switch {
		case err == io.EOF:
			return r.flush()
		case err == errTorn:
			return cmp.Or(r.flush(), r.acceptTorn(p, begin, isLast))
		case err != nil:
			return cmp.Or(r.flush(), err)
		}
		if r.beforeCommand != nil {
			if err := r.flush(); err != nil {
				return err
			}
			if err := r.beforeCommand(r.store); err != nil {
				return err
			}
		}
		for _, c := range commands {
			if err := r.queueOrExecute(c, begin); err != nil {
				return err
			}
		}
		if err := r.stepAt(file.complete); err != nil {
			return err
		}
	}
}

// acceptTorn follows Redis, but it does not cut the file.
func (r *replay) acceptTorn(p part, complete int64, isLast bool) error {
	switch {
	case !isLast:
		return fmt.Errorf("%w after byte %d, but another file follows it", errTorn, complete)
	case r.refusesTorn:
		return fmt.Errorf("%w after byte %d: --aof-load-truncated yes leaves out the rest", errTorn, complete)
	}
	r.say("%s: %v: its last %d bytes are left out, as in Redis", p.name, errTorn, p.file.Size()-complete)
	return nil
}

// executeOfFile executes a command that a Redis has logged. It has succeeded there, so an error means that the
// data would differ. A file cannot change users or settings. A command with a rule here must not be isPlainWrite.
func (r *replay) executeOfFile(c dbCommand) error {
	args := c.argBytes()
	spec, errText := registry.Commands.Resolve(args)
	switch {
	case spec == nil && strings.Contains(c.args[0], "."): // the custom for names of modules
		return r.leaveOutOfModule(c)
	case c.name() == "PFDEBUG", spec != nil && changesNoData(spec):
		return nil
	case spec == nil:
		return refusal(c, resp.ErrorReply(errText))
	case !writesOnlyData(spec) || c.name() == "REDOUBT":
		return refusal(c, errors.New("it does not belong into such a file"))
	}
	r.limitCommands()
	err := r.apply(c, spec, args)
	switch reply, ok := errors.AsType[resp.ErrorReply](err); {
	case ok && mayFail(spec, reply):
		return nil
	case ok && reply == resp.ErrStreamBelowOwnDeleted:
		return r.setIDBelowDeleted(c)
	case ok && c.isOfIndex() && resp.ErrorCode(reply) != "OOM":
		return r.leaveOut(describeIndexRefusal(c, reply))
	}
	return err
}

// setIDBelowDeleted executes an XSETID whose id is below the stream's max-deleted-entry-id. Only Redis 7.0 allows
// that. So it lowers max-deleted-entry-id first.
func (r *replay) setIDBelowDeleted(c dbCommand) error {
	const highestID = "18446744073709551615-18446744073709551615"
	if err := r.execute(in(c.db, "XSETID", c.args[1], highestID, "MAXDELETEDID", c.args[2])); err != nil {
		return err
	}
	return r.execute(c)
}

func (r *replay) leaveOutOfModule(c dbCommand) error {
	if !r.SkipModules {
		return refuse("%.100q is a command of a module, which redoubt does not have: %s", c.args[0], skipModulesHint)
	}
	r.leftOut++
	return nil
}

// changesNoData is true for commands such as PFCOUNT, which Redis logs because it stores the result.
func changesNoData(spec *command.Spec) bool {
	return spec.Class == command.Read || spec.Group == "pubsub" || spec.Name == "ping"
}

func writesOnlyData(spec *command.Spec) bool {
	return spec.Class == command.Write && (spec.Flags&command.FlagWrite != 0 || spec.Group == "scripting")
}

// mayFail reports whether an error of a command leaves the same data as in Redis. Before version 7, Redis can
// log a script itself, also one that has failed after a write. And a script that is not stored matters only
// to a later EVALSHA.
func mayFail(spec *command.Spec, reply resp.ErrorReply) bool {
	ofRedoubt := []string{
		resp.ErrNoScript, resp.ScriptSyntax(""), resp.ErrScriptCommand, resp.ErrNotInScript, resp.ErrCommandFailed,
		"ERR user_script:", // an error of Lua itself: Redis 6 has functions such as print, and lets scripts change _G
	}
	switch {
	case spec.Name == "script|load":
		return true
	case spec.HasScript || spec.Name == "evalsha":
		isInReply := func(text string) bool { return strings.Contains(string(reply), text) }
		return resp.LimitOf([]byte(reply)) == "" && !slices.ContainsFunc(ofRedoubt, isInReply)
	}
	return false
}

func refusal(c dbCommand, why error) error {
	return fmt.Errorf("redoubt refuses %.100q in database %d: %w", c.args[:min(len(c.args), 2)], c.db, why)
}

// execute executes a command that the replay has made.
func (r *replay) execute(c dbCommand) error {
	args := c.argBytes()
	r.setPlan(0)
	return r.apply(c, registry.Commands.LookupArgs(args), args)
}

func (r *replay) apply(c dbCommand, spec *command.Spec, args [][]byte) error {
	if err := r.needsDatabase(c.db); err != nil {
		return err
	}
	r.applyEntry(fsm.Command{User: acl.Node, DB: c.db, Proto: 2, Spec: spec, Args: args})
	if text, isError := bytes.CutPrefix(r.reply, []byte("-")); isError {
		return refusal(c, resp.ErrorReply(bytes.TrimSpace(text)))
	}
	return r.makeRoom()
}

// makeRoom is called after each entry.
func (r *replay) makeRoom() error {
	if r.cleanValues != nil {
		if err := r.cleanValues(r.store); err != nil {
			return fmt.Errorf("the disk does not take the values that do not fit into the memory: %w", err)
		}
	}
	return r.checkMemory()
}

// applyEntry returns how many commands at the end were not executed. The first one always is.
func (r *replay) applyEntry(commands ...fsm.Command) (postponed int) {
	r.entry = fsm.AppendEntry(r.entry[:0], commands)
	postponed = r.applyStamped(r.entry)
	if cap(r.entry) > 2*maxBatchBytes {
		r.entry = nil
	}
	return postponed
}

func (r *replay) applyStamped(entry []byte) (postponed int) {
	index := r.store.Index() + 1
	fsm.Stamp(entry, r.nowMs, r.seed+index)
	result := r.store.Apply(index, entry, r.reply[:0])
	r.reply = result.Replies
	r.store.Spill()
	return result.Postponed
}

func (r *replay) needsDatabase(db int) error {
	if db >= r.databases {
		return refuse("it has keys in database %d, so redoubt needs the setting databases %d or more", db, db+1)
	}
	return nil
}

// stepAt is step at an offset of the current file.
func (r *replay) stepAt(offset int64) error {
	return r.step(func() string {
		done := r.doneBytes + offset
		if r.progress != nil {
			r.progress(done, r.totalBytes)
		}
		return fmt.Sprintf("%3d%%  loading %d keys", 100*done/max(r.totalBytes, 1), r.store.Stats().Keys)
	})
}

// expire ends the import mode, and removes what has expired. The same entries build the indexes.
func (r *replay) expire() error {
	if err := r.execute(in(0, "REDOUBT", "SET", "import-mode", "no")); err != nil {
		return err
	}
	for r.ctx.Err() == nil {
		if ms, ok := r.store.NextExpiry(); (!ok || ms > r.nowMs) && !r.store.HasBackgroundWork() {
			break
		}
		r.applyEntry()
		if err := cmp.Or(r.makeRoom(), r.stepAt(0)); err != nil {
			return err
		}
	}
	return r.ctx.Err()
}

// isStandby reports whether the data is from a target of Follow.
func isStandby(store *fsm.Store) bool { return readFrom(store, in(0, "EXISTS", FollowKey)).Int == 1 }
