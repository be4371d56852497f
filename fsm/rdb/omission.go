package rdb

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
)

// A file may have more than keys, libraries and indexes. All of that is either known to say nothing about the data, or
// becomes an Omission or an error. Nothing is skipped in silence.

// Omission describes the parts of one kind that a File has left out.
type Omission struct {
	What  string
	Count int
	// FirstKey is the beginning of the first key that has such a part. It is nil for parts that belong to no key.
	FirstKey []byte
	// ChangesData: without these parts, the data differ from those that Redis would have, or Redis refuses the file.
	ChangesData bool
}

func (o Omission) String() string {
	if o.FirstKey == nil {
		return o.What
	}
	return fmt.Sprintf("%s (%d, the first in the key %q)", o.What, o.Count, o.FirstKey)
}

// maxKinds bounds the lists of a File. No server writes nearly as many.
const maxKinds = 100

func (f *File) omit(what string, key []byte, changesData bool) {
	const maxKeyBytes = 100
	i := slices.IndexFunc(f.Omissions, func(o Omission) bool { return o.What == what && o.ChangesData == changesData })
	switch {
	case i >= 0:
		f.Omissions[i].Count++
	case len(f.Omissions) == maxKinds:
		f.in.fail("the file has more than %d kinds of unknown parts, such as %s", maxKinds, what)
	default:
		key = slices.Clone(key[:min(len(key), maxKeyBytes)])
		f.Omissions = append(f.Omissions, Omission{What: what, Count: 1, FirstKey: key, ChangesData: changesData})
	}
}

// isInformation reports whether an auxiliary field is known to describe only the file, or the server that wrote it.
func isInformation(name string) bool {
	switch name {
	case "redis-ver", "redis-bits", "ctime", "used-mem", "aof-preamble", "aof-base",
		"repl-stream-db", "repl-id", "repl-offset", "cluster-asm-task", // Redis
		"valkey-ver", "slot-info", "cluster-slot-states", // Valkey
		"mvcc-tstamp", "repl-masters", // KeyDB
		"df-ver", "snapshot-id", "shard-count", "shard-id", "table-mem": // Dragonfly
		return true
	}
	return strings.HasPrefix(name, "%") || strings.HasPrefix(name, "redoubt-") // Redis only logs names with %
}

// auxiliary takes a field that is no script. Redis ignores those that it does not know, and providers add their own to
// the header. But one that follows a key probably says something about that key.
func (f *File) auxiliary(name string, text []byte) {
	const maxTextBytes = 1000
	switch {
	case isInformation(name):
		if len(f.Info) < maxKinds && len(name)+len(text) < maxTextBytes {
			f.Info[name] = string(text)
		}
	case name == "keydb-subexpire-key": // names the member of the next field
	case name == "keydb-subexpire-when":
		f.omit("expiries of members, from EXPIREMEMBER of KeyDB", f.key, true)
	case name == "search-index", name == "search-synonyms":
		f.omit("search indexes of Dragonfly", nil, true)
	default:
		f.omit(fmt.Sprintf("unknown auxiliary fields %.100q", name), f.key, f.key != nil)
	}
}

// keyMetadata is the class of something that a module has attached to a key, since Redis 8.6. It has a name of four
// letters, a version of five bits, and three flags.
type keyMetadata uint32

// keyMetadata reads all that the next key has.
func (r *reader) keyMetadata() (all []keyMetadata) {
	const maxClasses = 7
	n := r.number()
	if n > maxClasses {
		r.fail("byte %d: a key has %d kinds of metadata", r.offset(), n)
	}
	for ; n > 0 && r.err == nil; n-- {
		if class := r.take(4); class != nil {
			all = append(all, keyMetadata(binary.LittleEndian.Uint32(class)))
		}
		r.skipModule()
	}
	return all
}

func (f *File) omitMetadata(all []keyMetadata) {
	const letters = 4
	const mayBeIgnored = 1 // by a server without the module
	for _, class := range all {
		name := moduleName(uint64(class) << 32)[:letters]
		f.omit("metadata of the module class "+name, f.key, class&mayBeIgnored == 0)
	}
}

// describeType names a type or an operation that this package cannot read. Servers use the same numbers for different
// things.
func (f *File) describeType(form byte) string {
	const ofRedis88, ofKeyDB = 28, 64
	ofDragonfly := map[byte]string{
		30: "a JSON document", 31: "a hash whose fields expire", 32: "a set whose members expire",
		33: "a Bloom filter", 34: "a Bloom filter", 35: "a count-min sketch", 36: "a Top-K", 37: "a cuckoo filter",
		201: "compressed data", 202: "compressed data", 220: "a key with STICK or with flags of Memcached",
	}
	switch {
	case f.Info["df-ver"] != "" && ofDragonfly[form] != "":
		return ofDragonfly[form] + " in the form of Dragonfly, which redoubt cannot read"
	case f.isValkey && form == opKeyMetadata:
		return "slots that Valkey was still importing: let that end, and save the file again"
	case !f.isValkey && form == ofRedis88 && f.version >= redis88Version:
		return "an array of Redis 8.8, which redoubt does not have"
	case form == ofKeyDB && f.version == redis6Version:
		return "a job of KEYDB.CRON, which redoubt does not have"
	}
	return fmt.Sprintf("unknown type %d. Is the file from a newer Redis?", form)
}

// describeBeginning says what a file is that does not begin as an RDB file does.
func describeBeginning(head []byte) string {
	for _, known := range [][2]string{
		{"\x1f\x8b", "gzip"}, {"\x28\xb5\x2f\xfd", "zstd"}, {"BZh", "bzip2"}, {"\xfd7zXZ", "xz"},
		{"\x04\x22\x4d\x18", "lz4"}, {"PK\x03\x04", "zip"},
	} {
		if strings.HasPrefix(string(head), known[0]) {
			return "it is compressed with " + known[1] + ", so unpack it first"
		}
	}
	return fmt.Sprintf("it begins with %.9q", head)
}
