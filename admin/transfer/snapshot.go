package transfer

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"redoubt/fsm/rdb"
)

// snapshot is an RDB file. After checkSnapshot it was read once and is intact.
type snapshot struct {
	process   *process
	file      *io.SectionReader
	match     Patterns
	skipped   func(*rdb.File) error // is called for each key that match does not choose
	info      map[string]string     // its auxiliary fields
	keys      int64
	libraries int
	searchData
	highestDB int
	bytes     int64 // of all names and values, without compression
	dialect   rdb.Dialect
	// atBorder has the keys whose values do not suit all servers. They have the form backlen.
	atBorder names
	backlen  rdb.Backlen
	// mayNotSuitRedis: see describeUnsuited.
	mayNotSuitRedis bool
	// isStandby: the file is from a target of Follow, so its expiries are delayed.
	isStandby bool
	// isPreamble: the file may be an AOF. Its commands begin at end.
	isPreamble bool
	end        int64
}

const skipModulesHint = "redoubt import --skip-modules leaves such data out"

// longValue is what must be known about a value before it is built in parts.
type longValue struct {
	content content
	pending []rdb.StreamID // of all groups, and the entries that have an iid; in order
}

func (p *process) newSnapshot(file *io.SectionReader, isPreamble bool) *snapshot {
	s := &snapshot{process: p, file: file, match: p.Match, isPreamble: isPreamble}
	s.skipped = func(f *rdb.File) error {
		return p.step(func() string { return fmt.Sprintf("%3d%%  skipping keys outside of --match", s.percent(f)) })
	}
	return s
}

// checkSnapshot reads a whole file. So damage and data of modules are found before the target
// changes.
func (p *process) checkSnapshot(file *io.SectionReader, isPreamble bool) (*snapshot, error) {
	s := p.newSnapshot(file, isPreamble)
	err := s.each(func(f *rdb.File, e *rdb.Entry) error {
		s.info = f.Info
		switch {
		case e == nil:
			return s.noteEnd(f)
		case e.Library != nil:
			s.libraries++
		case unknownModule(e) != "" && !p.SkipModules:
			return refuseModule(e)
		case e.Value != nil && unknownModule(e) == "":
			if err := errors.Join(s.checkPartners(f, e), s.add(e)); err != nil {
				return err
			}
		}
		return p.step(func() string { return fmt.Sprintf("%3d%%  checking %d keys", s.percent(f), s.keys) })
	})
	return s, err
}

// noteEnd takes what is known only at the end of the file.
func (s *snapshot) noteEnd(f *rdb.File) error {
	data, lacking := searchDataIn(f.ModuleData)
	data.indexes = s.process.chosenIndexes(data.indexes)
	s.end, s.searchData, s.dialect = f.End, data, f.Dialect()
	if err := s.process.leaveOut(append(lacking, lossesIn(f)...)...); err != nil {
		return err
	}
	for _, o := range f.Omissions {
		if !o.ChangesData {
			s.process.say("left out: %s", o)
		}
	}
	return nil
}

// lossesIn describes the omissions of a file that change its data.
func lossesIn(f *rdb.File) (lacking []string) {
	for _, o := range f.Omissions {
		if o.ChangesData {
			lacking = append(lacking, o.String()+", which redoubt does not have")
		}
	}
	return lacking
}

func refuseModule(e *rdb.Entry) error {
	return refuse("the key %q has a value of the module type %s, which redoubt does not have: %s",
		e.Key, unknownModule(e), skipModulesHint)
}

// leaveOut names data that redoubt cannot have. It refuses unless the user allows the loss.
func (p *process) leaveOut(lacking ...string) error {
	if len(lacking) > 0 && !p.SkipModules {
		return refuse("%s: %s", describeLacking(lacking), skipModulesHint)
	}
	for _, what := range lacking {
		p.Output.Result("left out: " + what)
	}
	return nil
}

func describeLacking(lacking []string) string {
	first := names{count: len(lacking), first: lacking[:min(len(lacking), maxNames)]}
	return "the data include " + first.String()
}

func (s *snapshot) add(e *rdb.Entry) error {
	c, _, err := contentOf(e.Value, 1)
	s.keys++
	s.mayNotSuitRedis = s.mayNotSuitRedis || typeToCheck(e.Value) != nil
	s.isStandby = s.isStandby || e.DB == 0 && string(e.Key) == FollowKey
	s.highestDB = max(s.highestDB, e.DB)
	s.bytes += int64(len(e.Key)) + c.bytes
	if form := e.Value.Backlen(); form != 0 {
		s.backlen = form
		s.atBorder.add("%s", key{e.DB, string(e.Key)})
	}
	if errors.Is(err, rdb.ErrNoMemory) {
		return fmt.Errorf("the key %.100q: %w", e.Key, err)
	}
	return nil // the target refuses a short value that is damaged; a long one makes the file fail
}

