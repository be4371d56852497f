package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/rdb"
)

// VolumeOptions are the parameters by which Redis chooses the files that it loads at its start.
type VolumeOptions struct {
	AppendOnly     string // "yes", "no", or "" for Redis's default, which is no
	DBFilename     string
	AppendFilename string
	AppendDirname  string
	LoadTruncated  bool // aof-load-truncated
}

// Volume is the directory of a Redis that has stopped. Its files are only read.
type Volume struct {
	dir     fs.FS
	options VolumeOptions
	chosen  dataSet   // Redis would load it; it may have no files
	ignored []dataSet // each has files
}

// dataSet is the files that Redis loads together: an RDB file, or the parts of an AOF.
type dataSet struct {
	name    string // of the file or the manifest
	paths   []string
	isAOF   bool
	isStray bool // parts without their manifest; they may be those of another Redis
	bytes   int64
	written time.Time // of the newest file
	err     error     // why it cannot be loaded
	remedy  string    // how the user makes Redis choose it
	// isImported: Load has returned all its data, or a later state of them.
	isImported bool
}

// FindVolume returns nil if a directory has no data of Redis. The files of dir must implement io.ReaderAt.
func FindVolume(dir fs.FS, o VolumeOptions) *Volume {
	dump := findFile(dir, o.DBFilename, false)
	dump.remedy = "start with --appendonly no"
	single := findFile(dir, o.AppendFilename, true)
	single.remedy = "start with --appendonly yes"
	parts := findParts(dir, o)
	parts.remedy = single.remedy

	aof, older := single, dataSet{}
	if parts.exists() && !(parts.isStray && single.exists()) {
		aof, older = parts, single
		older.remedy = "move " + o.AppendDirname + " away, and start with --appendonly yes"
	}
	v := &Volume{dir: dir, options: o, chosen: dump, ignored: []dataSet{aof, older}}
	if o.AppendOnly == "yes" {
		v.chosen, v.ignored[0] = aof, dump
	}
	v.ignored = slices.DeleteFunc(v.ignored, func(s dataSet) bool { return !s.exists() })
	if !v.chosen.exists() && len(v.ignored) == 0 {
		return nil
	}
	return v
}

func (s *dataSet) exists() bool { return s.name != "" }

func findFile(dir fs.FS, name string, isAOF bool) dataSet {
	if isMissing(dir, name) {
		return dataSet{}
	}
	s := dataSet{name: name, isAOF: isAOF}
	s.add(dir, name)
	return s
}

func isMissing(dir fs.FS, name string) bool {
	_, err := fs.Stat(dir, name)
	return name == "" || errors.Is(err, fs.ErrNotExist)
}

func (s *dataSet) add(dir fs.FS, name string) {
	info, err := fs.Stat(dir, name)
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%s is not a regular file", name)
	}
	if err != nil {
		s.err = cmp.Or(s.err, err)
		return
	}
	s.paths, s.bytes = append(s.paths, name), s.bytes+info.Size()
	if info.ModTime().After(s.written) {
		s.written = info.ModTime()
	}
}

// findParts returns the AOF of Redis 7 and newer.
func findParts(dir fs.FS, o VolumeOptions) dataSet {
	manifest := path.Join(o.AppendDirname, o.AppendFilename+manifestSuffix)
	if isMissing(dir, manifest) {
		return findStrayParts(dir, o.AppendDirname, manifest)
	}
	paths, err := readManifest(dir, manifest)
	movedHere := path.Join(o.AppendDirname, o.AppendFilename)
	if slices.Equal(paths, []string{movedHere}) && isMissing(dir, movedHere) && !isMissing(dir, o.AppendFilename) {
		return dataSet{} // Redis 7 was stopped before it had moved the file of an older version
	}
	return partsOf(dir, manifest, paths, err)
}

func partsOf(dir fs.FS, manifest string, paths []string, err error) dataSet {
	s := dataSet{name: manifest, isAOF: true, err: err}
	for _, name := range paths {
		s.add(dir, name)
	}
	if s.err != nil {
		s.add(dir, manifest) // its time counts instead
	}
	return s
}

