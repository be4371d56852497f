package command

import (
	"slices"
	"strings"

	"redoubt/fsm/syntax"
)

// Class says where a command is executed.
type Class uint8

const (
	// Session commands are answered by the node of the connection alone.
	Session Class = iota + 1
	// Read commands read the keyspace and change nothing.
	Read
	// Write commands go through the log.
	Write
)

// String returns the name of the class, as docs/COMMANDS.md uses it.
func (c Class) String() string {
	return [...]string{"none", "session", "read", "write"}[c]
}

// Flags are Redis's command flags (https://redis.io/docs/latest/commands/command/),
// in the order in which COMMAND INFO names them.
type Flags uint32

const (
	FlagWrite Flags = 1 << iota
	FlagReadonly
	FlagDenyOOM
	FlagAdmin
	FlagPubSub
	FlagNoScript
	FlagBlocking
	FlagLoading
	FlagStale
	FlagSkipMonitor
	FlagSkipSlowlog
	FlagFast
	FlagNoAuth
	FlagNoMandatoryKeys
	FlagNoAsyncLoading
	FlagNoMulti
	FlagMovableKeys
	FlagAllowBusy
)

// Category is a set of Redis's ACL categories, in the order in which COMMAND
// INFO names them. Each Family has one more bit.
type Category uint64

const (
	CategoryKeyspace Category = 1 << iota
	CategoryRead
	CategoryWrite
	CategorySet
	CategorySortedSet
	CategoryList
	CategoryHash
	CategoryString
	CategoryBitmap
	CategoryHyperLogLog
	CategoryGeo
	CategoryStream
	CategoryPubSub
	CategoryAdmin
	CategoryFast
	CategorySlow
	CategoryBlocking
	CategoryDangerous
	CategoryConnection
	CategoryTransaction
	CategoryScripting
)

// Spec is a row of the command table. It describes a command for its execution, for
// COMMAND and for the documentation.
type Spec struct {
	Name  string // lower case; subcommands as "container|sub"
	Arity int    // with the name; negative: at least
	Class Class  // Session if the row has none
	Flags Flags
	// KeySpecs define the positions of the keys among the arguments.
	KeySpecs []KeySpec
	// FirstKey, LastKey and Step are the older and less exact form of KeySpecs. They are
	// derived from KeySpecs. A negative LastKey counts from the end. 0 means no keys.
	FirstKey, LastKey, Step int

	Group           string // Redis's group: string, generic, connection, …
	Since           string // the first Redis release with the command, or a text like "redoubt 0.3.0"
	DeprecatedSince string // the Redis release that deprecated it, if any
	ReplacedBy      string
	Summary         string
	Complexity      string
	// Syntax describes the arguments after the name, see package syntax.
	Syntax string
	// Differences describes how redoubt's command differs from Redis's.
	Differences string
	Categories  Category // outside of a Family, those that follow from the flags are added
	Tips        []string // for clients and proxies
	Subcommands []*Spec  // sorted by name

	// Level is the command level from which all members know the command; 0: any. An older leader drops a whole entry
	// with a command that it does not know, and other clients may share that entry. So the client's node refuses it.
	Level uint64

	// NeedsClock marks commands whose reply contains a time, such as TTL.
	NeedsClock bool

	// NoTouch marks commands that are no access to their keys for LRU and LFU, such as TYPE.
	NoTouch bool

	// KillsScript marks the commands that must not wait behind a script of the leader.
	KillsScript bool

	// ShowsAccesses marks commands that reply what LRU and LFU know about their key.
	ShowsAccesses bool
	// NeedsNoValue marks commands that read no value of their keys, unless they have an option of ReadsValueWith. So no
	// cold value is fetched for them.
	NeedsNoValue   bool
	ReadsValueWith []string
	// SkipsValue reports whether a command without NeedsNoValue reads no value with these arguments. It may be nil.
	SkipsValue func(args [][]byte) bool
	// SecretsAt is the position from which on each argument may be a password; 0: there is none.
	SecretsAt int
	// QuotesAt is the position of another command that is only described, and not executed; 0: there is none.
	QuotesAt int

	// Trims marks commands that remove a part of one collection. They run to their end whatever the limits
	// are, so that a collection of any size can shrink.
	Trims bool
	// Frees marks the writes that a leader takes although the disks are full.
	Frees Freeing
	// ServedForGood marks blocking commands whose effect is not undone if their client is gone.
	ServedForGood bool
	// HasScript marks commands whose first argument is the source of a script.
	HasScript bool
	// InScripts marks the Session commands that scripts may call, because all nodes reply the same.
	InScripts bool
	// NeedsConnection marks the commands that are of no use on a connection that ends after one reply.
	NeedsConnection bool
	// OnlyReports marks the Session commands with FlagAdmin that change nothing.
	OnlyReports bool
	// Channels says which arguments are channels, for the rights of users.
	Channels Channels

	// InnerAt is the position of the argument at which another command begins; 0: none.
	InnerAt int
	// LoggedFor names a command of clients that the log has as this one. There only the right to that
	// command counts.
	LoggedFor string
	// StandsFor returns the commands of Redis that have the same effect. A user needs the right to
	// them, too. Otherwise this command would be a way around a rule such as -config.
	StandsFor func(args [][]byte) []string

	// Arguments is Syntax as a tree. It is derived.
	Arguments []syntax.Argument

	table  *Table
	number int
	// keyFlags returns the flags of the key for these arguments. It is set if the KeySpec has
	// variable_flags.
	keyFlags func(args [][]byte) string
	// findsKeys replaces KeySpecs if these could find a wrong key. A key may have the name of
	// an option, and an option may be repeated.
	findsKeys func(args [][]byte) []Key
}

