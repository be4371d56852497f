package fsm

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"math/bits"
	"slices"
	"strings"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/internal/bigbytes"
	"redoubt/internal/wire"
	"redoubt/resp"
)

// The layout of an entry is in doc.go.
const (
	entryVersion = 1

	timeOffset   = 1
	seedOffset   = timeOffset + 8
	bootOffset   = seedOffset + 8
	seqOffset    = bootOffset + 8
	headerLength = seqOffset + 8
)

const (
	tagCommand  = 1
	tagExec     = 2
	tagLiteral  = 3 // only within tagExec
	tagWaiting  = 4 // before a tagCommand
	tagGone     = 5
	tagPiece    = 6 // alone in its entry
	tagVictims  = 7 // the same
	tagFullDisk = 8 // before all commands of its entry

	tagPredecessor = 10 // before all commands of its entry, after tagFullDisk
)

// Origin identifies the pending batch from which a node made an entry. Boot is the number of
// the node's process, which is new after each restart. The zero Origin means that the entry
// belongs to no batch.
type Origin struct{ Boot, Seq uint64 }

// AppendEntry appends to dst the log entry for the writes among cmds. Time, seed and origin are
// zero and are set later. Without a write, the entry only advances log time.
func AppendEntry(dst []byte, cmds []Command) []byte {
	// The log keeps the entry in memory, including unused capacity.
	if bytes := entryBytes(cmds); dst == nil && bytes < askStepBytes {
		dst = make([]byte, 0, bytes)
	} else {
		dst = bigbytes.Grow(dst, bytes)
	}
	return appendWrites(appendHeader(dst), cmds, nil)
}

// entryBytes estimates the length of an entry.
func entryBytes(cmds []Command) int {
	n := headerLength
	for i := range cmds {
		if cmds[i].Class() == command.Write {
			n += commandBytes(&cmds[i])
		}
	}
	return n
}

// NewEntry returns the same bytes as AppendEntry. If long is an argument of a write, NewEntry builds the
// entry around it and does not copy it. The argument is then a part of the entry, and must not change.
// long may be nil.
func NewEntry(cmds []Command, long *bigbytes.Padded) []byte {
	if long != nil {
		g := gap{long: long}
		if rest := appendWrites(appendHeader(nil), cmds, &g); g.at > 0 {
			if entry := long.Surround(rest[:g.at], rest[g.at:]); entry != nil {
				return entry
			}
		}
	}
	return AppendEntry(nil, cmds)
}

// gap leaves one argument out of an entry. A nil *gap leaves out nothing.
type gap struct {
	long *bigbytes.Padded
	at   int // where the argument belongs; 0: it has not occurred
}

func (g *gap) appendArgs(dst []byte, args [][]byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(args)))
	for _, arg := range args {
		if g == nil || g.at > 0 || !g.long.Is(arg) {
			dst = wire.AppendSized(dst, arg)
			continue
		}
		dst = binary.AppendUvarint(dst, uint64(len(arg)))
		g.at = len(dst)
	}
	return dst
}

func appendHeader(dst []byte) []byte {
	header := [headerLength]byte{entryVersion}
	return append(dst, header[:]...)
}

func appendWrites(dst []byte, cmds []Command, g *gap) []byte {
	for i := range cmds {
		if cmds[i].Class() == command.Write {
			dst = appendCommand(dst, &cmds[i], g)
		}
	}
	return dst
}

// HasCommands reports whether an entry contains commands. Otherwise it only advances log time, or evicts keys.
func HasCommands(entry []byte) bool {
	if IsEffects(entry) {
		return entry[flagsOffset]&hasWritesFlag != 0
	}
	return len(entry) > headerLength && entry[headerLength] != tagVictims
}

// entryVictims returns the list of a result of Store.WithVictims.
func entryVictims(entry []byte) (list []byte, ok bool) {
	return bytes.CutPrefix(entry[headerLength:], []byte{tagVictims})
}