// findStrayParts returns the files of a directory without the manifest. Redis would start without them.
func findStrayParts(dir fs.FS, name, manifest string) dataSet {
	if isMissing(dir, name) {
		return dataSet{}
	}
	files, err := fs.ReadDir(dir, name)
	s := dataSet{name: name, isAOF: true, isStray: true, err: err}
	for _, file := range files {
		if file.Type().IsRegular() && !strings.HasPrefix(file.Name(), "temp-") {
			s.add(dir, path.Join(name, file.Name()))
		}
	}
	if s.err == nil && s.bytes == 0 {
		return dataSet{}
	}
	s.err = cmp.Or(s.err, fmt.Errorf("%s has files, but %s is missing: check --appendfilename", name, manifest))
	return s
}

// Name returns the file or the manifest that Redis would load, or else one that it would ignore.
func (v *Volume) Name() string {
	if v.chosen.exists() {
		return v.chosen.name
	}
	return v.ignored[0].name
}

// DataSet describes the files that Redis loads together: an RDB file, or an AOF.
type DataSet struct {
	Name  string   // of the file or the manifest
	Paths []string // of the files with data
	IsAOF bool
	// IsChosen: Redis would load it. IsImported: Volume.Load has returned all its data, or a later state of them.
	IsChosen, IsImported bool
	// Dialect is what the server that wrote the files can read.
	Dialect rdb.Dialect
	// Written is the time at which the data were current, at the earliest.
	Written time.Time
	Version int // of the RDB format; 0: the files begin with commands
	// History and Position are the state of which redoubt has made the first file. Redis drops them when it saves.
	History  string
	Position uint64
}

// DataSets returns the data sets of the volume, which may be nil. Parts without their manifest are none.
func (v *Volume) DataSets() (all []DataSet) {
	if v == nil {
		return nil
	}
	for _, s := range append([]dataSet{v.chosen}, v.ignored...) {
		if !s.exists() || s.isStray {
			continue
		}
		h := s.header(v.dir)
		if !h.isRDB && s.name == v.options.AppendFilename { // newer servers keep their AOF in a directory
			h.dialect = rdb.Redis6
		}
		written, _ := s.dataTimes(v.dir)
		all = append(all, DataSet{
			Name: s.name, Paths: s.paths, IsAOF: s.isAOF, Written: written,
			IsChosen: s.name == v.chosen.name, IsImported: s.isImported,
			Dialect: h.dialect, Version: h.version, History: h.history, Position: uint64(h.position),
		})
	}
	return all
}

// Capacity describes the node that gets the data of a volume.
type Capacity struct {
	Databases int
	// MaxBytes limits the data, and MaxPinnedBytes the part that must stay in memory. PeakBytes limits what is in
	// memory while the files are loaded, because later commands may delete keys. 0: no limit.
	MaxBytes, MaxPinnedBytes, PeakBytes int64
	// Policy is the maxmemory-policy by which keys are evicted until the data fits into MaxBytes. "": none are.
	Policy string
	// IsHeapFull may be nil. It measures the real memory, because the estimate of some keys is too low for PeakBytes.
	IsHeapFull func() bool
}

