package datatype

import (
	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/rdb"
)

// Type describes a data type. Level, Module, Events, Labels, Renamed, Samples, Content, ReplicatedErrors, ScanDump
// and LoadChunk are optional.
type Type struct {
	// Kind is stored with each value, so it never changes. It is above 7, and no other type has it.
	Kind keyspace.Kind
	// Level is the command level from which on the engine stores the type. Below, it refuses with resp.ErrLevel.
	Level uint64
	// Name is the reply of TYPE, and the name in RDB files. It has exactly nine letters, digits, - or _.
	Name  string
	Title string // for people, such as "Bloom filter"
	Group string // of the commands; it is also the name of the package, and their ACL category unless Module is search
	// Module is the module of Redis that has the type, if any. Clients look for that name in INFO and MODULE LIST.
	Module string

	Commands []Command
	// Events are the keyspace events that are not the name of a command.
	Events []string
	// Labels lists the texts by which Call.Labeled finds a value. The engine keeps an index of them.
	Labels func(v Value, visit func(label []byte))
	// Renamed is for values that name each other. It runs as the last part of RENAME, and must not refuse or reply.
	Renamed func(c Call, from, to []byte)
	// Info names a command that takes only a key, and replies pairs of a name and a value, or the number of elements.
	// The console shows them.
	Info string
	// Text takes the place of Info if a value is a text. It names a command that takes a key, and replies the text.
	Text string
	// Samples has usual values for random tests, by the name of an argument in a syntax. fsm/syntax/values.go has the
	// defaults.
	Samples map[string][]string
	// Example is a Lua script for tests. It creates KEYS[1] with about ARGV[1] bytes, if the type can have so many.
	Example string

	// RDBVersion is that of the form that Save writes.
	RDBVersion int
	// Save writes a value for DUMP and for RDB files. The engine may call it once more, only to count the bytes.
	Save func(v Value, w *rdb.ModuleWriter)
	// Load reads what Save or Redis has written, into an empty value. Its input is untrusted.
	Load func(r *rdb.ModuleReader, e Edit)

	// Content is for the comparison of two servers that have executed the same commands. It reads the RDB form, passes
	// long parts to data, and returns the rest. It leaves out what may differ. With nil, all parts must be equal.
	Content func(r *rdb.ModuleReader, data func([]byte)) (header []byte)
	// Rebuild reads an RDB form, and gives short commands that build the value in redoubt. They get the key as their
	// first argument. It may be nil.
	Rebuild func(r *rdb.ModuleReader, add func(name string, args ...string))
	// SuitsRedis reads an RDB form, and returns false if only redoubt can load it. It may be nil.
	SuitsRedis func(r *rdb.ModuleReader) bool
	// ForRedis writes such a form as Redis needs it. That may take minutes. It is nil if SuitsRedis is.
	ForRedis func(c Counter, r *rdb.ModuleReader, w *rdb.ModuleWriter)
	// Omitted reads an RDB form of Redis, and gives commands that find data which a fault of Redis has left out.
	// They get the key as their first argument, and reply null if there are none. It returns what the user must do. It
	// may be nil.
	Omitted func(r *rdb.ModuleReader, ask func(name string, args ...string)) (remedy string)
	// Partners reads the beginning of an RDB form, and returns the other keys that the value names. It may be nil.
	Partners func(r *rdb.ModuleReader) [][]byte
	// ReplicatedErrors are the errors of writes that Redis sends to its replicas nevertheless. An import accepts them.
	ReplicatedErrors []string
	// ScanDump and LoadChunk name commands that move a value in chunks, like BF.SCANDUMP and BF.LOADCHUNK. The first
	// chunk is the header of Content, and the others are its data. Without them, a value must fit into one RESTORE.
	ScanDump, LoadChunk string
}

// Command is a row of the command table with its function. The engine has checked the arity, and the rights.
type Command struct {
	command.Spec
	Run func(Call)
}

// MaxBytes is the longest value of a type with LoadChunk. Other values have the limit of a string, MaxWholeBytes.
const (
	MaxBytes      = 4 << 30
	MaxWholeBytes = 512 << 20
)
