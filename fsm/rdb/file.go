package rdb

import (
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
)

// MaxPayloadBytes is the maximum length of a value in a file for which Entry.Payload is set.
const MaxPayloadBytes = 1 << 20

// maxUnpackedBytes is the same for its compressed strings after decompression.
const maxUnpackedBytes = 4 << 20

// ErrNoMemory means that a part of a value passes the Limits of its file.
var ErrNoMemory = errors.New("it is too long for the memory")

// Limits bound all that a File and its values keep in memory. Value.Chunks reads strings of any length.
type Limits struct {
	ItemBytes  int64 // one name or item, or the fields of one block of a stream
	GroupBytes int64 // all groups of one stream, with their consumers and pending entries
}

// maxTextBytes is Redis's default limit for a string.
const maxTextBytes = 512 << 20

// markBytes is the length of the end mark of SYNC. "redis-cli --rdb -" writes it after the file.
const markBytes = 40

// ErrCommandsFollow means that an intact file is the preamble of an append-only file.
var ErrCommandsFollow = errors.New("this is an append-only file")

// Operation codes. Each is in the place where a key would have the type of its value.
const (
	opKeyMetadata = 243 // of the next key; Valkey uses this number for something else
	opSlot        = 244 // number of keys in a hash slot
	opLibraryOld  = 246 // function, as written by release candidates of Redis 7.0
	opModule      = 247 // data of a module outside its values
	opIdle        = 248 // idle time of the next key
	opFrequency   = 249 // access frequency of the next key
	opAuxiliary   = 250 // name and value of an auxiliary field
	opSizes       = 251 // number of keys in the database
	opExpiryMs    = 252 // expiry of the next key, in milliseconds
	opExpiry      = 253 // the same in seconds
	opDatabase    = 254
	opEnd         = 255

	formModuleOld = 6 // as written by release candidates of Redis 4.0
	formModule    = 7

	// Hashes whose fields expire, as written by release candidates of Redis 7.4.
	formHashExpiringOld = 22 // Valkey uses this number for formHashValkey
	formHashTriplesOld  = 23
)

// File reads an RDB file from beginning to end. In memory it keeps at most one Entry and one item
// of a long value.
type File struct {
	// Info has the auxiliary fields that were read and only describe the file, such as redis-ver.
	Info map[string]string
	// ModuleData describes what modules have stored outside of keys, as far as the file was read.
	ModuleData []ModuleData
	// Omissions describe what else the entries lack, as far as the file was read.
	Omissions []Omission
	// End is the length of the file, without what follows it. Next sets it after the checksum.
	End int64

	in       reader
	version  int
	isValkey bool
	db       int
	key      []byte // of the last value; nil before the first
	long     *Value // the last value, if it was too long for a payload
	longAt   uint64 // where it begins in the file

	newest struct { // each entry uses the memory of the one before
		Entry
		value   Value
		in      reader
		payload []byte
	}
}

// Entry is a key with its value, or the code of a library or a script. It is valid until the next
// call of Next.
type Entry struct {
	DB       int
	Key      []byte
	ExpireAt int64 // Unix time in ms, 0: never
	// A server with LRU writes IdleSeconds, and one with LFU Frequency. -1: the file does not say.
	IdleSeconds, Frequency int64

	Value *Value
	// Payload is the value as our RESTORE takes it. It is nil if the value is longer than
	// MaxPayloadBytes, or decompresses to much more.
	Payload []byte

	Library []byte // the code of a library of functions
	Script  []byte // a script that EVALSHA can run
}

// OpenFile reads the header of a file.
func OpenFile(r io.Reader) (*File, error) {
	f := &File{Info: map[string]string{}, in: newFileReader(r, maxTextBytes)}
	head := string(f.in.take(9))
	version, isRedis := strings.CutPrefix(head, "REDIS")
	if !isRedis {
		version, f.isValkey = strings.CutPrefix(head, "VALKEY")
	}
	var err error
	if f.version, err = strconv.Atoi(version); err != nil || f.version < 1 {
		if f.in.err != nil && len(f.in.window.b) == 0 {
			return nil, f.in.err
		}
		return nil, fmt.Errorf("not an RDB file: %s", describeBeginning(f.in.window.b))
	}
	return f, nil
}

// SetLimits applies to the next entries, and to the rest of a long value.
func (f *File) SetLimits(l Limits) {
	f.in.limits, f.in.spare = l, uint64(min(l.ItemBytes, maxTextBytes))
}

// Reread returns the long value of the newest entry once more. file must have the bytes that f reads.
func (f *File) Reread(file io.ReaderAt) *Value {
	at := int64(f.longAt)
	in := newFileReader(io.NewSectionReader(file, at, math.MaxInt64-at), maxTextBytes)
	in.limits, in.spare, in.window.before = f.in.limits, f.in.spare, f.longAt
	return &Value{Kind: f.long.Kind, Module: f.long.Module, form: f.long.form, in: &in}
}

// Version returns that of the format.
func (f *File) Version() int { return int(f.version) }

// Offset returns how many bytes of the file have been read.
func (f *File) Offset() uint64 { return f.in.offset() }