// Load returns the data that Redis would have after its start. It refuses if Redis would ignore newer data,
// and only c.Policy leaves out keys. It uses o.World and o.Output, and calls progress several times a second.
func (v *Volume) Load(
	ctx context.Context, o Options, c Capacity, progress func(doneBytes, totalBytes int64),
) (*fsm.Store, error) {
	p := newProcess(ctx, o, 0)
	p.setSpareBytes(c.PeakBytes, 0)
	options := replayOptions{
		databases: c.Databases, peakBytes: c.PeakBytes, maxPinnedBytes: c.MaxPinnedBytes,
		isHeapFull:  c.IsHeapFull,
		nowMs:       p.World.Now().UnixMilli(),
		refusesTorn: !v.options.LoadTruncated, progress: progress,
	}
	if v.chosen.err != nil {
		return nil, v.chosen.err
	}
	rivals, err := v.rivals(p, options) // first, so that only one store is in memory
	if err != nil {
		return nil, err
	}
	store, err := v.chosen.replay(p, v.dir, options)
	if err != nil {
		return nil, err
	}
	v.chosen.isImported = true
	if rivals, err = withOtherData(p, store, rivals); err != nil {
		return nil, err
	}
	for _, r := range rivals {
		if r.isAOF || !v.chosen.isAOF {
			return nil, v.refuseIgnoring(r.dataSet, "seems to have newer data")
		}
		if store, err = v.replayPast(p, r, options); err != nil {
			return nil, err
		}
	}
	neededBytes := store.MemoryBytes()
	if err := p.evictToFit(store, c); err != nil {
		return nil, err
	}
	if store.MemoryBytes() < neededBytes { // only the files have the evicted keys
		v.chosen.isImported = false
		for i := range v.ignored {
			v.ignored[i].isImported = false
		}
	}
	switch now := FindVolume(v.dir, v.options); {
	case now == nil || now.stamp() != v.stamp():
		return nil, refuse("the files have changed during the import: stop the Redis that writes them")
	case isFarAbove(store.MemoryBytes(), c.MaxBytes):
		return nil, refuse("the data of %s needs %s, but maxmemory is %s: raise it, or move the file away "+
			"to start empty. With this maxmemory-policy, eviction cannot make it fit",
			v.chosen.name, megabytes(neededBytes), megabytes(c.MaxBytes))
	case isFarAbove(store.PinnedBytes(), c.MaxPinnedBytes):
		return nil, refuse("the keys and short values of %s need %s of memory, but the node has %s for them: "+
			"give it more",
			v.chosen.name, megabytes(store.PinnedBytes()), megabytes(c.MaxPinnedBytes))
	case isStandby(store):
		return nil, refuse("%s is from a target of redoubt follow, so its keys do not have their real expiry: "+
			"move it away, start the node, and load it with redoubt import", v.chosen.name)
	}
	if !c.holds(store) {
		p.say("the data of %s fill the node, so it refuses writes that need memory", v.chosen.name)
		store.ImportLimits(c.MaxBytes, c.MaxPinnedBytes)
	}
	return store, nil
}

// isFarAbove leaves a margin, because the file of a full node is a little above its limit. 0 is no limit.
func isFarAbove(bytes, limit int64) bool { return limit > 0 && bytes > limit+limit/8 }

// stamp changes when a Redis writes to the volume.
func (v *Volume) stamp() (text string) {
	for _, s := range append([]dataSet{v.chosen}, v.ignored...) {
		text += fmt.Sprintln(s.paths, s.bytes, s.written.UnixNano())
	}
	return text
}

func (s *dataSet) replay(p *process, dir fs.FS, o replayOptions) (*fsm.Store, error) {
	if s.err != nil {
		return nil, s.err
	}
	var parts []part
	for _, name := range s.paths {
		file, err := dir.Open(name)
		if err != nil {
			return nil, err
		}
		defer file.Close()
		section := sectionOf(file)
		if section == nil {
			return nil, fmt.Errorf("%s is not a regular file", name)
		}
		parts = append(parts, part{name, section, s.isAOF})
	}
	return p.replay(o, parts)
}

// A later file need not have newer data: at its shutdown, Redis writes the data of its AOF to an RDB file
// too. So the times only say which files must be compared.

// rival is an ignored data set that may be newer than the chosen one.
type rival struct {
	*dataSet
	summary
}

// summary describes the data of an RDB file.
type summary struct {
	digest uint64 // of the libraries, the indexes, and the keys that have not expired
	keys   int    // with those that have expired
}

func (v *Volume) rivals(p *process, o replayOptions) (all []rival, err error) {
	o.refusesTorn = false
	for i := range v.ignored {
		s := &v.ignored[i]
		if v.isOlder(s) {
			p.Output.Result(s.name + " is older than " + v.chosen.name + ", and is ignored")
			continue
		}
		p.Output.Result(s.name + " may have newer data, so its contents are compared")
		summary, err := s.summary(p, v.dir, o)
		if err != nil {
			return nil, cmp.Or(p.ctx.Err(), v.refuseIgnoring(s, fmt.Sprintf("may have newer data (%v)", err)))
		}
		all = append(all, rival{s, summary})
	}
	return all, nil
}

