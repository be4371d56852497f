package fsm

import (
	"slices"
	"strconv"
	"strings"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/registry"
	"redoubt/internal/bigbytes"
)

// Listener receives messages and changes on this node, in the order of the log. It does not
// influence the replicated state. Play and Commit call it. So its methods must not block, and must copy
// the data that they keep.
type Listener interface {
	// Published is called for every message. It returns the number of clients that receive the
	// message. Only the reply to the client shows this number, never the state.
	Published(m *Message) int
	// Changed is called for every change of a key.
	Changed(c *Change)
	// HearsChanges is called before each entry. If it returns false, Changed may be omitted for
	// this entry. Changes are cheaper if they need no events.
	HearsChanges() bool
	// UsersChanged is called with the new users after each change. Listen calls it, too.
	UsersChanged(*acl.Users)
	// ChangesEnd is called after all changes of an entry, if there were any, and before any
	// client gets the replies.
	ChangesEnd()
	// Missed is called instead of Changed and Published if the description of a command's
	// changes has failed, or has no room.
	Missed()
}

// Message is a message of PUBLISH or SPUBLISH, or a keyspace notification.
type Message struct {
	Channel, Text []byte
	Shard         bool // from SPUBLISH: only for subscribers of SSUBSCRIBE
	IsCounted     bool // a client of this node gets the number of receivers
}

// These events belong to changes that concern no key.
const (
	FunctionEvent = "function" // of the libraries of functions
	IndexEvent    = "index"    // of the definitions of indexes, and of dictionaries
)

// Change is one change of one key, or of a whole database, of the functions, or of an index.
type Change struct {
	Index  uint64 // of the log entry
	Number int    // within the entry, from 0
	TimeMs int64  // the date, which may differ from log time
	DB     int
	Event  string // the name in keyspace notifications, such as set, lpush or expired; see classOfEvent
	Key    []byte // nil: all keys, for flushdb or swapdb, or none, for function and index
	// Own means that a command of the entry made the change. Otherwise the reason is the time,
	// or the command of a client that has waited.
	Own bool
	// Command has the same effect in this database of another server, at any later time, if
	// that server has all earlier changes. It is nil if the command of an earlier change
	// already includes this one.
	Command [][]byte
	// LacksCommand: the leader has left the commands out of the entry, see RoundOptions. Command is nil.
	LacksCommand bool
}

// Bytes returns about the memory of the key and the command, with ArgumentBytes for each argument.
func (c *Change) Bytes() int {
	bytes := len(c.Key) + ArgumentBytes*len(c.Command)
	for _, arg := range c.Command {
		bytes += len(arg)
	}
	return bytes
}

// Listen sets the listener for all later messages and changes; nil means none.
func (s *Store) Listen(l Listener) {
	s.observer.listener, s.deliveredUsers = l, nil
	if s.OpenRounds() > 0 {
		s.deliverUsers(s.committedUsers)
	} else {
		s.deliverUsers(s.users)
	}
}

// Failure is a panic in a command, which is a bug. The command had no effect, and its client got
// an error.
type Failure struct {
	Index   uint64 // of the newest entry
	Command string // its name; empty if the panic was outside a command
	Cause   any
}

// OnFailure makes the store and its views survive panics in commands. They call report during the
// panic, so it can record the stack. Without OnFailure the panic continues, so that tests see it.
func (s *Store) OnFailure(report func(Failure)) { s.observer.onFailure = report }

// beginEvents is called before the events of an entry are delivered.
func (s *Store) beginEvents(isBare bool) {
	o := s.observer
	o.beginEntry()
	o.hearsChanges, o.isBare, o.change.Number = o.listener != nil && o.listener.HearsChanges(), isBare, -1
}

func (s *Store) deliverUsers(users *acl.Users) {
	if listener := s.observer.listener; listener != nil && s.deliveredUsers != users {
		s.deliveredUsers = users
		listener.UsersChanged(users)
	}
}

