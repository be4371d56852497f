package redisdir

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"redoubt/admin/transfer"
	"redoubt/fsm/rdb"
	"redoubt/wal"
)

// Config describes a directory.
type Config struct {
	Own   wal.Dir // the node's data directory; Redis's files are in it
	Files transfer.VolumeOptions
	// IsOfRedis: the node has the command line of Redis, so a Redis may use the directory later.
	IsOfRedis bool
	// Dialect is for a node that has imported no file which shows the server that it replaces.
	Dialect rdb.Dialect
	Log     *slog.Logger
}

// Dir is safe for concurrent use, after Open or Import has returned.
type Dir struct {
	config Config

	writing sync.Mutex // is held while a file is written

	mu     sync.Mutex // is held while files get their names
	record *record    // nil: the node has nothing to do with Redis's files
	stop   *Stop      // the clean stop before this start, or nil
}

// New touches no file.
func New(c Config) *Dir { return &Dir{config: c} }

// Volume returns the files of Redis, or nil if there are none.
func (d *Dir) Volume() *transfer.Volume {
	return transfer.FindVolume(os.DirFS(d.config.Own.Path), d.config.Files)
}

func (d *Dir) path(name string) string { return filepath.Join(d.config.Own.Path, name) }

func (d *Dir) usesAOF() bool { return d.config.Files.AppendOnly == "yes" }

// ErrChanged means that a file of Redis has data that the node may lack.
var ErrChanged = errors.New("a file of Redis has changed since redoubt last saw it")

// Open is called before the node opens its log. mustImport says that a Redis has continued where the node
// had stopped. The error is an ErrChanged if both may have writes that the other lacks.
func (d *Dir) Open() (mustImport bool, err error) {
	if err := d.config.Own.LoadRedisRecord(&d.record); err != nil {
		return false, err
	}
	if d.stop, err = d.lastStop(d.record); err != nil {
		return false, err
	}
	sets := d.dataSets()
	if d.config.Own.IsImportWanted() {
		return true, d.checkWantedImport(sets)
	}
	if d.record == nil {
		if len(sets) > 0 && d.config.IsOfRedis && d.isNewerThanTheNode(sets[0]) {
			return false, d.refuseStart(sets[0])
		}
		d.keepUnknown(sets)
		return false, nil
	}
	isHandedOver := d.stop.hasHandedOver(d.usesAOF())
	for _, s := range sets {
		isEmptied := isHandedOver && s.IsChosen && s.fingerprint == "" // an AOF without a preamble and without keys
		switch {
		case d.record.knows(s) && !isEmptied:
		case isHandedOver && sets[0].IsChosen:
			return true, nil
		// The node does not know its history before it has loaded its data.
		// An export that is new after a clean stop is a backup that somebody has put there.
		case d.stop != nil || !d.record.isExport(s, s.History):
			return false, d.refuseStart(s)
		}
	}
	if len(sets) > 0 && sets[0].IsChosen && !isHandedOver && d.config.IsOfRedis {
		d.config.Log.Warn("the node continues with its own data, which may be newer than the file of Redis. "+
			"To use that file instead, stop the node, "+d.adviceToImport(), "event", "import", "file", sets[0].Name)
	}
	return false, nil
}

func (d *Dir) adviceToImport() string {
	return "create the empty file " + d.path(wal.ImportName) + ", and start it"
}

func (d *Dir) checkWantedImport(sets []dataSet) error {
	if len(sets) == 0 {
		return fmt.Errorf("%s asks for an import, but the directory has no file of Redis: remove it",
			d.path(wal.ImportName))
	}
	if d.record == nil {
		d.record = &record{} // Import sets the node's data aside only if there is a record
	}
	return nil
}

// isNewerThanTheNode reports whether a Redis has saved since a node without a record has last written its log.
func (d *Dir) isNewerThanTheNode(s dataSet) bool {
	const copyTime = time.Minute // a copy of the directory gives the files new times, in any order
	runs, err := os.Stat(d.config.Own.RunsPath())
	return s.IsChosen && s.History == "" && err == nil && s.Written.After(runs.ModTime().Add(copyTime))
}

// keepUnknown begins the record of a directory that has none. Release 0.2.0 did not note what it had imported.
func (d *Dir) keepUnknown(sets []dataSet) {
	for _, s := range sets {
		d.config.Log.Warn("a file of Redis is ignored, because the directory has redoubt's data: "+
			"if it has keys that the node lacks, load it with redoubt import", "event", "import", "file", s.Name)
	}
	if !d.config.IsOfRedis {
		return
	}
	if err := d.save(firstRecord(sets, 0)); err != nil { // a node must start on a full disk
		d.config.Log.Warn("the node cannot record the files of Redis", "event", "import", "err", err)
	}
}