// isOlder reports whether a data set is surely older than the chosen one.
func (v *Volume) isOlder(s *dataSet) bool {
	if seconds, ok := v.secondsAfterRewrite(s); ok && seconds < 0 {
		return true
	}
	_, latest := s.dataTimes(v.dir)
	earliest, _ := v.chosen.dataTimes(v.dir)
	return !latest.IsZero() && latest.Before(earliest)
}

// secondsAfterRewrite returns how long after the rewrite of the chosen AOF an RDB file was saved. A rewrite removes
// the states before it from the AOF.
func (v *Volume) secondsAfterRewrite(dump *dataSet) (seconds int64, ok bool) {
	if dump.isAOF || !v.chosen.isAOF {
		return 0, false
	}
	saved, rewritten := dump.header(v.dir).seconds, v.chosen.header(v.dir).rewrittenSeconds()
	return saved - rewritten, saved > 0 && rewritten > 0
}

// withOtherData returns the rivals whose data differ from those of the store.
func withOtherData(p *process, store *fsm.Store, rivals []rival) ([]rival, error) {
	if len(rivals) == 0 {
		return nil, nil
	}
	own, err := p.summaryOf(FileOf(store), store.Date())
	if err != nil {
		return nil, err
	}
	for _, r := range rivals {
		r.isImported = r.digest == own.digest
	}
	return slices.DeleteFunc(rivals, func(r rival) bool { return r.isImported }), nil
}

// replayPast loads the chosen AOF again. It refuses if the AOF never had the data of an RDB file.
func (v *Volume) replayPast(p *process, dump rival, o replayOptions) (*fsm.Store, error) {
	search := p.newPastSearch(v.dir, dump.dataSet, &v.chosen, dump.keys)
	o.beforeCommand = search.compare
	store, err := v.chosen.replay(p, v.dir, o)
	seconds, isRewritten := v.secondsAfterRewrite(dump.dataSet)
	switch {
	case err != nil:
		return nil, err
	case search.isFound:
		dump.isImported = true
		p.Output.Result(dump.name + " has an earlier state of " + v.chosen.name + ", and is ignored")
	case search.hasGivenUp(), isRewritten && seconds == 0: // it may be from just before the rewrite
		p.say("%s has other data than %s, and is ignored as in Redis", dump.name, v.chosen.name)
	default:
		return nil, v.refuseIgnoring(dump.dataSet, "seems to have newer data")
	}
	return store, nil
}

func (v *Volume) refuseIgnoring(s *dataSet, why string) error {
	loads := "start empty"
	if v.chosen.exists() {
		loads = "load " + v.chosen.name
	}
	return refuse("with appendonly %s, Redis would %s and ignore %s, which %s. To import that, %s. "+
		"To go on without it, move %s away",
		cmp.Or(v.options.AppendOnly, "no (its default)"), loads, s.name, why, s.remedy, topOf(s.name))
}

// topOf returns the first element of a path.
func topOf(name string) string {
	top, _, _ := strings.Cut(name, "/")
	return top
}

// dataTimes returns the times between which the data was current; zero: unknown. An RDB file names the second
// in which Redis began to write it. Unlike the time of the file, this survives a copy.
func (s *dataSet) dataTimes(dir fs.FS) (earliest, latest time.Time) {
	seconds := s.header(dir).seconds
	if s.isAOF || seconds == 0 {
		return s.written, s.written
	}
	earliest, latest = time.Unix(seconds, 0), time.Unix(seconds+1, 0)
	if s.written.Before(latest) && s.written.After(earliest) {
		latest = s.written
	}
	if s.bytes < chunkBytes && latest.Equal(s.written) { // a short file is written at once
		earliest = latest
	}
	return earliest, latest
}

// header is the beginning of an RDB file, or of the preamble of an AOF. Other files have the zero value.
type header struct {
	isRDB    bool
	dialect  rdb.Dialect
	version  int
	seconds  int64 // the field ctime
	position int64 // the field fsm.PositionInfo
	history  string
	hasData  bool
}

// rewrittenSeconds returns when the AOF was rewritten. A new AOF also has a preamble, but without data.
func (h header) rewrittenSeconds() int64 {
	if !h.hasData {
		return 0
	}
	return h.seconds
}