// endEvents tells the listener that it has got all events of the entry.
func (s *Store) endEvents() {
	if o := s.observer; o.change.Number >= 0 {
		o.change = Change{} // it refers to the memory of the events
		o.listener.ChangesEnd()
	}
}

// How changes reach the listener. A command names the event when it completes a
// change (edit.done). Each change also has a propagated command, as in Redis. This is the command of
// the client, unless the code has called propagate before.

// propagate sets the propagated command for the next change. A command must call it if its own
// arguments would not have the same effect elsewhere or later. This is so if the effect depends
// on the time or on random numbers, or if the command changes several keys. commandBuilder.add
// defines the valid types of args.
func (c *call) propagate(name string, args ...any) {
	c.store.observer.propagate(name, args...)
}

// extendPropagated appends a copy of a word to the command of the last call of propagate.
func (c *call) extendPropagated(word []byte) {
	c.store.observer.extendPropagated(word)
}

// commandBuilder builds a command. It reuses its memory.
type commandBuilder struct {
	words [][]byte
	text  []byte // memory of the words that had to be formatted
}

// maxIdleWords bounds the memory that a commandBuilder keeps.
const maxIdleWords = 1 << 10

// of returns a command. It is valid until the next call of of.
func (p *commandBuilder) of(room *room, name string, args ...any) [][]byte {
	p.reset()
	words := 1
	for _, arg := range args {
		words += wordsOf(arg)
	}
	p.words = withRoomFor(p.words, words, room)
	p.add(name)
	for _, arg := range args {
		p.add(arg)
	}
	return p.words
}

func (p *commandBuilder) reset() {
	if cap(p.words) > maxIdleWords {
		p.words, p.text = nil, nil
	}
	clear(p.words) // a shorter command would keep the last ones
	p.words, p.text = p.words[:0], p.text[:0]
}

func wordsOf(arg any) int {
	switch list := arg.(type) {
	case [][]byte:
		return len(list)
	case []streamID:
		return len(list)
	}
	return 1
}

func (p *commandBuilder) add(arg any) {
	start := len(p.text)
	switch arg := arg.(type) {
	case []byte:
		p.words = append(p.words, arg)
		return
	case *keyspace.Record:
		p.words = append(p.words, arg.Bytes())
		return
	case [][]byte:
		p.words = append(p.words, arg...)
		return
	case []streamID:
		const maxStreamIDBytes = 41
		for _, id := range arg {
			p.text = bigbytes.NextBlock(p.text, maxStreamIDBytes)
			p.add(id)
		}
		return
	case string:
		p.text = append(p.text, arg...)
	case streamID:
		p.text = append(p.text, arg.String()...)
	case int:
		p.text = strconv.AppendInt(p.text, int64(arg), 10)
	case int64:
		p.text = strconv.AppendInt(p.text, arg, 10)
	default:
		panic("fsm: a word of an unknown type in a command")
	}
	p.words = append(p.words, p.text[start:])
}

// emit records an event for a change that was made.
func (e *edit) emit(event string) { e.call.changed(e.db, event, e.Key) }

// changed emits an event. For key see Change.Key.
func (c *call) changed(db int, event string, key []byte) {
	c.store.observer.changed(db, event, key, !c.isServed())
}

// observer is what this node records about the commands: counters, and events for its listener.
// The executor only calls methods that return nothing. So it cannot find out whether somebody
// listens. The events wait until the command has ended, because it may be undone.
type observer struct {
	state *state
	room  *room
	counters
	accessLog
	onFailure func(Failure) // gets the panics of commands
	// readScripts are the scripts of EVAL_RO, which cannot store them in the state.
	readScripts *keyspace.Space

	round        *round   // it gets the events; nil: none
	listener     Listener // nil: none
	hearsChanges bool     // the listener wants the changes of this entry
	isBare       bool     // this entry has no commands, see Change.LacksCommand
	events       eventBuffer
	marks        []eventsMark // one for each open savepoint
	propagated   [][]byte     // Change.Command of the next change, see call.propagate
	builder      commandBuilder
	change       Change // the last one that the listener got
}