// describeLong reads the long value of the newest entry in advance. A list of all long values would have no bound.
func (s *snapshot) describeLong(f *rdb.File) (longValue, error) {
	c, stream, err := contentOf(f.Reread(s.file), 0)
	long := longValue{content: c}
	if stream == nil || err != nil {
		return long, err
	}
	count := 0
	for _, g := range stream.Groups {
		count += len(g.Pending)
	}
	long.pending = make([]rdb.StreamID, 0, count)
	for _, g := range stream.Groups {
		for _, p := range g.Pending {
			long.pending = append(long.pending, p.ID)
		}
	}
	if stream.IDMP != nil {
		for _, p := range stream.IDMP.Producers {
			for _, m := range p.Messages {
				long.pending = append(long.pending, m.ID)
			}
		}
	}
	slices.SortFunc(long.pending, rdb.CompareIDs)
	long.pending = slices.Compact(long.pending)
	return long, nil
}

func (s *snapshot) each(visit func(*rdb.File, *rdb.Entry) error) error {
	file := io.NewSectionReader(s.file, 0, s.file.Size())
	return s.process.eachEntry(file, s.isPreamble, func(f *rdb.File, e *rdb.Entry) error {
		if e != nil && e.Library == nil && e.Script == nil && !s.wants(string(e.Key)) {
			return s.skipped(f)
		}
		return visit(f, e)
	})
}

// wants includes the mark of Follow, because it says how to read all expiries.
func (s *snapshot) wants(name string) bool {
	return name == FollowKey || s.match.match(name)
}

// eachEntry calls visit for all entries, and at the end of an intact file once more with nil.
func (p *process) eachEntry(file io.Reader, isPreamble bool, visit func(*rdb.File, *rdb.Entry) error) error {
	f, err := rdb.OpenFile(file)
	for err == nil {
		f.SetLimits(p.fileLimits())
		var e *rdb.Entry
		if e, err = f.Next(); err == nil {
			err = visit(f, e)
		} else if err == io.EOF || isPreamble && errors.Is(err, rdb.ErrCommandsFollow) {
			return visit(f, nil)
		}
	}
	if errors.Is(err, rdb.ErrNoMemory) {
		return refuse("%v: give the node more", err)
	}
	return err
}

func (s *snapshot) percent(f *rdb.File) int64 { return 100 * int64(f.Offset()) / max(s.file.Size(), 1) }

// spool is a temporary file that is written at its end and read from its beginning.
type spool struct {
	file          File
	read, written int64
}

func (p *process) newSpool() (*spool, error) {
	file, err := p.World.TempFile()
	return &spool{file: file}, spoolError(err)
}

func spoolError(err error) error {
	if err == nil {
		return nil
	}
	return refuse("temporary file: %v. Set TMPDIR to a directory with space for the data", err)
}

func (s *spool) close() { _ = s.file.Close() } // its data is no longer needed

func (s *spool) Write(b []byte) (int, error) {
	n, err := s.file.WriteAt(b, s.written)
	s.written += int64(n)
	return n, spoolError(err)
}

// errSpoolEmpty: all bytes were read, but more may be written.
var errSpoolEmpty = errors.New("no more bytes yet")

func (s *spool) Read(b []byte) (int, error) {
	if s.read == s.written {
		return 0, errSpoolEmpty
	}
	n, err := s.file.ReadAt(b[:min(int64(len(b)), s.written-s.read)], s.read)
	s.read += int64(n)
	if s.read == s.written {
		return n, s.reset()
	}
	return n, spoolError(err)
}

func (s *spool) reset() (err error) {
	if s.written > chunkBytes {
		err = s.file.Truncate(0)
	}
	s.read, s.written = 0, 0
	return spoolError(err)
}

// fill replaces the bytes of a spool by those of r, and shows the progress.
func (p *process) fill(s *spool, r io.Reader) (*io.SectionReader, error) {
	err := s.reset()
	for buffer := make([]byte, 64<<10); err == nil; {
		n, readErr := r.Read(buffer)
		_, err = s.Write(buffer[:n])
		switch {
		case err != nil:
		case readErr == io.EOF:
			return io.NewSectionReader(s.file, 0, s.written), nil
		case readErr != nil:
			err = classify(readErr)
		default:
			err = p.step(func() string { return "received " + megabytes(s.written) })
		}
	}
	return nil, err
}

func megabytes(bytes int64) string { return fmt.Sprintf("%.1f MB", float64(bytes)/(1<<20)) }
