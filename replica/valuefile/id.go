package valuefile

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"

	"redoubt/internal/bigbytes"
	"redoubt/wal"
)

// FileID identifies a complete value file on any node and in any backup. Its name alone does not, because each
// directory has its own space of offsets.
//
// Invariant: a hash comes from the memory from which the file was written, or from a read that has checked each needed
// value. So whoever gets a file checks it in one pass, and need not know where its values are.
type FileID struct {
	Name string
	Size int64
	Hash uint64 // XXH64 of all bytes
}

// String returns a text that is valid in the name of a file.
func (id FileID) String() string { return fmt.Sprintf("%s_%d_%016x", id.Name, id.Size, id.Hash) }

// ParseFileID is the opposite of String. The text is untrusted input.
func ParseFileID(text string) (id FileID, ok bool) {
	name, rest, _ := strings.Cut(text, "_")
	size, hash, _ := strings.Cut(rest, "_")
	id.Name = name
	id.Size, _ = strconv.ParseInt(size, 10, 64) // after an error, the texts below differ
	id.Hash, _ = strconv.ParseUint(hash, 16, 64)
	hasUsualSize := id.Size > 0 && id.Size <= 4*maxValueFileBytes
	return id, id.String() == text && hasUsualSize && newValueFile(name, id.Size) != nil
}

// Manifest lists the value files of a snapshot, in the order of their offsets.
type Manifest []FileID

func (m Manifest) String() string {
	texts := make([]string, len(m))
	for i, id := range m {
		texts[i] = id.String()
	}
	return strings.Join(texts, " ")
}

// ParseManifest is the opposite of String. The text is untrusted input.
func ParseManifest(text string) (m Manifest, err error) {
	var end uint64
	for field := range strings.FieldsSeq(text) {
		id, ok := ParseFileID(field)
		if !ok || id.file().first < end {
			return nil, fmt.Errorf("wal: %.80q is not the next value file", field)
		}
		m, end = append(m, id), id.file().end
	}
	return m, nil
}

// Bytes returns the size of all files.
func (m Manifest) Bytes() (bytes int64) {
	for _, id := range m {
		bytes += id.Size
	}
	return bytes
}

func (id FileID) file() *valueFile { return newValueFile(id.Name, id.Size) }

func (f *valueFile) id() FileID { return FileID{f.name, f.size, f.hash} }

// Checked returns a reader for the file, which r has next. If the file is damaged, the reader returns a
// *wal.CorruptError that names path, in place of the last bytes.
func (id FileID) Checked(r io.Reader, path string) io.Reader {
	return &checkedFile{r: r, id: id, path: path, hash: xxhash.New()}
}

type checkedFile struct {
	r      io.Reader
	id     FileID
	path   string
	hash   *xxhash.Digest
	offset int64
	err    error
}

func (c *checkedFile) Read(p []byte) (n int, err error) {
	if c.err != nil {
		return 0, c.err
	}
	n, c.err = c.r.Read(p[:min(int64(len(p)), c.id.Size-c.offset)])
	c.hash.Write(p[:n])
	c.offset += int64(n)
	switch isComplete := c.offset == c.id.Size; {
	case isComplete && c.hash.Sum64() != c.id.Hash:
		n, c.err = 0, wrongHash(c.path)
	case isComplete:
		c.err = io.EOF
	case c.err == io.EOF:
		c.err = corrupt(c.path, c.offset, "the file ends too early")
	}
	return n, c.err
}

func wrongHash(path string) error { return corrupt(path, 0, "the hash of the file failed") }

// savedHashes keep the hashes over a restart. Without them, the next transfer reads the files twice.
type savedHashes struct {
	Snapshot string // its id; for another snapshot, the same names may mean other files
	Files    string // a Manifest
}

// newestSnapshot is the thin snapshot that was written or loaded last.
type newestSnapshot struct {
	id    string
	index uint64
	end   uint64 // a result of Next; the files before it are durable
}