type counters struct{ hits, misses, commands, changes uint64 }

func (o *observer) hit()  { o.hits++ }
func (o *observer) miss() { o.misses++ }

func (o *observer) countChanges(n int) { o.changes += uint64(n) }

// begins is called before each command.
func (o *observer) begins(c *Command) {
	o.commands++
	o.propagated, o.touches = c.Args, o.touchMode == touchAll && !c.Spec.NoTouch
}

// failed is called during a panic.
func (o *observer) failed(spec *command.Spec, cause any) {
	if o.onFailure == nil {
		panic(cause)
	}
	f := Failure{Index: o.state.index, Cause: cause}
	if spec != nil {
		f.Command = spec.Name
	}
	o.onFailure(f)
}

func (o *observer) scriptsFlushed() {
	o.readScripts.Flush(0)
	if r := o.round; r != nil {
		r.entry = append(r.entry, recordScriptsFlushed)
	}
}

func (o *observer) save(depth int)     { o.marks = append(o.marks[:depth], o.events.mark()) }
func (o *observer) rollBack(depth int) { o.events.cut(o.marks[depth]) }

// wantsChanges reports whether changes must be described. Without that they cost nothing.
func (o *observer) wantsChanges() bool { return o.round != nil && !o.events.areLost }

// wantsCommands reports whether they also need their Change.Command.
func (o *observer) wantsCommands() bool { return o.wantsChanges() && o.round.HasCommands }

// loseEvents makes the listener get Missed in place of the events that wait.
func (o *observer) loseEvents() { o.events.areLost = o.events.areLost || o.wantsChanges() }

// propagate implements call.propagate.
func (o *observer) propagate(name string, args ...any) {
	if o.wantsCommands() {
		o.propagated = o.builder.of(o.room, name, args...)
	}
}

// extendPropagated appends a copy of a word to the command of the last call of propagate.
func (o *observer) extendPropagated(word []byte) {
	if o.wantsCommands() {
		o.room.take(len(word))
		o.builder.words = withRoomFor(o.builder.words, 1, o.room)
		o.builder.text = bigbytes.NextBlock(o.builder.text, len(word))
		o.builder.add(string(word))
		o.propagated = o.builder.words
	}
}

// computePropagated calls compute, which reads the state and calls propagate, if changes are wanted.
// compute gets an executor of its own. So its steps do not count for the command, and a bug in it
// does not end the command.
func (o *observer) computePropagated(compute func(c *call)) {
	if !o.wantsCommands() {
		return
	}
	own := &executor{state: *o.state, maxReplyBytes: MaxReplyBytes, observer: o, room: o.room}
	own.meter.meter = own.noMeter()
	own.updateLimits()
	own.space = o.state.space.Unmetered()
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case ReadError, overLimit, Interruption:
			panic(cause)
		default:
			o.events.areLost = true
			o.failed(nil, cause)
		}
	}()
	compute(&call{store: own, now: own.now, isForFeed: true})
}

// changed records a change that a command has made. Only its first change carries the plain
// command, which repeats all of them.
func (o *observer) changed(db int, event string, key []byte, own bool) {
	o.countChanges(1)
	if o.wantsChanges() {
		o.changedBy(o.propagated, db, event, key, own)
		o.propagated = nil
		o.builder.reset()
	}
}

// changedBy records a change together with its propagated command.
func (o *observer) changedBy(command [][]byte, db int, event string, key []byte, own bool) {
	if !o.wantsChanges() {
		return
	}
	kind := otherChange
	if own {
		kind = ownChange
	}
	if !o.wantsCommands() {
		command = nil
	}
	o.record(kind, db, event, key, command)
	o.notify(db, event, key)
}

