package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/rdb"
	"redoubt/internal/humanize"
	"redoubt/resp"
)

// Load writes the keys, libraries and indexes of an RDB file or an AOF to o.Target, which may serve clients
// meanwhile. It reads each key back and compares it with the file. Without o.Overwrite it leaves existing
// keys as they are. A damaged file changes nothing. A file that is no io.Seeker is first copied to a
// temporary file.
func Load(ctx context.Context, o Options, file io.Reader) error {
	return load(ctx, o, func(t *target) (*snapshot, error) { return t.snapshotOfFile(file) })
}

// LoadParts is Load for an AOF of several files. The files of dir must implement io.ReaderAt.
func LoadParts(ctx context.Context, o Options, dir fs.FS, manifest string) error {
	paths, err := readManifest(dir, manifest)
	parts := partsOf(dir, manifest, paths, err)
	return load(ctx, o, func(t *target) (*snapshot, error) {
		return t.snapshotOfReplay(func(o replayOptions) (*fsm.Store, error) { return parts.replay(t.process, dir, o) })
	})
}

func load(ctx context.Context, o Options, read func(*target) (*snapshot, error)) error {
	p := newProcess(ctx, o, o.Target.Timeout)
	t := newTarget(p, "")
	t.key, t.lease = loadPrefix+t.owner, leaseTime
	defer t.close()
	if err := t.check(loadRights); err != nil {
		return err
	}
	if !t.info.isRedoubt() { // it may be the Redis that has written the file
		return refuse("%s is not a node of redoubt: check --addr", t.addr)
	}
	defer p.closeCopies()
	s, err := read(t)
	if err != nil {
		return fmt.Errorf("nothing was imported: %w", err)
	}
	if err := t.checkRoom(s); err != nil {
		return err
	}
	before, err := t.askInfo()
	if err != nil {
		return err
	}
	l := &loader{
		target:   t,
		snapshot: s,
		next:     mark{position: position{history: "file"}, state: copying},
		isShared: true,
	}
	err = l.run("imported")
	if t.mark != (mark{}) && (err == nil || ctx.Err() != nil) {
		err = errors.Join(err, t.end(l.tempDB))
	}
	isMarkGone := errors.Is(err, errMarkChanged)
	if isMarkGone {
		err = refuse("the key %s was deleted, perhaps by FLUSHALL or by eviction: run the same command again", t.key)
	}
	l.report()
	if err == nil || isMarkGone {
		err = errors.Join(err, t.checkEvictions(before))
	}
	return errors.Join(err, p.verdict())
}

// snapshotOfFile returns the data of an RDB file or of an AOF.
func (t *target) snapshotOfFile(file io.Reader) (*snapshot, error) {
	whole, err := t.seekable(file)
	if err != nil {
		return nil, err
	}
	if !beginsWithCommand(whole) {
		if s, err := t.checkSnapshot(whole, false); !errors.Is(err, rdb.ErrCommandsFollow) {
			return s, err
		}
	}
	return t.snapshotOfReplay(func(o replayOptions) (*fsm.Store, error) {
		return t.replay(o, []part{{"the append-only file", whole, true}})
	})
}

// snapshotOfReplay converts an AOF. Its commands must not run at the target: they could change keys of
// others, and clients would see old states.
func (t *target) snapshotOfReplay(replay func(replayOptions) (*fsm.Store, error)) (*snapshot, error) {
	values, err := t.settings("databases")
	if err != nil {
		return nil, err
	}
	nowMs, err := t.nowMs()
	if err != nil {
		return nil, err
	}
	const maxDatabases = 1024 // for a user without the right to CONFIG GET
	store, err := replay(replayOptions{databases: cmp.Or(int(number(values["databases"])), maxDatabases), nowMs: nowMs})
	if err != nil {
		return nil, err
	}
	file := FileOf(store)
	defer file.Close()
	return t.snapshotOfFile(file)
}

// checkEvictions returns an error if keys were evicted since before. A key may be gone after it was
// compared.
func (t *target) checkEvictions(before info) error {
	now, err := t.askInfo()
	// Each process has its own counter.
	if n := number(now["evicted_keys"]) - number(before["evicted_keys"]); n > 0 && now["run_id"] == before["run_id"] {
		return refuse("the cluster has evicted %d keys during the import, older or imported ones: raise maxmemory, and run the same command again", n)
	}
	return err
}

// seekable returns a file that can be read more than once. It may be a copy, which lives until closeCopies.
func (p *process) seekable(file io.Reader) (*io.SectionReader, error) {
	if whole := sectionOf(file); whole != nil {
		return whole, nil
	}
	s, err := p.newSpool()
	if err != nil {
		return nil, err
	}
	p.copies = append(p.copies, s)
	return p.fill(s, file)
}