func appendCommand(dst []byte, c *Command, g *gap) []byte {
	switch {
	case c.Exec != nil:
		dst = append(dst, tagExec, byte(c.Proto))
		dst = binary.AppendUvarint(dst, uint64(len(c.Exec.Watches)))
		for _, w := range c.Exec.Watches {
			dst = binary.AppendUvarint(dst, uint64(w.DB))
			dst = wire.AppendSized(dst, w.Key)
			dst = binary.LittleEndian.AppendUint64(dst, w.Version)
		}
		dst = binary.AppendUvarint(dst, uint64(len(c.Exec.Commands)))
		for i := range c.Exec.Commands {
			dst = appendCommand(dst, &c.Exec.Commands[i], g)
		}
	case c.Literal != nil:
		dst = append(dst, tagLiteral)
		dst = wire.AppendSized(dst, c.Literal)
	case c.Gone != nil:
		dst = binary.AppendUvarint(append(dst, tagGone), c.Gone.Since)
		dst = binary.AppendUvarint(dst, c.Gone.Boot)
	default:
		if c.Waiting != nil {
			dst = binary.AppendUvarint(append(dst, tagWaiting), c.Waiting.Since)
			dst = appendFlag(dst, c.Waiting.Stop)
		}
		dst = append(dst, tagCommand, byte(c.Proto))
		dst = binary.AppendUvarint(dst, c.User)
		dst = binary.AppendUvarint(dst, uint64(c.DB))
		dst = g.appendArgs(dst, c.Args)
	}
	return dst
}

// commandBytes estimates the length of a command in an entry.
func commandBytes(c *Command) int {
	n := 5 + textBytes(0) + bits.Len64(c.User)/7 + len(c.Literal)
	if c.Waiting != nil || c.Gone != nil {
		n += 2 * binary.MaxVarintLen64
	}
	for _, arg := range c.Args {
		n += textBytes(len(arg))
	}
	if c.Exec != nil {
		for _, w := range c.Exec.Watches {
			n += 9 + textBytes(len(w.Key))
		}
		for i := range c.Exec.Commands {
			n += commandBytes(&c.Exec.Commands[i])
		}
	}
	return n
}

func textBytes(length int) int { return 1 + bits.Len(uint(length))/7 + length }

