package changes

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strconv"
	"time"

	tidwall "github.com/tidwall/wal"

	"redoubt/wal"

	"redoubt/internal/wire"
)

// segment is a file of the feed. It contains complete frames in the library's format: each one
// follows its length.
type segment struct {
	number    uint64 // number of the first frame, which is also the file's name
	after     uint64 // from the first frame
	writtenMs int64  // from the first frame
	bytes     int64  // size of all frames
	marks     []mark // positions of some frames for readers; files from before the start have none
	isLong    bool   // the file has one long frame; only checkLong sets this
}

// mark is the position of a frame. There is about one per markBytes.
type mark struct {
	after  uint64
	offset int64
}

const markBytes = 64 << 10

// add records a new frame. bytes includes its length field.
func (s *segment) add(h header, bytes int64) {
	if s.bytes == 0 {
		s.after, s.writtenMs = h.after, h.writtenMs
	}
	if n := len(s.marks); n == 0 || s.bytes-s.marks[n-1].offset >= markBytes {
		s.marks = append(s.marks, mark{h.after, s.bytes})
	}
	s.bytes += bytes
}

// offsetOf returns an offset at or before the first frame after a log index.
func (s *segment) offsetOf(index uint64) int64 {
	n := sort.Search(len(s.marks), func(i int) bool { return s.marks[i].after > index })
	if n == 0 {
		return 0
	}
	return s.marks[n-1].offset
}

// files are the feed's files. The library only appends to them. Its reads are not safe for
// concurrent use, and its truncations are not safe in a crash.
type files struct {
	dir string
	fileLimits
	nextBytes  int // the size of new files
	log        *tidwall.Log
	begunFiles int    // by this log
	isTrimmed  bool   // files were deleted because of maxFiles
	last       uint64 // number of the newest frame
	segments   []segment
	to         uint64 // end of the newest frame
}

// fileLimits bound the memory of a feed. Each file takes about 500 bytes.
type fileLimits struct {
	segmentBytes int // of a feed with few files
	maxFiles     int
}

const (
	// A feed with more than manyFiles files makes new ones larger, up to maxGrowth times.
	manyFiles, maxGrowth = 1024, 4
	// heapBytesPerFile leaves the files about a sixteenth of the heap.
	heapBytesPerFile = 8 << 10
)

const (
	dirPerm  fs.FileMode = 0o700
	filePerm fs.FileMode = 0o600
)

// openFiles opens the files. It cuts the newest one at the first damage. The replay of the log
// restores these changes, or the feed reports a gap.
func openFiles(dir string, limits fileLimits) (*files, error) {
	if err := os.MkdirAll(dir, dirPerm); err != nil {
		return nil, err
	}
	f := &files{dir: dir, fileLimits: limits}
	if err := f.recover(); err != nil {
		return nil, err
	}
	f.chooseSize()
	if n := len(f.segments); n > 0 && f.segments[n-1].isLong { // the library would load the newest file
		if err := writeFile(f.path(f.segments[n-1].number + 1)); err != nil {
			return nil, err
		}
	}
	if err := f.openLog(); err != nil {
		return nil, err
	}
	return f, nil
}

// chooseSize sets the size of new files. The library uses it after the next openLog.
func (f *files) chooseSize() {
	f.nextBytes = f.segmentBytes * min(1+len(f.segments)/manyFiles, maxGrowth)
}

// openLog lets the library continue in the newest file.
func (f *files) openLog() error {
	log, err := tidwall.Open(f.dir, &tidwall.Options{
		NoSync:           true,
		AllowEmpty:       true,
		SegmentSize:      f.nextBytes,
		SegmentCacheSize: 1,
		DirPerms:         dirPerm,
		FilePerms:        filePerm,
	})
	if err != nil {
		return err
	}
	f.log, f.begunFiles = log, 0
	if f.last, err = log.LastIndex(); err == nil {
		err = errors.Join(wal.OS().SyncDir(f.dir), wal.OS().SyncDir(filepath.Dir(f.dir)))
	}
	if err != nil {
		return errors.Join(err, log.Close())
	}
	return nil
}