func (s *dataSet) header(dir fs.FS) header {
	if len(s.paths) == 0 {
		return header{}
	}
	file, err := dir.Open(s.paths[0])
	if err != nil {
		return header{}
	}
	defer file.Close()
	f, err := rdb.OpenFile(file)
	if err != nil {
		return header{}
	}
	f.SetLimits(rdb.Limits{ItemBytes: rdb.MaxPayloadBytes, GroupBytes: rdb.MaxPayloadBytes})
	first, err := f.Next() // the fields come before the first entry
	hasData := first != nil || errors.Is(err, rdb.ErrNoMemory)
	return header{
		isRDB: true, dialect: f.Dialect(), seconds: number(f.Info["ctime"]), hasData: hasData,
		position: number(f.Info[fsm.PositionInfo]), history: f.Info[fsm.HistoryInfo], version: f.Version(),
	}
}

func (s *dataSet) summary(p *process, dir fs.FS, o replayOptions) (summary, error) {
	if s.isAOF || s.err != nil {
		store, err := s.replay(p, dir, o)
		if err != nil {
			return summary{}, err
		}
		return p.summaryOf(FileOf(store), o.nowMs)
	}
	file, err := dir.Open(s.name)
	if err != nil {
		return summary{}, err
	}
	return p.summaryOf(file, o.nowMs)
}

// summaryOf reads an RDB file as it is at a time. It closes the file.
func (p *process) summaryOf(file io.ReadCloser, nowMs int64) (s summary, err error) {
	defer file.Close()
	err = p.eachEntry(file, false, func(f *rdb.File, e *rdb.Entry) error {
		switch {
		case e == nil && lossesIn(f) != nil:
			return errors.New(describeLacking(lossesIn(f)))
		case e == nil:
			return s.addIndexes(f.ModuleData)
		case e.Script != nil:
		case e.ExpireAt != 0 && e.ExpireAt < nowMs:
			s.keys++
		case unknownModule(e) != "":
			return fmt.Errorf("the key %q has a value of a module", e.Key)
		case e.Library != nil:
			s.digest += hashOf(0, e.Library)
		default:
			c, err := roughContentOf(e, nowMs)
			if err != nil {
				return err
			}
			s.digest += c.share(key{e.DB, string(e.Key)})
			s.keys++
		}
		return p.step(func() string { return fmt.Sprintf("comparing %d keys", s.keys) })
	})
	return s, err
}

// addIndexes takes only names. An RDB file of an old version has defaults that the command in an AOF lacks.
func (s *summary) addIndexes(all []rdb.ModuleData) error {
	data, lacking := searchDataIn(all)
	if lacking != nil {
		return errors.New(describeLacking(lacking))
	}
	for _, c := range data.dictionaries {
		for _, word := range c.args[2:] {
			s.digest += hashOf(0, []byte(rdb.DictionariesType), []byte(c.args[1]), []byte(word))
		}
	}
	for _, d := range data.indexes {
		for _, alias := range d.Aliases {
			s.digest += hashOf(indexShare(d.Name), []byte("alias"), []byte(alias))
		}
		for _, f := range d.Fields {
			s.digest += hashOf(indexShare(d.Name), []byte(f.Name))
		}
	}
	return nil
}

// roughContentOf leaves out what may differ between an AOF and the RDB file of the same moment. Redis 6 may log
// an expiry a millisecond later. And redoubt rounds the last digit of a stored distance differently.
func roughContentOf(e *rdb.Entry, nowMs int64) (c content, err error) {
	const maxDistance = 1e8 // half of the equator, in feet
	if e.Value.Kind == keyspace.SortedSet {
		c.kind = e.Value.Kind
		err = e.Value.Items(func(item rdb.Item) {
			score, _ := strconv.ParseFloat(string(item.Value), 64)
			if score < maxDistance && score != math.Trunc(score) {
				item.Value = strconv.AppendFloat(nil, score, 'e', 6, 64)
			}
			c.addItem(item)
		})
	} else {
		c, _, err = contentOf(e.Value, nowMs)
	}
	c.expireAt = min(e.ExpireAt, 1)
	return c, err
}