// Freeing says how a write helps to get rid of data. A higher value helps more.
type Freeing uint8

const (
	// Never: the command may add data.
	Never Freeing = iota
	// Perhaps is for scripts: nobody knows what one does before it is in the log. See fsm.ForFullDisk.
	Perhaps
	// Later: the command adds next to nothing, and a deletion follows. It consumes a queue, or sets an expiry.
	Later
	// Items: the command only deletes items of collections. The node may have to write their cold pages again.
	Items
	// AtOnce: the command only deletes whole keys, or changes a setting such as maxmemory.
	AtOnce
	// Rest: the command deletes what FLUSHALL leaves, such as all scripts. It counts as All when the keys have gone.
	Rest
	// All: the command deletes all keys, so a snapshot fits after it. The last bytes of a disk are kept for it.
	All
)

// Channels says which arguments of a command are channels.
type Channels uint8

const (
	NoChannels  Channels = iota
	OneChannel           // the first argument
	AllChannels          // all arguments
	AllPatterns          // all arguments, which are patterns
)

// KeySpec finds keys among the arguments. The first key is at Index, or directly after Keyword.
// A range or a count defines the others. A KeySpec without both means that the command uses
// keys that are not among the arguments.
type KeySpec struct {
	Flags string // Redis's key flags, blank separated: "RW access update"
	// Index is the position of the first key; the command name has position 0. With Keyword,
	// the search for that word starts at Index. A negative Index counts from the end, and the
	// search goes backwards.
	Index   int
	Keyword string
	// Last is the position of the last key, relative to the first. A negative Last counts from
	// the end of the arguments. With Last -1, Limit 2 means that only the first half of the
	// remaining arguments are keys.
	Last, Step, Limit int
	// Counted means that the first position contains the number of keys after it. Last is not
	// used then.
	Counted bool
}

// IsUnknown reports whether the keys are not among the arguments.
func (k *KeySpec) IsUnknown() bool { return k.Index == 0 && k.Keyword == "" }

// Number returns the position of the row in its Table, if each container is followed by its
// subcommands.
func (s *Spec) Number() int { return s.number }

// Container reports whether the command only groups subcommands.
func (s *Spec) Container() bool { return len(s.Subcommands) > 0 }

// NeedsValue reports whether the command may read the value of a key.
func (s *Spec) NeedsValue(args [][]byte) bool {
	if s.NeedsNoValue {
		return s.ReadsValueWith != nil && hasWordFrom(args, -s.Arity, s.ReadsValueWith...)
	}
	return len(s.KeySpecs) > 0 && (s.SkipsValue == nil || !s.SkipsValue(args))
}

// HasKeys reports whether any of KeySpecs describes keys. A shard channel has a slot like a
// key, but is not a key.
func (s *Spec) HasKeys() bool {
	return slices.ContainsFunc(s.KeySpecs, func(k KeySpec) bool { return k.Flags != "not_key" })
}

// Usage returns the command as a user types it: its name and its syntax.
func (s *Spec) Usage() string {
	name := strings.ToUpper(strings.ReplaceAll(s.Name, "|", " "))
	return strings.TrimRight(name+" "+syntax.Usage(s.Syntax), " ")
}

var flagNames = [...]string{
	"write", "readonly", "denyoom", "admin", "pubsub", "noscript", "blocking",
	"loading", "stale", "skip_monitor", "skip_slowlog", "fast", "no_auth",
	"no_mandatory_keys", "no_async_loading", "no_multi", "movablekeys", "allow_busy",
}

// Names lists the flags as COMMAND INFO does.
func (f Flags) Names() []string { return bitNames(uint64(f), flagNames[:]) }

var categoryNames = [...]string{
	"keyspace", "read", "write", "set", "sortedset", "list", "hash", "string", "bitmap",
	"hyperloglog", "geo", "stream", "pubsub", "admin", "fast", "slow", "blocking",
	"dangerous", "connection", "transaction", "scripting",
}

// CategoryNames lists the categories of the command without @.
func (s *Spec) CategoryNames() []string { return bitNames(uint64(s.Categories), s.table.categories) }

func bitNames(set uint64, names []string) []string {
	var out []string
	for i, name := range names {
		if set&(1<<i) != 0 {
			out = append(out, name)
		}
	}
	return out
}

// NeedsCheckWhenSent reports whether the client's node must check the rights to a command,
// because the execution checks less, see LoggedFor. A refused FLUSHALL must not take the last bytes of a disk.
func (s *Spec) NeedsCheckWhenSent(args [][]byte) bool {
	inner, _ := s.Inner(args)
	return s.Class == Session || s.Frees >= Rest || s.StandsFor != nil || inner != nil && inner.StandsFor != nil
}
