package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"

	"redoubt/raft"
)

// SnapshotEncoder writes a state in the format of a snapshot file.
type SnapshotEncoder struct {
	w          io.Writer
	trailer    snapshotTrailer
	chunk      []byte // header and bytes of the current chunk
	chunkBytes int
	err        error
}

// EncodeSnapshot writes the header to w. Write the state with Write, then call End.
func EncodeSnapshot(w io.Writer, meta raft.SnapshotMeta, random uint64) (*SnapshotEncoder, error) {
	return encodeSnapshot(w, snapshotHeader{meta: meta, random: random})
}

func encodeSnapshot(w io.Writer, h snapshotHeader) (*SnapshotEncoder, error) {
	// Most snapshots are small; the buffer grows if necessary.
	e := &SnapshotEncoder{w: w, chunk: make([]byte, chunkHeaderBytes, 4<<10), chunkBytes: snapshotChunkBytes}
	if h.previous > 0 {
		e.chunkBytes = deltaChunkBytes
	}
	header := h.append(nil)
	if _, err := readSnapshotHeader(bytes.NewReader(header), "snapshot"); err != nil {
		return nil, err
	}
	e.trailer.headerSum = binary.LittleEndian.Uint32(header[len(header)-4:])
	e.write(header)
	return e, e.err
}

// Write adds p to the payload. After the first error all later calls return it.
func (e *SnapshotEncoder) Write(p []byte) (n int, err error) {
	for n < len(p) && e.err == nil {
		size := min(len(p)-n, chunkHeaderBytes+e.chunkBytes-len(e.chunk))
		e.chunk = append(e.chunk, p[n:n+size]...)
		n += size
		if len(e.chunk) == chunkHeaderBytes+e.chunkBytes {
			e.flush()
		}
	}
	return n, e.err
}

// End writes the last chunk and the trailer.
func (e *SnapshotEncoder) End() error {
	e.flush()
	e.write(e.trailer.append(nil))
	return e.err
}

// flush writes the current chunk.
func (e *SnapshotEncoder) flush() {
	payload := e.chunk[chunkHeaderBytes:]
	if len(payload) == 0 {
		return
	}
	binary.LittleEndian.PutUint32(e.chunk[0:], uint32(len(payload)))
	binary.LittleEndian.PutUint32(e.chunk[4:], crc32.Checksum(payload, castagnoli))
	e.trailer.add(payload)
	e.write(e.chunk)
	e.chunk = e.chunk[:chunkHeaderBytes]
}

func (e *SnapshotEncoder) write(b []byte) {
	if e.err == nil {
		_, err := e.w.Write(b)
		e.err = wrapSnapshot(err)
	}
}

type snapshotHeader struct {
	random   uint64
	meta     raft.SnapshotMeta
	sum      uint32 // checksum at the end of the header
	size     int64
	isThin   bool
	previous uint64 // the index of the snapshot that a delta follows; otherwise 0
}

func (h snapshotHeader) name() snapshotName {
	name := snapshotName{h.meta.Index, h.meta.Term, h.random, snapshotSuffix}
	if h.previous > 0 {
		name.suffix = deltaSuffix
	}
	return name
}

func (h snapshotHeader) file(files FS, path string, size int64) SnapshotFile {
	return SnapshotFile{
		Path: path, ID: h.name().id(), Meta: h.meta, Size: size, IsThin: h.isThin, previous: h.previous, fs: files,
	}
}

func (h snapshotHeader) version() uint32 {
	switch {
	case h.previous > 0:
		return deltaVersion
	case h.isThin:
		return thinSnapshotVersion
	}
	return snapshotVersion
}

func (h snapshotHeader) append(dst []byte) []byte {
	le := binary.LittleEndian
	start := len(dst)
	dst = append(dst, snapshotMagic...)
	dst = le.AppendUint32(dst, h.version())
	dst = le.AppendUint32(dst, 0)
	dst = le.AppendUint64(dst, h.random)
	dst = le.AppendUint64(dst, h.meta.Index)
	dst = le.AppendUint64(dst, h.meta.Term)
	config := len(dst)
	if h.previous > 0 {
		dst = le.AppendUint64(dst, h.previous)
	}
	dst = h.meta.Config.Append(dst)
	le.PutUint32(dst[start+12:], uint32(len(dst)-config))
	return le.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
}