// Next returns the next entry. After the last one it checks the checksum and returns io.EOF or
// ErrCommandsFollow.
func (f *File) Next() (*Entry, error) {
	if f.long != nil && f.in.offset() == f.longAt { // the caller has not read it
		f.in.skipShape(shapes[f.long.form])
	}
	f.long = nil
	e := &f.newest.Entry
	*e = Entry{IdleSeconds: -1, Frequency: -1}
	var metadata []keyMetadata
	for f.in.err == nil {
		switch op := f.in.byte(); op {
		case opExpiryMs:
			e.ExpireAt = int64(f.in.uint64())
		case opExpiry:
			e.ExpireAt = littleEndian(f.in.take(4)) * 1000
		case opIdle:
			e.IdleSeconds = int64(min(f.in.number(), math.MaxInt64))
		case opFrequency:
			e.Frequency = int64(f.in.byte())
		case formLibrary:
			e.Library = f.in.text()
			if f.in.err == nil {
				return e, nil
			}
		case opAuxiliary:
			name, text := strings.ToLower(string(f.in.text())), f.in.text()
			if name == "lua" && f.in.err == nil {
				e.Script = text
				return e, nil
			}
			f.auxiliary(name, text)
		case opEnd:
			return nil, f.end()
		default:
			if op == opKeyMetadata && !f.isValkey && metadata == nil {
				metadata = f.in.keyMetadata()
				continue
			}
			if f.skipNote(op) {
				continue
			}
			f.entry(op, e)
			f.omitMetadata(metadata)
			if f.in.err == nil {
				return e, nil
			}
		}
	}
	return nil, f.in.err
}

// skipNote reads an operation that is not part of an entry. It returns false if op is the type of a
// value.
func (f *File) skipNote(op byte) bool {
	in := &f.in
	switch op {
	case opDatabase:
		db := in.number()
		if db > math.MaxInt32 {
			in.fail("invalid database number %d", db)
		}
		f.db = int(db)
	case opSizes:
		in.skipShape("nn")
	case opSlot:
		in.skipShape("nnn")
	case opModule:
		if data, hasData := in.moduleData(); hasData {
			f.ModuleData = append(f.ModuleData, data)
		}
		if len(f.ModuleData) > maxKinds {
			in.fail("the file has data of more than %d modules", maxKinds)
		}
	case opLibraryOld:
		in.fail("the file has functions of a release candidate of Redis 7.0")
	default:
		return false
	}
	return true
}

func (f *File) entry(form byte, e *Entry) {
	in := &f.in
	switch {
	case form == formModuleOld:
		in.fail("the file has values of modules of a release candidate of Redis 4.0")
		return
	case (form == formHashExpiringOld || form == formHashTriplesOld) && !f.isValkey:
		in.fail("the file has hashes of a release candidate of Redis 7.4: load it with Redis 7.4 or newer, and SAVE")
		return
	case shapes[form] == "", f.isValkey && form > formHashValkey: // from there on, Valkey has its own numbers
		in.fail("byte %d: %s", in.offset()-1, f.describeType(form))
		return
	}
	e.DB, e.Key = f.db, in.text()
	f.key = e.Key
	at := in.offset()
	in.keep()
	defer in.release()
	in.skipShape(shapes[form])
	if in.err != nil {
		return
	}
	body := in.kept()
	f.newest.value, e.Value = valueOf(form, body, &f.newest.in), &f.newest.value
	if in.hasTooMuch() {
		in.b = in.window.b[in.window.mark:]
		in.backlen, e.Value.in = 0, in
		f.long, f.longAt = e.Value, at
		return
	}
	w := Writer{b: f.newest.payload[:0]}
	w.Grow(1 + len(body) + footBytes)
	if form > formStream2 {
		w.version = newestVersion
	}
	w.byte(form)
	w.append(body)
	e.Payload = w.Payload()
	f.newest.payload = e.Payload
	f.newest.in = reader{b: e.Payload[1 : 1+len(body)], spare: maxTextBytes, limits: in.limits}
	if isNewStream(form) {
		e.Payload = withOlderStream(e.Payload, idmpVersion, in.limits)
	}
}

// end checks the checksum. Files have one since version 5; 0 means that Redis did not calculate it.
func (f *File) end() error {
	in := &f.in
	sum := addToChecksum(in.window.sum, in.window.b[:in.at()])
	if f.version >= 5 {
		if want := in.uint64(); in.err == nil && want != 0 && want != sum {
			in.fail("the checksum is wrong: the file is damaged")
		}
	}
	if in.err != nil {
		return in.err
	}
	at := in.offset()
	f.End = int64(at)
	if (len(in.b) > 0 || in.refill(1)) && (in.b[0] == '*' || in.b[0] == '#') {
		in.err = fmt.Errorf("commands follow after byte %d: %w", at, ErrCommandsFollow)
		return in.err
	}
	isMore := len(in.b) > markBytes || in.refill(markBytes+1)
	if left := in.window.before + uint64(len(in.window.b)) - at; isMore || left != 0 && left != markBytes {
		return fmt.Errorf("the file has more data after its end at byte %d", at)
	}
	in.err = io.EOF
	return io.EOF
}

// Long reports whether the value is too long for Payload. Value then reads it from the file.
func (e *Entry) Long() bool { return e.Value != nil && e.Payload == nil }
