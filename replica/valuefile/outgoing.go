package valuefile

import (
	"fmt"
	"io"
	"io/fs"

	"redoubt/wal"
)

// Outgoing is a snapshot for another node or for a backup. If it is thin, its value files travel with it as they are.
type Outgoing struct {
	Snapshot wal.SnapshotFile
	Values   Manifest

	files []*valueFile // of Values
	lease *lease
}

// ErrNoSnapshot means that the directory has no snapshot that can be sent. wal.IsTransient is true for it.
var ErrNoSnapshot = fmt.Errorf("wal: there is no snapshot to send: %w", fs.ErrNotExist)

// Send returns the newest snapshot with the files that it needs. It reads those whose hash it does not know, unless
// isStopped returns true. The caller must call Close.
func (v *Files) Send(isStopped func() bool) (*Outgoing, error) {
	return v.send(func(o *Outgoing) error { return o.listValues(isStopped) })
}

// SendExpanded is Send for a backup in one file. The snapshot is never thin. It may be a file that exists only
// while it is read, and takes one random read for each value.
func (v *Files) SendExpanded() (*Outgoing, error) {
	return v.send(func(o *Outgoing) (err error) {
		o.Snapshot.Size, err = expandedSize(o.Snapshot)
		o.Snapshot.IsThin, o.Snapshot.Filter = false, o.lease.expand
		return err
	})
}

func (v *Files) send(completeThin func(*Outgoing) error) (*Outgoing, error) {
	o, err := v.leaseNewest()
	if err != nil || !o.Snapshot.IsThin {
		return o, err
	}
	if err := o.lease.checked(completeThin(o)); err != nil {
		o.Close()
		return nil, err
	}
	return o, nil
}

func (v *Files) leaseNewest() (*Outgoing, error) {
	v.writing.Lock() // so no file is deleted or replaced between the choice and the lease
	defer v.writing.Unlock()
	staged, err := v.listStaged()
	if err != nil {
		return nil, err
	}
	file, exists, err := v.dir.LatestFullSnapshot(func(id string) bool { return len(staged.of(id)) == 0 })
	if err != nil {
		return nil, err
	}
	if !exists || v.DiscardedUpTo() > 0 {
		return nil, ErrNoSnapshot
	}
	l := v.newLease(&file)
	file.Filter = l.adopt
	return &Outgoing{Snapshot: file, lease: l}, nil
}

// Close lets the node free the files.
func (o *Outgoing) Close() { o.lease.end() }

// Sizes returns the size of each value file, and then that of the snapshot. They travel in this order, because the
// next snapshot needs most of the same value files.
func (o *Outgoing) Sizes() (sizes []int64) {
	for _, id := range o.Values {
		sizes = append(sizes, id.Size)
	}
	return append(sizes, o.Snapshot.Size)
}

// Bytes returns the sum of Sizes.
func (o *Outgoing) Bytes() int64 { return o.Values.Bytes() + o.Snapshot.Size }

func (o *Outgoing) listValues(isStopped func() bool) error {
	v := o.lease.owner
	v.listing.Lock()
	defer v.listing.Unlock()
	s := new(surveyOf(o.Snapshot, isStopped))
	v.mu.Lock()
	for _, f := range o.lease.values.files {
		if f != v.active {
			s.uses = append(s.uses, fileUse{valueFile: f, isChosen: !f.hasHash})
		}
	}
	v.mu.Unlock()
	if err := s.count(); err != nil {
		return err
	}
	s.dropEmpty()
	for _, u := range s.uses {
		o.files = append(o.files, u.valueFile)
	}
	if err := v.hashChosen(s); err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, f := range o.files {
		o.Values = append(o.Values, f.id())
	}
	return nil
}

func (v *Files) hashChosen(s *survey) error {
	for len(s.uses) > 0 {
		uses, extents, err := s.nextPass()
		if err != nil {
			return err
		}
		for i, u := range uses {
			if !u.isChosen {
				continue
			}
			hash, err := v.hashChecked(u.valueFile, extents[i], s.isStopped)
			if err != nil {
				return err
			}
			v.mu.Lock()
			u.hash, u.hasHash = hash, true
			v.mu.Unlock()
		}
	}
	return nil
}

// Missing returns the bytes that a receiver lacks, file after file. It has stored[i] bytes of the file with Sizes()[i].
// snapshot is from o.Snapshot.OpenRaw.
func (o *Outgoing) Missing(snapshot io.ReaderAt, stored []int64) io.Reader {
	var parts []io.Reader
	for i := range o.Values {
		parts = append(parts, o.ReadValues(i, stored[i]))
	}
	from := stored[len(o.Values)]
	return io.MultiReader(append(parts, io.NewSectionReader(snapshot, from, o.Snapshot.Size-from))...)
}

// ReadValues returns the bytes of the file o.Values[i] from an offset on. From offset 0, they are checked. After an
// error, call Check.
func (o *Outgoing) ReadValues(i int, from int64) io.Reader {
	id := o.Values[i]
	var r io.Reader = io.NewSectionReader(o.files[i].file, from, id.Size-from)
	if from == 0 {
		r = id.Checked(r, o.lease.owner.path(id.Name))
	}
	return &sentFile{r, o.files[i], o.lease}
}

// sentFile takes the hash from a file that cannot be read as it was written.
type sentFile struct {
	r     io.Reader
	file  *valueFile
	lease *lease
}

func (s *sentFile) Read(p []byte) (int, error) {
	n, err := s.r.Read(p)
	err = s.lease.checked(err)
	if err == nil || err == io.EOF {
		return n, err
	}
	if !wal.IsTransient(err) {
		s.lease.owner.mu.Lock()
		s.file.hasHash = false
		s.lease.owner.mu.Unlock()
	}
	return 0, err
}

// Check reads the snapshot, and the value files whose read has failed. If a needed byte is damaged, the error is a
// *wal.CorruptError. A file with damaged garbage only gets a new hash.
func (o *Outgoing) Check() error {
	if len(o.Values) == 0 {
		return o.Snapshot.Check()
	}
	again := &Outgoing{Snapshot: o.Snapshot, lease: o.lease}
	return o.lease.checked(again.listValues(func() bool { return false }))
}