// published records a message. If replyEnd is not 0, the reply that ends there must show the
// number of receivers.
func (o *observer) published(kind eventKind, channelAndText [][]byte, replyEnd int) {
	o.record(kind, replyEnd, "", nil, channelAndText)
}

// record adds an event.
func (o *observer) record(kind eventKind, number int, event string, key []byte, words [][]byte) {
	if o.wantsChanges() {
		o.room.take(len(key) + bytesOf(words))
		o.events.add(&bufferedEvent{kind, number, event, key, words}, o.round.spaces[keysSpace].OffsetOf(key))
	}
}

// receiverCount is the number that belongs in place of the 0 that PUBLISH has replied.
type receiverCount struct{ at, receivers int }

func countAt(replyEnd, receivers int) receiverCount {
	return receiverCount{replyEnd - len("0\r\n"), receivers}
}

func (c receiverCount) isIn(replies []byte) bool { return 0 <= c.at && c.at < len(replies) }

// writeCounts puts the counts into the replies. It works in place, because the memory may have no room for a copy.
func (s *Store) writeCounts(replies []byte, counts []receiverCount) []byte {
	var text [20]byte
	digitsOf := func(c receiverCount) []byte { return strconv.AppendInt(text[:0], int64(c.receivers), 10) }
	end, addedBytes := len(replies), 0
	for _, c := range counts {
		addedBytes += len(digitsOf(c)) - 1
	}
	if need := end + addedBytes; need > cap(replies) && bigbytes.IsLong(replies) {
		s.prepareRoom(need, true)
		replies = bigbytes.WithCapacity(replies, need)
	}
	replies = bigbytes.Grow(replies, addedBytes)[:end+addedBytes]
	for _, c := range slices.Backward(counts) {
		if addedBytes > 0 {
			copy(replies[c.at+1+addedBytes:], replies[c.at+1:end])
		}
		digits := digitsOf(c)
		addedBytes, end = addedBytes-len(digits)+1, c.at
		copy(replies[c.at+addedBytes:], digits)
	}
	return replies
}

// pass passes one event to the listener. For PUBLISH it returns the number of receivers.
func (o *observer) pass(r *bufferedEvent, index uint64, dateMs int64, isCounted bool) (receivers int) {
	switch r.kind {
	case ownChange, otherChange:
		o.change = Change{
			Index: index, Number: o.change.Number + 1, TimeMs: dateMs, LacksCommand: o.isBare,
			DB: r.number, Event: r.event, Key: r.key, Own: r.kind == ownChange, Command: r.words,
		}
		o.listener.Changed(&o.change)
	case keyspaceNotification:
		o.listener.Published(notification("__keyspace@", r.number, r.key, []byte(r.event)))
	case keyeventNotification:
		o.listener.Published(notification("__keyevent@", r.number, []byte(r.event), r.key))
	default:
		return o.listener.Published(&Message{
			Channel: r.words[0], Text: r.words[1], Shard: r.kind == shardMessage, IsCounted: isCounted,
		})
	}
	return 0
}

// Keyspace notifications: messages to clients about events of keys.

// eventClasses is a set of letters of notify-keyspace-events. They select the events and the
// channels of notifications. Bit i means classLetters[i].
type eventClasses uint64

// classLetters has the letter of each bit. Snapshots store these bits. CONFIG GET uses this order.
var classLetters = []rune{
	0: 'g', 1: '$', 2: 'l', 3: 's', 4: 'h', 5: 'z', 6: 'x', 7: 'e', 8: 't', 9: 'd', 10: 'n', 11: 'K', 12: 'E', 13: 'm',
}

// The letters with a special meaning.
const (
	classAll      eventClasses = 1<<10 - 1 // A: the first ten
	classNew      eventClasses = 1 << 10   // n
	classKeyspace eventClasses = 1 << 11   // K: a channel for each key
	classKeyevent eventClasses = 1 << 12   // E: a channel for each event
)