func appendFlag(dst []byte, flag bool) []byte {
	if flag {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// Stamp sets the time and the seed of an entry. Only the leader calls it.
func Stamp(entry []byte, timeMs int64, seed uint64) {
	binary.LittleEndian.PutUint64(entry[timeOffset:], uint64(timeMs))
	binary.LittleEndian.PutUint64(entry[seedOffset:], seed)
}

// IsCommands reports whether an entry is one of commands, with or without writes. Such an entry only takes a batch to
// the leader, and is never stored.
func IsCommands(entry []byte) bool { return len(entry) >= headerLength && entry[0] == entryVersion }

func hasHeader(entry []byte) bool {
	return len(entry) >= headerLength && (entry[0] == entryVersion || entry[0] == effectsVersion)
}

// EntryTime returns the time in ms that the leader has set; ok is false if entry is not a valid
// entry.
func EntryTime(entry []byte) (ms int64, ok bool) {
	if !hasHeader(entry) {
		return 0, false
	}
	return int64(binary.LittleEndian.Uint64(entry[timeOffset:])), true
}

// SetOrigin sets the origin of an entry. The node that has the batch calls it.
func SetOrigin(entry []byte, o Origin) {
	binary.LittleEndian.PutUint64(entry[bootOffset:], o.Boot)
	binary.LittleEndian.PutUint64(entry[seqOffset:], o.Seq)
}

// EntryOrigin returns the origin of an entry; ok is false if it has none or is not a valid
// entry.
func EntryOrigin(entry []byte) (o Origin, ok bool) {
	if !hasHeader(entry) {
		return Origin{}, false
	}
	o.Boot = binary.LittleEndian.Uint64(entry[bootOffset:])
	o.Seq = binary.LittleEndian.Uint64(entry[seqOffset:])
	return o, o != Origin{}
}

var (
	errEntryVersion  = errors.New("entry of an unknown version")
	errEntryShort    = errors.New("entry cut short")
	errEntryTag      = errors.New("entry with an unknown kind of command")
	errEntryProto    = errors.New("entry with an unknown protocol version")
	errEntryDatabase = errors.New("entry for a database that does not exist: is --databases the same on every node?")
	errEntryCommand  = errors.New("entry with an unknown command: is a node of an older version among the others?")
	errEntryNoWrite  = errors.New("entry with a command that does not write")
)

// entryReader decodes the commands of an entry one after the other. The commands refer to the
// memory of the entry. After an error, all that it reads is zero.
type entryReader struct {
	wire.Decoder
	timeMs int64
	seed   uint64
	origin Origin
	// predecessor is the Origin.Seq that must have been executed, see predecessor.go; 0: none.
	predecessor uint64
	isSuccessor bool  // the entry is from NewSuccessorEntry
	isDiskFull  bool  // the entry says that the disks are full
	cause       error // why it has failed; nil: the entry is too short
	databases   int
	args        [][]byte // of the commands since the last forget
	// makeRoom is called before a long list is allocated. If it returns false, the reader fails. It may be nil.
	makeRoom func(bytes int) bool
}

func (r *entryReader) reset(entry []byte, databases int) error {
	if len(entry) < headerLength {
		return errEntryShort
	}
	if entry[0] != entryVersion {
		return errEntryVersion
	}
	r.timeMs = int64(binary.LittleEndian.Uint64(entry[timeOffset:]))
	r.seed = binary.LittleEndian.Uint64(entry[seedOffset:])
	r.origin, _ = EntryOrigin(entry)
	r.databases = databases
	if HasCommands(entry) {
		r.beginCommands(entry[headerLength:])
	} else {
		r.beginCommands(nil)
	}
	return nil
}

// beginCommands takes what follows the header of an entry.
func (r *entryReader) beginCommands(commands []byte) {
	commands, r.isDiskFull = bytes.CutPrefix(commands, []byte{tagFullDisk})
	commands, r.predecessor, r.isSuccessor = cutPredecessor(commands)
	r.Decoder, r.cause = wire.Decoder{Rest: commands}, nil
}

// maxSharedArgs bounds the arguments of a transaction that share one slice.
const maxSharedArgs = 512

// maxIdleArgs bounds the memory that forget keeps.
const maxIdleArgs = 64 << 10

// forget allows later commands to reuse the memory of the earlier ones.
func (r *entryReader) forget() {
	if cap(r.args) > maxIdleArgs {
		r.args = nil
	}
	clear(r.args) // each would keep its whole entry
	r.args = r.args[:0]
}

// next decodes a command into c. It returns false at the end of the entry.
func (r *entryReader) next(c *Command) (bool, error) {
	if len(r.Rest) == 0 {
		return false, nil
	}
	switch r.Byte() {
	case tagCommand:
		r.single(c)
	case tagExec:
		r.transaction(c)
	case tagWaiting:
		w := &Waiting{Since: r.Uvarint(), Stop: r.Byte() != 0}
		r.failIf(r.Byte() != tagCommand, errEntryTag)
		r.single(c)
		c.Waiting = w
	case tagGone:
		*c = Command{Gone: &Gone{Since: r.Uvarint(), Boot: r.Uvarint()}}
	default:
		r.failIf(true, errEntryTag)
	}
	if r.failIf(r.Failed || c.Class() != command.Write, errEntryNoWrite) {
		return false, r.err()
	}
	return true, nil
}

// err returns the first error of a reader that has failed.
func (r *entryReader) err() error { return cmp.Or(r.cause, errEntryShort) }

// failIf records an error, unless there is one already, and drops the rest. It returns isWrong.
func (r *entryReader) failIf(isWrong bool, err error) bool {
	if isWrong && !r.Failed {
		r.cause, r.Decoder = err, wire.Decoder{Failed: true}
	}
	return isWrong
}

func (r *entryReader) single(c *Command) {
	*c = Command{}
	c.Proto, c.User, c.DB = r.proto(), r.Uvarint(), r.database()
	start := len(r.args)
	r.args = r.strings(r.args)
	c.Args = r.args[start:len(r.args):len(r.args)]
	if len(c.Args) > 0 {
		c.Spec, _ = registry.Commands.Resolve(c.Args)
	}
	r.failIf(c.Spec == nil || c.Spec.Class == command.Session, errEntryCommand)
}

func (r *entryReader) transaction(c *Command) {
	*c = Command{Proto: r.proto(), Exec: &Exec{}}
	for n := r.count(1 + 1 + 8); n > 0 && !r.Failed; n-- {
		c.Exec.Watches = append(c.Exec.Watches, Watch{DB: r.database(), Key: r.Sized(), Version: r.uint64()})
	}
	const leastCommandBytes = 8 // a damaged number must not take much more memory than a true one
	n := r.count(2)
	if r.hasRoom(n * QueuedBytes) {
		c.Exec.Commands = grow(c.Exec.Commands, min(n, len(r.Rest)/leastCommandBytes))
	}
	for ; n > 0 && !r.Failed; n-- {
		if len(r.args) > maxSharedArgs { // append would copy them, and the commands would keep each copy
			r.args = make([][]byte, 0, maxSharedArgs+maxSharedArgs/8)
		}
		c.Exec.Commands = append(c.Exec.Commands, r.queued())
	}
}

// QueuedBytes is about the memory of a decoded command of a transaction.
const QueuedBytes = 200

var errEntryNoRoom = errors.New("no memory to decode it")

func (r *entryReader) hasRoom(bytes int) bool {
	return !r.failIf(bytes >= askStepBytes && r.makeRoom != nil && !r.makeRoom(bytes), errEntryNoRoom)
}

func (r *entryReader) queued() (c Command) {
	if tag := r.Byte(); tag == tagLiteral {
		c.Literal = r.Sized()
	} else if !r.failIf(tag != tagCommand, errEntryTag) {
		r.single(&c)
	}
	return c
}

func (r *entryReader) uint64() (n uint64) {
	if b := r.Bytes(8); b != nil {
		n = binary.LittleEndian.Uint64(b)
	}
	return n
}

func (r *entryReader) proto() int {
	b := r.Byte()
	r.failIf(b != 2 && b != 3, errEntryProto)
	return int(b)
}

func (r *entryReader) database() int {
	n := r.Uvarint()
	r.failIf(n >= uint64(r.databases), errEntryDatabase)
	return int(n)
}

// count decodes the length of a list whose elements take at least minBytes each.
func (r *entryReader) count(minBytes int) int {
	n := r.Uvarint()
	if r.failIf(n > uint64(len(r.Rest)/minBytes), errEntryShort) {
		return 0
	}
	return int(n)
}

// grow returns list with room for n more elements. It uses make, which Go can interrupt while it clears the memory.
func grow[T any](list []T, n int) []T {
	if len(list)+n <= cap(list) {
		return list
	}
	return append(make([]T, 0, max(len(list)+n, 2*len(list))), list...)
}

// strings decodes the format of appendStrings, and appends the strings to list.
func (r *entryReader) strings(list [][]byte) [][]byte {
	n := r.count(1)
	if r.hasRoom(n * sliceHeaderBytes) {
		list = grow(list, n)
	}
	for ; n > 0 && !r.Failed; n-- {
		list = append(list, r.Sized())
	}
	return list
}

// CheckEntry decodes a complete entry. A leader calls it before it appends an entry that
// another node has forwarded. An entry that no node can apply must not get into the log.
func CheckEntry(entry []byte, databases int) error {
	if _, ok := EntryPiece(entry); ok {
		return nil
	}
	return checkCommands(entry, databases)
}

func checkCommands(entry []byte, databases int) error {
	var r entryReader
	if err := r.reset(entry, databases); err != nil {
		return err
	}
	for {
		var c Command
		if more, err := r.next(&c); !more {
			return err
		}
		r.forget()
	}
}

// EntryFrees returns the least Spec.Frees of the writes of an entry, also of those in a transaction.
func EntryFrees(entry []byte, databases int) command.Freeing {
	if IsEffects(entry) && entry[flagsOffset]&isFlushFlag != 0 {
		return command.Rest
	}
	_, commands, err := DecodeEntry(entry, databases)
	if err != nil || len(commands) == 0 {
		return command.Never
	}
	return leastFreeing(commands)
}

func leastFreeing(commands []Command) command.Freeing {
	least := command.All
	for i := range commands {
		least = min(least, commands[i].frees())
	}
	return least
}

func (c *Command) frees() command.Freeing {
	switch {
	case c.Exec != nil:
		return min(surely(leastFreeing(c.Exec.Commands)), command.AtOnce) // it may be empty
	case c.Gone != nil:
		return command.Rest
	case c.Class() != command.Write:
		return command.AtOnce
	}
	if inner, _ := c.Spec.Inner(c.Args); inner != nil {
		return min(surely(inner.Frees), command.Later) // the state keeps its reply for a while
	}
	if c.Spec.Frees >= command.Rest && !areFlushOptions(c.Args[1+strings.Count(c.Spec.Name, "|"):]) {
		return command.AtOnce
	}
	return c.Spec.Frees
}

func areFlushOptions(args [][]byte) bool {
	is := func(word string) bool { return bytes.EqualFold(args[0], []byte(word)) && len(args[0]) == len(word) }
	return len(args) == 0 || len(args) == 1 && (is("sync") || is("async"))
}

// surely is for commands within another one. If a script were refused there, a transaction would be half done, and
// REDOUBT ONCE would store the refusal.
func surely(f command.Freeing) command.Freeing {
	if f == command.Perhaps {
		return command.Never
	}
	return f
}

// ForFullDisk returns a copy of an entry that says that the disks are full. The first change of each of its scripts
// must then be a deletion, or consume a queue. Redis has such a rule for a full memory.
func ForFullDisk(entry []byte) []byte {
	return slices.Concat(entry[:headerLength], []byte{tagFullDisk}, entry[headerLength:])
}

// DecodeEntry returns the commands of an entry and its time. The commands refer to the memory
// of the entry. It is for tools that read a log; a Store decodes step by step.
func DecodeEntry(entry []byte, databases int) (timeMs int64, commands []Command, err error) {
	var r entryReader
	if err := r.reset(entry, databases); err != nil {
		return 0, nil, err
	}
	for {
		var c Command
		more, err := r.next(&c)
		if !more {
			return r.timeMs, commands, err
		}
		commands = append(commands, c)
	}
}

// ForLog returns a command in the form that the log must contain. Most commands stay unchanged.
// A CONFIG SET that contains only settings of the cluster becomes a REDOUBT SET.
//
// No password may enter the log. So the rules of users get hashes instead. A command that is sure to
// fail, and that may contain a password, is refused here with errText.
func ForLog(s *command.Spec, args [][]byte) (_ *command.Spec, _ [][]byte, errText string) {
	if bytesOf(args) > DefaultMaxBulkBytes && hasTooLongValue(s, args) {
		return s, args, resp.ErrStringTooLong
	}
	switch s.Name {
	case "acl|setuser":
		return s, append(args[:3:3], acl.HashPasswords(args[3:])...), ""
	case "redoubt|users":
		args = slices.Clone(args)
		for i := 2; i < len(args); i++ {
			args[i] = acl.HashPasswordsOfLine(args[i])
		}
	case "config|set":
		if _, found := unknownSetting(args); !found && len(args)%2 == 0 {
			args = append([][]byte{[]byte("REDOUBT"), []byte("SET")}, args[2:]...)
			return registry.Commands.LookupArgs(args), args, ""
		}
	case "redoubt|set":
		if len(args)%2 != 0 {
			return s, args, resp.ErrSyntax
		}
		if name, found := unknownSetting(args); found {
			return s, args, resp.ConfigUnknown(name)
		}
	case "redoubt|once":
		if len(args) > s.InnerAt {
			inner, errText := innerForLog(args[s.InnerAt:])
			if errText == "" {
				args = append(args[:s.InnerAt:s.InnerAt], inner...)
			}
			return s, args, errText
		}
	}
	return s, args, ""
}

// hasTooLongValue reports whether a command could store a value that no reply has room for. A dump may be
// a little longer than its value. All fields of a stream entry are replied together, and the feed
// replies with a whole command.
func hasTooLongValue(s *command.Spec, args [][]byte) bool {
	if s.Name == "restore" || s.InnerAt > 0 {
		return false
	}
	return s.Name == "xadd" || bytesOf(args) > MaxReplyBytes ||
		slices.ContainsFunc(args, func(arg []byte) bool { return len(arg) > DefaultMaxBulkBytes })
}

// innerForLog is ForLog for the command within REDOUBT ONCE.
func innerForLog(args [][]byte) (_ [][]byte, errText string) {
	s, errText := registry.Commands.Resolve(args)
	switch {
	case s == nil:
		return nil, errText
	case s.Class == command.Session || s.InnerAt > 0:
		return nil, resp.ErrOnceCommand
	}
	_, args, errText = ForLog(s, args)
	return args, errText
}

// unknownSetting returns the first name in a CONFIG SET that is no setting of the cluster.
func unknownSetting(args [][]byte) (name []byte, found bool) {
	for i := 2; i < len(args); i += 2 {
		if !IsSetting(args[i]) {
			return args[i], true
		}
	}
	return nil, false
}
