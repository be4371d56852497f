package model

import (
	"bytes"
	"strconv"
	"strings"
)

// other is the value of a type that the model does not implement.
type other struct {
	name string // name of the type
	// fieldsMs is the deadline of the first field of a hash that expires; the hash is removed
	// with its last field. 0: no field expires.
	fieldsMs int64
}

// unsure is the value with which a command panics if the model does not know its reply.
type unsure struct{}

// assumeReply handles a command whose reply the model does not know: the command is unknown, or
// an unknown one may have changed its keys. The real reply is assumed to be correct, and Learn
// must read the keys that may have changed. A command that replies an error can only have
// removed expired keys.
func (m *Model) assumeReply(c *Command, real, dst []byte) []byte {
	if c.Writes {
		m.changes++
		if c.changesAllKeys() {
			for db := range m.databases {
				for key := range m.databases[db].keys { // the order does not matter
					m.unsure[key], m.unclear[key] = true, m.changes
				}
			}
		}
		for _, arg := range c.Args[1:] { // each argument may be a key
			key := string(arg)
			m.unsure[key] = true
			if real[0] != '-' {
				m.unclear[key] = m.changes
			}
		}
	}
	return append(dst, real[:ReplyLen(real)]...)
}

// Learn reads the keys whose values are unknown after the last batch. Call it after every
// Entry. read runs a command on the state after the entry and returns the reply in RESP2. The next
// call may overwrite it.
func (m *Model) Learn(read func(db int, args ...string) []byte) {
	if len(m.unsure) == 0 {
		return
	}
	askType := []string{"TYPE", ""} // most arguments are no keys, so this question is frequent
	for db := range m.databases {
		d := &m.databases[db]
		for key := range m.unsure { // the order does not matter
			delete(d.keys, key)
			askType[1] = key
			if reply := read(db, askType...); string(reply) != "+none\r\n" {
				kind := string(reply)
				v := &value{data: other{name: kind[1 : len(kind)-2]}, deadline: m.logTime(number(read(db, "PEXPIRETIME", key)))}
				switch kind {
				case "+string\r\n":
					v.data = bulkText(read(db, "GET", key))
				case "+hash\r\n":
					v.data = other{"hash", m.logTime(firstFieldMs(db, key, read))}
				}
				d.keys[key] = v
				m.noteDeadlines(v)
			}
		}
		d.hidden = number(read(db, "DBSIZE")) - int64(len(d.keys))
	}
	clear(m.unsure)
}

// firstFieldMs returns the earliest deadline of the fields of a hash; 0: no field expires.
func firstFieldMs(db int, key string, read func(db int, args ...string) []byte) (ms int64) {
	command := []string{"HPEXPIRETIME", key, "FIELDS", ""}
	for _, name := range elements(read(db, "HKEYS", key)) {
		command = append(command, bulkText(name))
	}
	command[3] = strconv.Itoa(len(command) - 4)
	for _, reply := range elements(read(db, command...)) {
		if at := number(reply); at > 0 && (ms == 0 || at < ms) {
			ms = at
		}
	}
	return ms
}

// elements returns the replies in an array.
func elements(array []byte) (replies [][]byte) {
	for rest := array[bytes.IndexByte(array, '\n')+1:]; len(rest) > 0; {
		n := ReplyLen(rest)
		replies, rest = append(replies, rest[:n]), rest[n:]
	}
	return replies
}

func bulkText(reply []byte) string {
	return string(reply[bytes.IndexByte(reply, '\n')+1 : len(reply)-2])
}

func number(reply []byte) int64 {
	n, _ := strconv.ParseInt(string(reply[1:len(reply)-2]), 10, 64)
	return n
}

// changesAllKeys reports whether a command, or the one inside REDOUBT ONCE, changes keys that
// are not among its arguments.
func (c *Command) changesAllKeys() bool {
	args := c.Args
	if c.isOnce() {
		args = args[3:]
	}
	if len(args) == 0 {
		return false
	}
	switch strings.ToLower(string(args[0])) {
	case "flushall", "flushdb", "swapdb":
		return true
	}
	return false
}
