package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"

	"redoubt/raft"
)

// SnapshotReader reads the payload of a snapshot. It returns only bytes of intact chunks, and
// io.EOF only if the whole file is intact. Until then, the caller must not use what it has
// built from the payload.
type SnapshotReader struct {
	r       io.Reader
	close   func() error
	path    string
	header  snapshotHeader
	trailer snapshotTrailer // computed from the chunks read so far
	offset  int64           // of the next chunk
	buf     []byte
	rest    []byte // unread part of the current chunk
	err     error
}

// Open opens the snapshot to read its payload.
func (f SnapshotFile) Open() (*SnapshotReader, error) {
	file, err := f.OpenRaw()
	if err != nil {
		return nil, err
	}
	r, err := ReadSnapshot(file, f.Path)
	if err != nil {
		file.Close()
		return nil, err
	}
	r.close = file.Close
	return r, nil
}

// Meta says of which entry the snapshot is.
func (r *SnapshotReader) Meta() raft.SnapshotMeta { return r.header.meta }

// Random returns the random part of the id of the snapshot.
func (r *SnapshotReader) Random() uint64 { return r.header.random }

// ReadSnapshot reads a snapshot from r, which it never closes. Errors name it as path.
func ReadSnapshot(r io.Reader, path string) (*SnapshotReader, error) {
	h, err := readSnapshotHeader(r, path)
	if err != nil {
		return nil, err
	}
	return &SnapshotReader{
		r:       r,
		close:   func() error { return nil },
		path:    path,
		header:  h,
		trailer: snapshotTrailer{headerSum: h.sum},
		offset:  h.size,
	}, nil
}

// RawSnapshot is an open snapshot file. It is not safe for concurrent use.
type RawSnapshot interface {
	io.ReadCloser
	io.ReaderAt
}

// OpenRaw opens the file itself, for example to send it.
func (f SnapshotFile) OpenRaw() (RawSnapshot, error) {
	file, err := f.fs.OpenFile(f.Path, os.O_RDONLY, 0)
	if err != nil {
		return nil, wrapSnapshot(err)
	}
	if f.Filter != nil {
		return f.Filter(file)
	}
	return file, nil
}

// Check reads the whole file. If it is damaged, the error is a *CorruptError.
func (f SnapshotFile) Check() error {
	r, err := f.Open()
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, r)
	return errors.Join(err, r.Close())
}

// Close closes the file.
func (r *SnapshotReader) Close() error {
	r.err = errors.New("wal: snapshot reader is closed")
	return r.close()
}

// Read implements io.Reader. If the file is damaged, the error is a *CorruptError.
func (r *SnapshotReader) Read(p []byte) (int, error) {
	if len(r.rest) == 0 && r.err == nil {
		r.err = r.next()
	}
	if r.err != nil {
		return 0, r.err
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// next reads and checks the next chunk. After the last one it checks the trailer and returns
// io.EOF.
func (r *SnapshotReader) next() error {
	le := binary.LittleEndian
	var head [chunkHeaderBytes]byte
	if err := readFull(r.r, head[:], r.path, r.offset, "chunk header"); err != nil {
		return err
	}
	n := le.Uint32(head[:])
	if n == 0 {
		return r.end(head)
	}
	if n > maxChunkBytes {
		return corrupt(r.path, r.offset, "chunk of %d bytes", n)
	}
	if cap(r.buf) < int(n) {
		r.buf = make([]byte, n)
	}
	r.buf = r.buf[:n]
	if err := readFull(r.r, r.buf, r.path, r.offset+chunkHeaderBytes, "chunk"); err != nil {
		return err
	}
	if crc32.Checksum(r.buf, castagnoli) != le.Uint32(head[4:]) {
		return corrupt(r.path, r.offset, "chunk checksum failed")
	}
	r.trailer.add(r.buf)
	r.offset += chunkHeaderBytes + int64(n)
	r.rest = r.buf
	return nil
}

// end checks the trailer, which begins with head, and that nothing follows it.
func (r *SnapshotReader) end(head [chunkHeaderBytes]byte) error {
	b := make([]byte, snapshotTrailerBytes, snapshotTrailerBytes+1)
	n := copy(b, head[:])
	if err := readFull(r.r, b[n:], r.path, r.offset+int64(n), "trailer"); err != nil {
		return err
	}
	t, reason := decodeSnapshotTrailer(b)
	if reason == "" && t != r.trailer {
		reason = fmt.Sprintf("the trailer is %+v, the content has %+v", t, r.trailer)
	}
	if reason != "" {
		return corrupt(r.path, r.offset, "%s", reason)
	}
	r.offset += snapshotTrailerBytes
	switch n, err := io.ReadFull(r.r, b[:1]); {
	case n > 0:
		return corrupt(r.path, r.offset, "bytes after the trailer")
	case !errors.Is(err, io.EOF):
		return wrapSnapshot(err)
	}
	return io.EOF
}