func readSnapshotHeader(r io.Reader, path string) (snapshotHeader, error) {
	le := binary.LittleEndian
	b := make([]byte, snapshotFixedBytes)
	if err := readFull(r, b, path, 0, "header"); err != nil {
		return snapshotHeader{}, err
	}
	if string(b[:8]) != snapshotMagic {
		return snapshotHeader{}, corrupt(path, 0, "no snapshot magic")
	}
	n := le.Uint32(b[12:])
	if n > maxConfigBytes {
		return snapshotHeader{}, corrupt(path, 12, "configuration of %d bytes", n)
	}
	b = append(b, make([]byte, n+4)...)
	if err := readFull(r, b[snapshotFixedBytes:], path, snapshotFixedBytes, "header"); err != nil {
		return snapshotHeader{}, err
	}
	end := len(b) - 4
	if le.Uint32(b[end:]) != crc32.Checksum(b[:end], castagnoli) {
		return snapshotHeader{}, corrupt(path, 0, "header checksum failed")
	}
	version := le.Uint32(b[8:])
	if version < snapshotVersion || version > deltaVersion { // the header has the same form in all versions
		return snapshotHeader{}, newer(path, "format version %d, this program reads up to %d",
			version, deltaVersion)
	}
	rest, previous := b[snapshotFixedBytes:end], uint64(0)
	if version == deltaVersion && len(rest) >= 8 {
		rest, previous = rest[8:], le.Uint64(rest)
	}
	config, err := raft.DecodeConfiguration(rest)
	if err != nil {
		return snapshotHeader{}, corrupt(path, snapshotFixedBytes, "%v", err)
	}
	return snapshotHeader{
		random:   le.Uint64(b[16:]),
		meta:     raft.SnapshotMeta{Index: le.Uint64(b[24:]), Term: le.Uint64(b[32:]), Config: config},
		sum:      le.Uint32(b[end:]),
		size:     int64(len(b)),
		isThin:   version >= thinSnapshotVersion,
		previous: previous,
	}, nil
}

// readFull reads all of b. offset is its position in the file.
func readFull(r io.Reader, b []byte, path string, offset int64, what string) error {
	n, err := io.ReadFull(r, b)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return corrupt(path, offset+int64(n), "the file ends within a %s", what)
	}
	return wrapSnapshot(err)
}

type snapshotTrailer struct {
	sum       uint32 // of the payload
	chunks    uint64
	payload   uint64 // bytes
	headerSum uint32
}

func (t *snapshotTrailer) add(payload []byte) {
	t.sum = crc32.Update(t.sum, castagnoli, payload)
	t.chunks++
	t.payload += uint64(len(payload))
}

func (t *snapshotTrailer) append(dst []byte) []byte {
	le := binary.LittleEndian
	start := len(dst)
	dst = le.AppendUint32(dst, 0)
	dst = le.AppendUint32(dst, t.sum)
	dst = le.AppendUint64(dst, t.chunks)
	dst = le.AppendUint64(dst, t.payload)
	dst = le.AppendUint32(dst, t.headerSum)
	return le.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
}

func decodeSnapshotTrailer(b []byte) (t snapshotTrailer, reason string) {
	le := binary.LittleEndian
	if le.Uint32(b) != 0 || le.Uint32(b[28:]) != crc32.Checksum(b[:28], castagnoli) {
		return t, "trailer checksum failed"
	}
	return snapshotTrailer{
		sum:       le.Uint32(b[4:]),
		chunks:    le.Uint64(b[8:]),
		payload:   le.Uint64(b[16:]),
		headerSum: le.Uint32(b[24:]),
	}, ""
}

// SnapshotSize returns the size of the file for a payload.
func SnapshotSize(meta raft.SnapshotMeta, payloadBytes int64) int64 {
	chunks := (payloadBytes + snapshotChunkBytes - 1) / snapshotChunkBytes
	header := snapshotHeader{meta: meta}.append(nil)
	return int64(len(header)) + chunks*chunkHeaderBytes + payloadBytes + snapshotTrailerBytes
}
