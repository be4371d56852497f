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

	"redoubt/admin/transfer"
	"redoubt/wal"
)

// Config describes a directory.
type Config struct {
	Own   wal.Dir // the node's data directory; Redis's files are in it
	Files transfer.VolumeOptions
	// IsOfRedis: the node has the command line of Redis, so a Redis may use the directory later.
	IsOfRedis bool
	Log       *slog.Logger
}

// Dir is safe for concurrent use, after Open or Import has returned.
type Dir struct {
	config Config

	writing sync.Mutex // is held while a file is written

	mu     sync.Mutex // is held while files get their names
	record *record    // nil: the node has nothing to do with Redis's files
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
	sets := d.dataSets()
	if d.record == nil {
		d.keepUnknown(sets)
		return false, nil
	}
	isHandedOver, err := d.isHandedOver()
	if err != nil {
		return false, err
	}
	for _, s := range sets {
		switch {
		case d.record.knows(s):
		case isHandedOver && sets[0].IsChosen:
			return true, nil
		case !d.record.isExport(s, s.History): // the node does not know its history before it has loaded its data
			return false, d.refuseStart(s)
		}
	}
	return false, nil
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

func (d *Dir) isHandedOver() (bool, error) {
	h := d.record.Handover
	if h == nil || h.IsAOF != d.usesAOF() {
		return false, nil
	}
	frame, err := d.config.Own.ClosedAt()
	return frame == h.Frame, err
}

func (d *Dir) refuseStart(s dataSet) error {
	return fmt.Errorf("%w: %s. Redis did not get all data of the node, so each may have writes that the other lacks. "+
		"Nothing was changed. Move %s to another directory, and the node starts with its own data. "+
		"redoubt import --replace then adds those of Redis. To use only those of Redis, start a node in that directory",
		ErrChanged, d.path(s.Name), s.top())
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
		d.config.Log.Warn("the files of Redis have changed since the node's last stop, so their data replace "+
			"the node's. Its older data and users are kept: delete them when you no longer need them",
			"event", "import", "kept", d.path(name))
	}
	return d.save(firstRecord(d.withFingerprints(volume.DataSets()), position))
}

// HandOver is called after the log was closed, if the files that Redis loads have all data of the node.
func (d *Dir) HandOver() error {
	frame, err := d.config.Own.ClosedAt()
	if err != nil || frame == 0 {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	next := *d.record
	next.Handover = &handover{Frame: frame, IsAOF: d.usesAOF()}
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

// Position returns the index of the newest state that the node has imported or written.
func (d *Dir) Position() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.record == nil {
		return 0
	}
	return d.record.Position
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
