package fsm

import (
	"strconv"
	"strings"

	"redoubt/fsm/keyspace"
)

// Keyspace notifications: messages to clients about events of keys.

// eventClasses is a set of letters of notify-keyspace-events. They select the events and the
// channels of notifications. Bit i means classLetters[i].
type eventClasses uint64

// classLetters are in the order that CONFIG GET uses.
const classLetters = "g$lshzxetdnKEm"

// The letters with a special meaning.
const (
	classAll      eventClasses = 1<<10 - 1 // A: the first ten
	classNew      eventClasses = 1 << 10   // n
	classKeyspace eventClasses = 1 << 11   // K: a channel for each key
	classKeyevent eventClasses = 1 << 12   // E: a channel for each event
)

// classOfEvent contains all events that Redis has. There are more, but clients get no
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
	return classes
}

// parseEventClasses also accepts A, which means most of the letters.
func parseEventClasses(text string) (classes eventClasses, ok bool) {
	for _, letter := range text {
		at := strings.IndexRune(classLetters, letter)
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
func (s *executor) has(db int, place keyspace.Place, key []byte) bool {
	var r keyspace.Record
	return s.space.Get(db, place, key, &r) && !r.Expired(s.expiryCutoff())
}