// lastStop returns the clean stop that r describes. It returns nil if the node has run since then, or if r is nil.
func (d *Dir) lastStop(r *record) (*Stop, error) {
	if r == nil || r.Stop == nil {
		return nil, nil
	}
	if frame, err := d.config.Own.ClosedAt(); err != nil || frame == 0 || frame != r.Stop.Frame {
		return nil, err
	}
	return r.Stop, nil
}

// IsBehind reports whether the node has data that the file which Redis loads may lack. It is called before Open.
func (d *Dir) IsBehind() bool {
	var r *record
	_, hasData, _ := d.config.Own.LoadIdentity() // Open and its caller report these errors
	_ = d.config.Own.LoadRedisRecord(&r)
	stop, _ := d.lastStop(r)
	return hasData && !stop.hasHandedOver(d.usesAOF())
}

// Users returns the ACL users of the node's last stop, or nil if that stop was not clean. Call it before Import.
func (d *Dir) Users() []byte {
	var interrupted record // of an import that has set the data aside
	if d.record == nil && d.config.Own.LoadRedisRecord(&interrupted) == nil {
		d.stop = interrupted.Stop
	}
	if d.stop == nil {
		return nil
	}
	return d.stop.Users
}

func (d *Dir) refuseStart(s dataSet) error {
	return fmt.Errorf("%w: %s. It may have writes that the node lacks, and the node may have writes that it lacks. "+
		"Nothing was changed. Move %s to another directory, and the node starts with its own data. "+
		"redoubt import --replace then adds those of Redis. To give the node only those of Redis, %s",
		ErrChanged, d.path(s.Name), s.top(), d.adviceToImport())
}

// Import is called between the load of a volume and the creation of the node's files. It sets the node's older
// data aside. position is the index of the imported state.
func (d *Dir) Import(volume *transfer.Volume, position uint64) error {
	if d.record != nil {
		name, err := d.freeName("redoubt")
		if err != nil {
			return err
		}
		if err := d.config.Own.SetAside(name); err != nil {
			return err
		}
		d.config.Log.Warn("the data in the files of Redis replace the node's. Its older data are set aside: "+
			"delete them when you no longer need them", "event", "import", "kept", d.path(name))
		if d.stop == nil {
			d.config.Log.Warn("the last stop was not clean, so the node has only the users of this start",
				"event", "import")
		}
	}
	if err := d.config.Own.EndWantedImport(); err != nil { // a directory without data imports anyway
		return err
	}
	first := firstRecord(d.withFingerprints(volume.DataSets()), position)
	if d.stop != nil {
		first.Stop = &Stop{Users: d.stop.Users}
	}
	return d.save(first)
}

// NoteStop is called after the log was closed.
func (d *Dir) NoteStop(stop Stop, history string) (err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if stop.Frame, err = d.config.Own.ClosedAt(); err != nil || stop.Frame == 0 || d.record == nil {
		return err
	}
	next := *d.record
	if sets := d.dataSets(); d.check(sets, history) == nil {
		next = d.record.of(sets) // with a file that a client has exported
	}
	next.Stop = &stop
	return d.save(next)
}

// Check returns an ErrChanged if somebody else has written a file. history is that of the node's data.
func (d *Dir) Check(history string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.record == nil {
		return nil
	}
	return d.check(d.dataSets(), history)
}

func (d *Dir) check(sets []dataSet, history string) error {
	for _, s := range sets {
		if !d.record.knows(s) && !d.record.isExport(s, history) {
			return fmt.Errorf("%w: %s may have data that the node lacks. Stop a Redis that uses this directory, "+
				"and move %s away. redoubt import can load it", ErrChanged, d.path(s.Name), s.top())
		}
	}
	return nil
}

// Dialect returns that of the server that the node has replaced.
func (d *Dir) Dialect() rdb.Dialect {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.record.dialect(d.config.Dialect)
}

func (d *Dir) save(r record) error {
	if err := d.config.Own.SaveRedisRecord(r); err != nil {
		return err
	}
	d.record = &r
	return nil
}

// freeName returns a name under which something can be kept.
func (d *Dir) freeName(name string) (string, error) {
	for number := 1; ; number++ {
		free := fmt.Sprintf("%s.kept-%d", name, number)
		if _, _, err := d.config.Own.FS.Stat(d.path(free)); errors.Is(err, fs.ErrNotExist) {
			return free, nil
		} else if err != nil {
			return "", err
		}
	}
}

// dataSet is an RDB file or an AOF.
type dataSet struct {
	transfer.DataSet
	fingerprint string
	bytes       int64
}

// top returns the file or the directory that has the data set.
func (s *dataSet) top() string {
	top, _, _ := strings.Cut(s.Name, "/")
	return top
}

// dataSets returns the one that Redis would load first.
func (d *Dir) dataSets() []dataSet { return d.withFingerprints(d.Volume().DataSets()) }

func (d *Dir) withFingerprints(found []transfer.DataSet) (sets []dataSet) {
	for _, s := range found {
		fingerprint, bytes := d.fingerprint(s.Paths...)
		sets = append(sets, dataSet{s, fingerprint, bytes})
	}
	return sets
}