func (p *process) closeCopies() {
	for _, s := range p.copies {
		s.close()
	}
}

// sectionOf returns nil if the file can be read only once.
func sectionOf(file io.Reader) *io.SectionReader {
	f, ok := file.(interface {
		io.ReaderAt
		io.Seeker
	})
	if !ok {
		return nil
	}
	from, err := f.Seek(0, io.SeekCurrent)
	to, endErr := f.Seek(0, io.SeekEnd)
	if err != nil || endErr != nil {
		return nil
	}
	return io.NewSectionReader(f, from, to-from)
}

// loader writes a snapshot to a target.
type loader struct {
	*target
	snapshot *snapshot
	next     mark // for the next transaction
	// isShared: the target has keys of others, and no comparison of all keys will follow.
	isShared bool

	batch      []shortValue
	batchBytes int
	tempDB     int // database of the temporary key

	keys, modules                                int64
	indexes                                      names
	existing, existingLibraries, existingIndexes names
}

// shortValue is a key that one RESTORE can write.
type shortValue struct {
	key      key
	expireAt int64
	payload  string
}

func (v *shortValue) content() content {
	c := contentOfPayload([]byte(v.payload))
	c.expireAt = withoutDelay(v.expireAt)
	return c
}

// maxBatchCommands and maxBatchBytes are the usual size of a transaction. It takes the target some
// milliseconds.
const (
	maxBatchCommands = 2000
	maxBatchBytes    = 1 << 20
)

// run writes all entries. It goes on if the target refuses some, and adds them to the differences.
func (l *loader) run(verb string) error {
	began := l.World.Now()
	progress := func() string {
		seconds := max(l.since(began), time.Millisecond).Seconds()
		return fmt.Sprintf("%s, %s, %.1f s, %.0f keys/s",
			humanize.Count(l.keys, "key"), megabytes(l.snapshot.file.Size()), seconds, float64(l.keys)/seconds)
	}
	err := l.snapshot.each(func(f *rdb.File, e *rdb.Entry) error {
		if e == nil {
			return l.finish()
		}
		if err := l.entry(f, e); err != nil {
			return err
		}
		return l.step(func() string { return fmt.Sprintf("%3d%%  %s", l.snapshot.percent(f), progress()) })
	})
	if err == nil {
		l.say("%s %s", verb, progress())
	}
	if l.indexes.count > 0 {
		l.say("%s the definitions of indexes, which the target builds in the background: %s", verb, &l.indexes)
	}
	return err
}

// finish creates the indexes after the keys, so that they never see a temporary key.
func (l *loader) finish() error {
	if err := l.send(); err != nil {
		return err
	}
	for _, d := range l.snapshot.indexes {
		if err := l.index(d); err != nil {
			return err
		}
	}
	return l.dictionaries()
}

func (l *loader) entry(f *rdb.File, e *rdb.Entry) error {
	k := key{e.DB, string(e.Key)}
	if l.snapshot.isStandby {
		e.ExpireAt, e.Payload = withoutDelay(e.ExpireAt), rdb.WithFieldExpiries(e.Payload, withoutDelay)
	}
	switch {
	case e.Library != nil:
		return l.library(string(e.Library))
	case e.Script != nil:
		_, err := l.commit([]dbCommand{in(0, "SCRIPT", "LOAD", string(e.Script))}, l.next)
		return err
	case unknownModule(e) != "":
		l.modules++
		return nil
	case k.name == l.key, k == key{0, FollowKey}: // the source was a target itself
		return nil
	case e.Long():
		return l.long(k, f, e)
	}
	l.batch = append(l.batch, shortValue{k, e.ExpireAt, string(e.Payload)})
	l.batchBytes += len(e.Key) + len(e.Payload)
	if len(l.batch) < maxBatchCommands && l.batchBytes < maxBatchBytes {
		return nil
	}
	return l.send()
}

// send restores the keys of the batch.
func (l *loader) send() error {
	var batch []shortValue
	var commands []dbCommand
	keys := make([]key, len(l.batch))
	for i := range l.batch {
		keys[i] = l.batch[i].key
	}
	wanted, err := l.wanted(keys)
	if err != nil {
		return err
	}
	for i, v := range l.batch {
		if !wanted[i] {
			continue
		}
		restore := in(v.key.db, "RESTORE", v.key.name, decimal(v.expireAt), v.payload, "ABSTTL")
		if l.Overwrite {
			restore.args = append(restore.args, "REPLACE")
		}
		batch, commands = append(batch, v), append(commands, restore)
	}
	l.batch, l.batchBytes = l.batch[:0], 0
	for len(batch) > 0 {
		n := l.fitting(commands)
		for _, v := range batch[:n] {
			l.next.sum += l.share(v.key, v.content)
		}
		replies, err := l.commit(commands[:n], l.next)
		if err == nil {
			err = l.verify(batch[:n], replies)
		}
		if err != nil {
			return err
		}
		batch, commands = batch[n:], commands[n:]
	}
	return nil
}