func (v *Files) noteSnapshot(file wal.SnapshotFile, end uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if file.Meta.Index >= v.newest.index {
		v.newest = newestSnapshot{file.ID, file.Meta.Index, end}
	}
}

func (v *Files) saveHashes() error {
	v.writing.Lock()
	defer v.writing.Unlock()
	var m Manifest
	v.mu.Lock()
	newest := v.newest
	for _, f := range v.set.files {
		if f.hasHash && v.set.base+f.end <= newest.end {
			m = append(m, f.id())
		}
	}
	v.mu.Unlock()
	if m == nil {
		return nil
	}
	if err := v.dir.SaveValueHashes(savedHashes{newest.id, m.String()}); !wal.IsFull(err) {
		return err
	}
	return nil
}

func (v *Files) loadHashes(snapshotID string) error {
	var saved savedHashes
	if err := v.dir.LoadValueHashes(&saved); err != nil && !isDamage(err) {
		return err
	}
	if m, err := ParseManifest(saved.Files); err == nil && saved.Snapshot == snapshotID {
		v.useHashes(m)
	}
	return nil
}

func (v *Files) useHashes(m Manifest) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, id := range m {
		listed := id.file()
		v.next = max(v.next, listed.end+1) // no new file may get the name of a listed one
		i := v.set.find(listed.first)
		if i < 0 {
			continue
		}
		if f := v.set.files[i]; f.name == id.Name && f.size == id.Size {
			f.hash, f.hasHash = id.Hash, true
		}
	}
}

func isDamage(err error) bool { return errors.As(err, new(*wal.CorruptError)) }

// hashChecked reads a file from its beginning to its end, and checks some of its values on the way.
func (v *Files) hashChecked(f *valueFile, extents []Extent, isStopped func() bool) (uint64, error) {
	path, hash := v.path(f.name), xxhash.New()
	r := bufio.NewReaderSize(io.TeeReader(io.NewSectionReader(f.file, 0, f.size), hash), valueBufferBytes)
	var stored []byte
	var offset int64
	for _, e := range inFileOrder(extents) {
		if isStopped() {
			return 0, ErrReaderEnded
		}
		at, ok := f.position(e)
		if !ok || at < offset {
			return 0, corrupt(path, offset, "the file lacks the value at offset %#x", e.Offset)
		}
		stored = bigbytes.Grow(stored[:0], int(e.stored()))[:e.stored()]
		_, skipErr := r.Discard(int(at - offset))
		if _, err := io.ReadFull(r, stored); cmp.Or(skipErr, err) != nil {
			return 0, readError(path, at, cmp.Or(skipErr, err))
		}
		if binary.LittleEndian.Uint32(stored[e.Length:]) != valueSum(e.Offset, stored[:e.Length]) {
			return 0, corrupt(path, at, "value checksum failed")
		}
		offset = at + int64(len(stored))
	}
	if err := checkEnd(f, path, r, offset); err != nil {
		return 0, err
	}
	return hash.Sum64(), nil
}

// checkEnd reads a file from offset on, and compares its index with the one in memory.
func checkEnd(f *valueFile, path string, r *bufio.Reader, offset int64) error {
	at, got, want := f.size, xxhash.New(), xxhash.New()
	if f.positions != nil {
		at = int64(f.positions[len(f.starts)])
		f.writeIndex(want)
	}
	_, skipErr := r.Discard(int(at - offset))
	_, err := io.Copy(got, r)
	if err := cmp.Or(skipErr, err); err != nil {
		return readError(path, offset, err)
	}
	if got.Sum64() != want.Sum64() {
		return corrupt(path, at, "index checksum failed")
	}
	return nil
}

func readError(path string, at int64, err error) error {
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return corrupt(path, at, "the file ends too early")
	}
	return fmt.Errorf("wal: %s at offset %d: %w", path, at, err)
}