// recover reads the newest file completely, and the beginning of the others.
func (f *files) recover() error {
	numbers, err := listSegments(f.dir)
	if err != nil {
		return err
	}
	excess := max(0, len(numbers)-1-f.maxFiles) // the newest may be empty
	if err := removeNumbers(f.dir, numbers[:excess]); err != nil {
		return err
	}
	f.isTrimmed = excess > 0
	for _, number := range slices.Backward(numbers[excess:]) {
		s := segment{number: number}
		if len(f.segments) > 0 {
			err = f.readBeginning(&s)
		} else {
			err = f.repairTail(&s)
		}
		if err != nil {
			return err
		}
		if s.bytes == 0 { // an empty file, or a damaged first frame
			if err := os.Remove(f.path(number)); err != nil {
				return err
			}
			continue
		}
		f.segments = append(f.segments, s)
	}
	slices.Reverse(f.segments)
	return nil
}

// listSegments returns the numbers of the files, the oldest first. It leaves other files out, because the data
// directory may be the working directory of a user. It reads the names in parts, because there may be very many.
func listSegments(dir string) (numbers []uint64, err error) {
	const partNames = 1024
	d, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	for {
		names, err := d.Readdirnames(partNames)
		if err == io.EOF {
			slices.Sort(numbers)
			return numbers, nil
		}
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			if number, _ := strconv.ParseUint(name, 10, 64); segmentName(number) == name {
				numbers = append(numbers, number)
			}
		}
	}
}

// Exists reports whether a directory has files of a feed.
func Exists(dir string) bool {
	numbers, _ := listSegments(dir)
	return len(numbers) > 0
}

// Remove deletes a feed that is switched off. The caller must hold the lock of the data directory.
func Remove(dir string) error {
	if err := removeSegments(dir); err != nil {
		return fmt.Errorf("changes: %w", err)
	}
	return nil
}

func removeSegments(dir string) error {
	numbers, err := listSegments(dir)
	return errors.Join(err, removeNumbers(dir, numbers))
}

func removeNumbers(dir string, numbers []uint64) error {
	for _, number := range numbers {
		if err := os.Remove(segmentPath(dir, number)); err != nil {
			return err
		}
	}
	return nil
}

// repairTail cuts the file after its last valid frame.
func (f *files) repairTail(s *segment) error {
	if err := f.checkLong(s); err != nil || s.isLong {
		return err
	}
	text, err := os.ReadFile(f.path(s.number))
	if err != nil {
		return err
	}
	for d := (wire.Decoder{Rest: text}); len(d.Rest) > 0; {
		h, err := openFrame(d.Sized())
		if err != nil {
			break
		}
		s.add(h, int64(len(text)-len(d.Rest))-s.bytes)
		f.to = h.to
	}
	if int(s.bytes) == len(text) {
		return nil
	}
	return os.Truncate(f.path(s.number), s.bytes)
}

// checkLong is repairTail for a file from writeLong. It reads in parts, because the data may fill the memory already.
func (f *files) checkLong(s *segment) error {
	begin, fileBytes, err := f.firstBytes(s)
	if err != nil {
		return err
	}
	length, lengthBytes := binary.Uvarint(begin)
	restBytes := uint64(fileBytes) - uint64(lengthBytes)
	s.isLong = lengthBytes > 0 && length >= max(restBytes, longFrameBytes)
	if !s.isLong || length > restBytes {
		return nil
	}
	h, err := readHeader(begin[lengthBytes:])
	if err != nil {
		return nil // the file has no valid frame
	}
	file, err := os.Open(f.path(s.number))
	if err != nil {
		return err
	}
	defer file.Close()
	want, sum := binary.LittleEndian.Uint32(begin[lengthBytes+4:]), crc32.New(castagnoli)
	if _, err := io.Copy(sum, io.NewSectionReader(file, int64(lengthBytes+headerBytes), fileBytes)); err != nil {
		return err
	}
	if sum.Sum32() == want {
		s.add(h, fileBytes)
		f.to = h.to
	}
	return nil
}

// firstBytes returns the length and the header of the first frame, as far as the file has them.
func (f *files) firstBytes(s *segment) (begin []byte, fileBytes int64, err error) {
	file, err := os.Open(f.path(s.number))
	if err != nil {
		return nil, 0, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, 0, err
	}
	begin = make([]byte, min(binary.MaxVarintLen64+headerBytes, info.Size()))
	_, err = io.ReadFull(file, begin)
	return begin, info.Size(), err
}

func (f *files) readBeginning(s *segment) error {
	begin, fileBytes, err := f.firstBytes(s)
	if err != nil {
		return err
	}
	d := wire.Decoder{Rest: begin}
	d.Uvarint() // the length of the frame
	if h, err := readHeader(d.Rest); err == nil {
		s.after, s.writtenMs, s.bytes = h.after, h.writtenMs, fileBytes
	}
	return nil
}