// classOfEvent contains all events that Redis has, and those of registered types. There are more, but clients get no
// notifications for them: flushdb, swapdb, function and index, and the events of pending entries xack,
// xreadgroup, xclaim, xautoclaim and xnack, and xcfgset and xidmprecord.
var classOfEvent = indexEvents([][2]string{
	{"g", "del expire persist rename_from rename_to move_from move_to copy_to restore"},
	{"$", "set setrange append incrby incrbyfloat setbit pfadd"},
	{"l", "lpush rpush lpop rpop linsert lset lrem ltrim sortstore"},
	{"s", "sadd srem spop sinterstore sunionstore sdiffstore"},
	{"h", "hset hdel hincrby hincrbyfloat hexpire hpersist hexpired"},
	{"z", "zadd zincr zrem zremrangebyrank zremrangebyscore zremrangebylex zpopmin zpopmax"},
	{"z", "zrangestore zinterstore zunionstore zdiffstore geosearchstore georadiusstore"},
	{"x", "expired"},
	{"e", "evicted"},
	{"t", "xadd xtrim xdel xsetid"},
	{"t", "xgroup-create xgroup-setid xgroup-destroy xgroup-createconsumer xgroup-delconsumer"},
	{"n", "new"},
})

func indexEvents(rows [][2]string) map[string]eventClasses {
	classes := map[string]eventClasses{}
	for _, row := range rows {
		class, _ := parseEventClasses(row[0])
		for _, event := range strings.Fields(row[1]) {
			classes[event] = class
		}
	}
	ofModules, _ := parseEventClasses("d")
	for _, t := range registry.Types {
		for _, c := range t.Commands {
			classes[c.Name] = ofModules
		}
		for _, event := range t.Events {
			classes[event] = ofModules
		}
	}
	return classes
}

// parseEventClasses also accepts A, which means most of the letters.
func parseEventClasses(text string) (classes eventClasses, ok bool) {
	for _, letter := range text {
		at := slices.Index(classLetters, letter)
		switch {
		case letter == 'A':
			classes |= classAll
		case at < 0:
			return 0, false
		default:
			classes |= 1 << at
		}
	}
	return classes, true
}

func (classes eventClasses) String() string {
	text := ""
	if classes&classAll == classAll {
		text, classes = "A", classes&^classAll
	}
	for i, letter := range classLetters {
		if classes&(1<<i) != 0 {
			text += string(letter)
		}
	}
	return text
}

// notifies reports whether clients may get notifications for a class of events.
func (s *state) notifies(class eventClasses) bool {
	return eventClasses(s.settings[notifyEvents])&class != 0
}

// notify records the notifications for an event of a key if its class is enabled.
func (o *observer) notify(db int, event string, key []byte) {
	if o.state.settings[notifyEvents] == 0 || !o.state.notifies(classOfEvent[event]) {
		return
	}
	for i, class := range [...]eventClasses{classKeyspace, classKeyevent} {
		if o.state.notifies(class) {
			o.record(keyspaceNotification+eventKind(i), db, event, key, nil)
		}
	}
}

func notification(prefix string, db int, name, text []byte) *Message {
	channel := strconv.AppendInt([]byte(prefix), int64(db), 10)
	return &Message{Channel: append(append(channel, "__:"...), name...), Text: text}
}

// notifyNew publishes the event "new" for a key that did not exist before. It is not reported
// as a separate change.
func (e *edit) notifyNew() {
	if !e.existed && e.call.store.notifies(classNew) {
		e.call.store.observer.notify(e.db, "new", e.Key)
	}
}

// has reports whether a key exists and has not expired.
func (s *state) has(db int, key []byte) bool {
	var r keyspace.Record
	_, found := s.space.Peek(db, key, &r)
	return found && !r.Expired(s.expiryCutoff())
}
