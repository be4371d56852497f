package fsm

import (
	"encoding/binary"
	"slices"
	"strconv"
	"strings"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/registry"
	"redoubt/internal/bigbytes"
	"redoubt/internal/wire"
)

// Listener receives messages and changes on this node, in the order of the log. It does not
// influence the replicated state. Apply calls it. So its methods must not block, and must copy
// the data that they keep.
type Listener interface {
	// Published is called for every message. It returns the number of clients that receive the
	// message. Only the reply to the client shows this number, never the state.
	Published(m *Message) int
	// Changed is called for every change of a key.
	Changed(c *Change)
	// HearsChanges is called before each entry. If it returns false, Changed may be omitted for
	// this entry. Changes are cheaper if they need not be reported.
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

// FunctionEvent is the event of a change that concerns no key, but the libraries of functions.
const FunctionEvent = "function"

// Change is one change of one key, or of a whole database, or of the functions.
type Change struct {
	Index  uint64 // of the log entry
	Number int    // within the entry, from 0
	TimeMs int64  // see Store.Date
	DB     int
	Event  string // the name in keyspace notifications, such as set, lpush or expired; see classOfEvent
	Key    []byte // nil: all keys, for flushdb or swapdb, or none, for function
	// Own means that a command of the entry made the change. Otherwise the reason is the time,
	// or the command of a client that has waited.
	Own bool
	// Command has the same effect in this database of another server, at any later time, if
	// that server has all earlier changes. It is nil if the command of an earlier change
	// already includes this one.
	Command [][]byte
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
	s.observer.listener, s.reportedUsers = l, nil
	s.report(nil)
}

// Failure is a panic in a command, which is a bug. The command had no effect on this node, and its client got
// an error. A logged command usually fails on all nodes alike. If not, their hashes differ.
type Failure struct {
	Index   uint64 // of the newest entry
	Command string // its name; empty if the panic was outside a command
	Cause   any
}

// OnFailure makes the store and its views survive panics in commands. They call report during the
// panic, so it can record the stack. Without OnFailure the panic continues, so that tests see it.
func (s *Store) OnFailure(report func(Failure)) { s.observer.onFailure = report }

func (s *Store) beginReports() {
	o := s.observer
	o.touchMode, o.entryUpMs = touchNothing, o.upMs
	o.hearsChanges, o.change.Number = o.listener != nil && o.listener.HearsChanges(), -1
}

// listenerCopies is how often a listener may copy the reports.
const listenerCopies = 2

func (s *Store) reportUsers() {
	if listener := s.observer.listener; listener != nil && s.reportedUsers != s.users {
		s.reportedUsers = s.users
		listener.UsersChanged(s.users)
	}
}

// report passes to the listener what has happened since the last call. For replies see
// writeCounts.
func (s *Store) report(replies []byte) []byte {
	o := s.observer
	if o.listener == nil || s.isTrial {
		return replies
	}
	s.reportUsers()
	if o.reports.mark() == (reportsMark{}) {
		return replies
	}
	s.prepareRoom(listenerCopies*o.reports.bytes+o.reports.mostWords*sliceHeaderBytes, false)
	if counts := o.deliver(!s.isReplaying); len(counts) > 0 {
		return s.writeCounts(replies, counts)
	}
	return replies
}

// endReports tells the listener that all changes of the entry were reported.
func (s *Store) endReports() {
	if o := s.observer; o.change.Number >= 0 {
		o.change = Change{} // it refers to the memory of the reports
		o.listener.ChangesEnd()
	}
}

// How changes are reported to the listener. A command names the event when it completes a
// change (edit.done). Each change is also reported as a plain command. This is the command of
// the client, unless the code has called outcome before.

// outcome sets the plain command for the next change. A command must call it if its own
// arguments would not have the same effect elsewhere or later. This is so if the effect depends
// on the time or on random numbers, or if the command changes several keys. plainCommand.add
// defines the valid types of args.
func (c *call) outcome(name string, args ...any) {
	c.countOutcome(plainBytes(name, args))
	c.store.observer.outcome(name, args...)
}

// extendOutcome appends a copy of a word to the plain command of the last outcome.
func (c *call) extendOutcome(word []byte) {
	c.store.meter.hold(len(word) + ArgumentBytes)
	c.countOutcome(wordBytes(word))
	c.store.observer.extendOutcome(word)
}

// plainCommand builds a command. It reuses its memory.
type plainCommand struct {
	words [][]byte
	text  []byte // memory of the words that had to be formatted
}

// maxIdleWords bounds the memory that a plainCommand keeps.
const maxIdleWords = 1 << 10

// of returns a command. It is valid until the next call of of.
func (p *plainCommand) of(room *room, name string, args ...any) [][]byte {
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

func (p *plainCommand) reset() {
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

func (p *plainCommand) add(arg any) {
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

// report reports an event for a change that was made.
func (e *edit) report(event string) { e.call.changed(e.db, event, e.Key) }

// changed reports an event. For key see Change.Key.
func (c *call) changed(db int, event string, key []byte) {
	c.countChange(key)
	c.store.observer.changed(db, event, key, !c.isServed())
}

// observer is what this node records about the commands: counters, and reports for its listener.
// The executor only calls methods that return nothing. So it cannot find out whether somebody
// listens. The reports wait until the command has ended, because it may be undone.
type observer struct {
	state *state
	room  *room
	counters
	earlierCounters counters // before the current write
	accessLog
	onFailure func(Failure) // see Store.OnFailure
	// readScripts are the scripts of EVAL_RO, which cannot store them in the state.
	readScripts *keyspace.Space

	listener     Listener // nil: none
	hearsChanges bool     // see Listener.HearsChanges
	reports      reports
	marks        []reportsMark // one for each open savepoint
	effect       [][]byte      // Change.Command of the next change, see call.outcome
	plain        plainCommand
	change       Change // the last one that the listener got

	counts [1]receiverCount // a single PUBLISH needs no allocation
}

type counters struct{ hits, misses, commands uint64 }

func (o *observer) hit()  { o.hits++ }
func (o *observer) miss() { o.misses++ }

func (o *observer) saveCounters()    { o.earlierCounters = o.counters }
func (o *observer) restoreCounters() { o.counters, o.effect = o.earlierCounters, nil }

// begins is called before each command.
func (o *observer) begins(c *Command) {
	o.commands++
	o.effect, o.touches = c.Args, o.touchMode == touchAll && !c.Spec.NoTouch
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

func (o *observer) scriptsFlushed() { o.readScripts.Flush(0) }

func (o *observer) save(depth int)     { o.marks = append(o.marks[:depth], o.reports.mark()) }
func (o *observer) rollBack(depth int) { o.reports.cut(o.marks[depth]) }

// wantsChanges reports whether changes must be described. Without that they cost nothing.
func (o *observer) wantsChanges() bool {
	isHeard := o.hearsChanges || o.listener != nil && o.state.settings[notifyEvents] != 0
	return isHeard && !o.reports.areLost
}

// loseReports makes the listener get Missed in place of the reports that wait.
func (o *observer) loseReports() { o.reports.areLost = o.reports.areLost || o.wantsChanges() }

// outcome implements call.outcome.
func (o *observer) outcome(name string, args ...any) {
	if o.wantsChanges() {
		o.effect = o.plain.of(o.room, name, args...)
	}
}

// extendOutcome appends a copy of a word to the command of the last outcome.
func (o *observer) extendOutcome(word []byte) {
	if o.wantsChanges() {
		o.room.take(len(word))
		o.plain.words = withRoomFor(o.plain.words, 1, o.room)
		o.plain.text = bigbytes.NextBlock(o.plain.text, len(word))
		o.plain.add(string(word))
		o.effect = o.plain.words
	}
}

// computeOutcome calls compute, which reads the state and calls outcome, if changes are wanted.
// compute gets an executor of its own. So its work does not count for the command, and its failure
// does not end the command.
func (o *observer) computeOutcome(compute func(c *call)) {
	if !o.wantsChanges() {
		return
	}
	beside := &executor{state: *o.state, maxReplyBytes: MaxReplyBytes, meter: unmetered(), observer: o}
	beside.room, beside.meter.room = o.room, o.room
	beside.space = o.state.space.Unmetered()
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case ReadError, noRoom, Interruption:
			panic(cause)
		default:
			o.reports.areLost = true
			o.failed(nil, cause)
		}
	}()
	compute(&call{store: beside, now: beside.now})
}

// changed records a change that a command has made. Only its first change carries the plain
// command, which repeats all of them.
func (o *observer) changed(db int, event string, key []byte, own bool) {
	if o.wantsChanges() {
		o.changedBy(o.effect, db, event, key, own)
		o.effect = nil
		o.plain.reset()
	}
}

// changedBy records a change together with its plain command.
func (o *observer) changedBy(command [][]byte, db int, event string, key []byte, own bool) {
	if !o.wantsChanges() {
		return
	}
	kind := otherChange
	if own {
		kind = ownChange
	}
	o.record(kind, db, event, key, command)
	o.notify(db, event, key)
}

// published records a message. If replyEnd is not 0, the reply that ends there must show the
// number of receivers.
func (o *observer) published(kind reportKind, channelAndText [][]byte, replyEnd int) {
	o.record(kind, replyEnd, "", nil, channelAndText)
}

// record adds a report. reportMeter bounds their memory.
func (o *observer) record(kind reportKind, number int, event string, key []byte, words [][]byte) {
	if o.listener != nil && !o.reports.areLost {
		o.room.take(len(key) + bytesOf(words))
		o.reports.add(kind, number, event, key, words)
	}
}

// reports are the changes and messages of one command that wait for the listener. A script can
// make millions, so they are packed into blocks.
type reports struct {
	blocks    [][]byte
	bytes     int
	areLost   bool     // their description has failed
	events    []string // a report has the position of its event in this list
	words     [][]byte // memory that each reuses
	mostWords int      // of one report, at most
}

type reportKind uint8

const (
	ownChange reportKind = iota // see Change.Own
	otherChange
	keyspaceNotification
	keyeventNotification
	plainMessage
	shardMessage
)

type report struct {
	kind   reportKind
	number int // the database; for a message see observer.published
	event  string
	key    []byte
	words  [][]byte // Change.Command, or the channel and the text of a message
}

const reportBlockBytes = 64 << 10

func (rs *reports) add(kind reportKind, number int, event string, key []byte, words [][]byte) {
	at := slices.Index(rs.events, event)
	if at < 0 {
		at, rs.events = len(rs.events), append(rs.events, event)
	}
	last, need := len(rs.blocks)-1, 5*binary.MaxVarintLen64+len(key)+bytesOf(words)
	if last < 0 || cap(rs.blocks[last])-len(rs.blocks[last]) < need {
		last = rs.addBlock(need)
	}
	b := appendFlag(rs.blocks[last], key != nil)
	for _, n := range [...]int{int(kind), number, at, len(words)} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	b = wire.AppendSized(b, key)
	for _, word := range words {
		b = wire.AppendSized(b, word)
	}
	rs.bytes += len(b) - len(rs.blocks[last])
	rs.blocks[last], rs.mostWords = b, max(rs.mostWords, len(words))
}

// addBlock returns the index of a new block with room for a report. The limits count only the lengths of reports, so
// blocks must be nearly full. Later blocks are larger, because they waste a smaller part for long reports.
func (rs *reports) addBlock(needBytes int) int {
	const wastedPart, maxDoublings = 16, 3
	if last := len(rs.blocks) - 1; last >= 0 {
		switch b := rs.blocks[last]; {
		case len(b) == 0:
			rs.blocks = slices.Delete(rs.blocks, last, last+1)
		case cap(b)-len(b) > cap(b)/wastedPart:
			rs.blocks[last] = slices.Clone(b)
		}
	}
	blockBytes := reportBlockBytes << min(rs.bytes/longBytes, maxDoublings)
	if needBytes <= blockBytes/4 {
		needBytes = blockBytes
	}
	rs.blocks = append(rs.blocks, make([]byte, 0, needBytes))
	return len(rs.blocks) - 1
}

// each calls visit for all reports, in order.
func (rs *reports) each(visit func(r report)) {
	rs.words, rs.mostWords = withRoomFor(rs.words[:0], rs.mostWords, nil), 0 // Store.report has asked
	for _, b := range rs.blocks {
		for d := (wire.Decoder{Rest: b}); len(d.Rest) > 0; {
			hasKey := d.Byte() == 1
			r := report{kind: reportKind(d.Uvarint()), number: int(d.Uvarint()), event: rs.events[d.Uvarint()]}
			words, key := int(d.Uvarint()), d.Sized()
			if hasKey {
				r.key = key
			}
			for rs.words = rs.words[:0]; len(rs.words) < words; r.words = rs.words {
				rs.words = append(rs.words, d.Sized())
			}
			visit(r)
			clear(rs.words)
		}
	}
	if cap(rs.words) > maxIdleWords {
		rs.words = nil
	}
}

// reportsMark is a position to which cut returns.
type reportsMark struct {
	bytes   int
	areLost bool
}

func (rs *reports) mark() reportsMark { return reportsMark{rs.bytes, rs.areLost} }

// cut drops the reports after a mark. It keeps one block for the next ones.
func (rs *reports) cut(m reportsMark) {
	for rs.areLost = m.areLost; rs.bytes > m.bytes; {
		last := len(rs.blocks) - 1
		b := rs.blocks[last]
		n := min(len(b), rs.bytes-m.bytes)
		rs.blocks[last], rs.bytes = b[:len(b)-n], rs.bytes-n
		if n == len(b) && (last > 0 || cap(b) != reportBlockBytes) {
			rs.blocks = slices.Delete(rs.blocks, last, last+1)
		}
	}
}

// deliver passes the reports to the listener. Only now the numbers of receivers are known, so it returns them for the
// replies of PUBLISH. areRead is false if no client gets the replies.
func (o *observer) deliver(areRead bool) (counts []receiverCount) {
	defer o.reports.cut(reportsMark{})
	if o.reports.areLost {
		o.listener.Missed()
		return nil
	}
	counts = o.counts[:0]
	o.reports.each(func(r report) {
		if n := o.pass(&r, areRead && r.number > 0); n > 0 && r.number > 0 {
			counts = append(counts, receiverCount{r.number - len("0\r\n"), n})
		}
	})
	return counts
}

// receiverCount is the number that belongs in place of the 0 that PUBLISH has replied.
type receiverCount struct{ at, receivers int }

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

// pass passes one report to the listener. For PUBLISH it returns the number of receivers.
func (o *observer) pass(r *report, isCounted bool) (receivers int) {
	switch r.kind {
	case ownChange, otherChange:
		o.change = Change{
			Index: o.state.index, Number: o.change.Number + 1, TimeMs: o.state.Date(),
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
// notifications for them: flushdb, swapdb and function, and the events of pending entries xack,
// xreadgroup, xclaim and xautoclaim.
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
			o.record(keyspaceNotification+reportKind(i), db, event, key, nil)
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
		e.call.countChange(e.Key)
		e.call.store.observer.notify(e.db, "new", e.Key)
	}
}

// has reports whether a key exists and has not expired.
func (s *state) has(db int, key []byte) bool {
	var r keyspace.Record
	_, found := s.space.Peek(db, key, &r)
	return found && !r.Expired(s.expiryCutoff())
}