// share returns what a key adds to the sum of the mark. Only a target without the import mode needs
// the sum.
func (l *loader) share(k key, read func() content) uint64 {
	if !l.isStandby || l.isOwn(k.name) {
		return 0
	}
	c := read()
	return c.share(k)
}

// wanted reports for each key whether to write it. So a repeated import adds nothing to the log.
func (l *loader) wanted(keys []key) ([]bool, error) {
	wanted := make([]bool, len(keys))
	var exist [][]resp.Value
	var err error
	if l.isShared {
		exist, err = l.askEach(keys, []string{"EXISTS"})
	}
	for i, k := range keys {
		exists := exist != nil && exist[i][0].Int > 0
		if exists {
			l.existing.add("%s", k)
		}
		wanted[i] = !exists || l.Overwrite
	}
	return wanted, err
}

// verify checks a batch by its replies, or by its contents. replies is nil if they were lost.
func (l *loader) verify(batch []shortValue, replies []resp.Value) error {
	var values []shortValue
	var keys []key
	for i, v := range batch {
		switch {
		case replies != nil && l.isShared && resp.ErrorCode(replies[i].Err()) == "BUSYKEY":
			// A client has just created it.
			l.existing.add("%s", v.key)
		case replies != nil && replies[i].Err() != nil:
			l.differences.add("%s (%v)", v.key, describeRefusal([]string{"RESTORE"}, replies[i].Err()))
			l.next.sum -= l.share(v.key, v.content)
		case replies != nil && !l.isShared:
			l.keys++
		default:
			values, keys = append(values, v), append(keys, v.key)
		}
	}
	if len(keys) == 0 {
		return nil
	}
	found, nowMs, err := l.readNow(keys)
	for i := range found {
		want := values[i].content()
		if how := difference(&want, &found[i], nowMs); how != "" {
			l.differences.add("%s (%s)", keys[i], how)
			l.next.sum -= l.share(keys[i], values[i].content)
		} else {
			l.keys++
		}
	}
	return err
}

// library loads a library, and checks that the target has it then.
func (l *loader) library(code string) error {
	load := in(0, "FUNCTION", "LOAD", code)
	if l.Overwrite {
		load = in(0, "FUNCTION", "LOAD", "REPLACE", code)
	}
	before := l.next.sum
	l.next.sum += hashOf(0, []byte(code))
	replies, err := l.commit([]dbCommand{load}, l.next)
	if err != nil {
		return err
	}
	all, err := l.libraries()
	name := libraryName(code)
	switch found, exists := all[name]; {
	case err != nil || found == code:
		return err
	case exists && l.isShared && !l.Overwrite:
		l.existingLibraries.add("%q", name)
	case replies != nil && replies[0].Err() != nil:
		l.differences.add("the library %q (%v)", name, replies[0].Err())
	default:
		l.differences.add("the library %q (missing at the target)", name)
	}
	l.next.sum = before
	return nil
}

// libraryName returns the name in the first line: #!lua name=NAME.
func libraryName(code string) string {
	first, _, _ := strings.Cut(code, "\n")
	for _, word := range strings.Fields(first) {
		if option, name, _ := strings.Cut(strings.Trim(word, `"'`), "="); strings.EqualFold(option, "name") {
			return strings.Trim(name, `"'`)
		}
	}
	return ""
}

// report prints what may surprise the user.
func (l *loader) report() {
	what := "existed and were not changed; --replace overwrites them"
	if l.Overwrite {
		what = "existed and were replaced"
	}
	if l.existing.count > 0 {
		l.Output.Result(fmt.Sprintf("%d keys %s: %s", l.existing.count, what, &l.existing))
	}
	if l.existingLibraries.count > 0 {
		l.Output.Result(fmt.Sprintf("%d libraries %s: %s", l.existingLibraries.count, what, &l.existingLibraries))
	}
	if l.existingIndexes.count > 0 {
		l.Output.Result(fmt.Sprintf("%d indexes %s: %s", l.existingIndexes.count, what, &l.existingIndexes))
	}
	if l.modules > 0 {
		l.Output.Result(fmt.Sprintf("%d keys of modules were left out", l.modules))
	}
}