// write appends a frame. The library decides when a new file begins, and names it after its first
// frame. begins is true for the first frame of a file.
func (f *files) write(frame []byte) (begins bool, err error) {
	if len(frame) >= longFrameBytes {
		return true, f.writeLong(frame)
	}
	if err := f.renewLog(); err != nil {
		return false, err
	}
	if err := f.log.Write(f.last+1, frame); err != nil {
		return false, err
	}
	f.last++
	_, err = os.Stat(f.path(f.last))
	return err == nil, nil
}

// renewLog opens the library again after many files, because it remembers each one, also if that was deleted.
func (f *files) renewLog() error {
	if f.begunFiles < manyFiles {
		return nil
	}
	if err := f.log.Close(); err != nil {
		return err
	}
	return f.openLog()
}

// longFrameBytes is the length from which a frame gets a file of its own.
const longFrameBytes = 2 << 20

// writeLong writes a frame without the library, which would make two copies and keep them. The library then continues
// in an empty file, as it does after a full one.
func (f *files) writeLong(frame []byte) error {
	if err := f.log.Close(); err != nil {
		return err
	}
	if err := writeFile(f.path(f.last+1), binary.AppendUvarint(nil, uint64(len(frame))), frame); err != nil {
		return errors.Join(err, os.Remove(f.path(f.last+1))) // a part of it would fill the disk until the next attempt
	}
	if err := writeFile(f.path(f.last + 2)); err != nil {
		return err
	}
	return f.openLog()
}

// writeFile creates a file with this content, and syncs it.
func writeFile(path string, parts ...[]byte) error {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, filePerm)
	if err != nil {
		return err
	}
	for _, part := range parts {
		if _, err := file.Write(part); err != nil {
			return errors.Join(err, file.Close())
		}
	}
	return errors.Join(file.Sync(), file.Close())
}

// note adds a written frame to the list of segments.
func (f *files) note(s sealed, begins bool) {
	if begins || len(f.segments) == 0 {
		f.segments = append(f.segments, segment{number: f.last})
		f.begunFiles++
		f.chooseSize()
	}
	length := binary.AppendUvarint(nil, uint64(len(s.frame)))
	f.segments[len(f.segments)-1].add(s.header, int64(len(length)+len(s.frame)))
	f.to = s.to
}

// sync makes all frames durable. The library syncs a file before it begins the next one, but never
// the directory.
func (f *files) sync() error {
	if err := f.log.Sync(); err != nil {
		return err
	}
	return wal.OS().SyncDir(f.dir)
}

// drop removes the oldest segments from the list, as the retention and the memory require. It always
// keeps the newest one.
func (f *files) drop(r Retention, now time.Time) (old []segment) {
	for bytes := f.bytes() + int64(f.nextBytes); len(f.segments) > 1; {
		isOld := r.Age > 0 && now.UnixMilli()-f.segments[1].writtenMs > r.Age.Milliseconds()
		isTooMuch := r.Bytes > 0 && bytes > r.Bytes
		if !isOld && !isTooMuch {
			if len(f.segments) <= f.maxFiles {
				break
			}
			f.isTrimmed = true
		}
		bytes -= f.segments[0].bytes
		old = append(old, f.segments[0])
		f.segments = f.segments[1:]
	}
	return old
}

// release removes the oldest segments from the list until they have at least this many bytes
// together. It always keeps the newest one.
func (f *files) release(bytes int64) (old []segment) {
	for ; bytes > 0 && len(f.segments) > 1; f.segments = f.segments[1:] {
		bytes -= f.segments[0].bytes
		old = append(old, f.segments[0])
	}
	return old
}

func (f *files) remove(old []segment) error {
	for _, s := range old {
		if err := os.Remove(f.path(s.number)); err != nil {
			return err
		}
	}
	return nil
}

func (f *files) bytes() (sum int64) {
	for i := range f.segments {
		sum += f.segments[i].bytes
	}
	return sum
}

func (f *files) path(number uint64) string { return segmentPath(f.dir, number) }

func segmentPath(dir string, number uint64) string { return filepath.Join(dir, segmentName(number)) }

// segmentName returns the library's name for a file.
func segmentName(number uint64) string { return fmt.Sprintf("%020d", number) }
