package transfer

import (
	"fmt"
	"slices"
	"strconv"

	"redoubt/resp"
)

const (
	// pageKeys is the number of keys that are read together.
	pageKeys = 1000
	// maxDumpBytes limits what one pipeline of DUMP reads. A larger value is read in parts, because
	// DUMP would block the server.
	maxDumpBytes = 1 << 20
)

// scan returns some keys of a database, and the next cursor. The first and last cursor is "0".
func (l *link) scan(db int, cursor string) (keys []key, next string, err error) {
	v, err := l.askIn(db, "SCAN", cursor, "COUNT", strconv.Itoa(pageKeys))
	if err == nil && len(v.Array) != 2 {
		err = fmt.Errorf("%s: unknown reply to SCAN: %.100s", l.addr, v)
	}
	for _, name := range at(v, 1).Array {
		keys = append(keys, key{db, name.Str})
	}
	return keys, at(v, 0).Str, err
}

// askEach sends each of the questions for each key, in one pipeline. It returns the replies for
// each key.
func (l *link) askEach(keys []key, queries ...[]string) ([][]resp.Value, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	var commands [][]string
	positions := make([]int, len(keys))
	for i, k := range keys {
		if i == 0 || k.db != keys[i-1].db {
			commands = append(commands, selectDB(k.db))
		}
		positions[i] = len(commands)
		for _, words := range queries {
			commands = append(commands, append(slices.Clip(words), k.name))
		}
	}
	replies, err := l.ask(commands...)
	if err != nil {
		return nil, err
	}
	for i, v := range replies {
		if v.Err() != nil && commands[i][0] != "MEMORY" && commands[i][0] != "DUMP" { // read can do without these
			return nil, fmt.Errorf("%s: %.100q: %w", l.addr, commands[i], v.Err())
		}
	}
	each := make([][]resp.Value, len(keys))
	for i, place := range positions {
		each[i] = replies[place : place+len(queries)]
	}
	return each, nil
}

// read returns the contents of keys. The content of a key that changes meanwhile may be wrong.
// With skipsLong, a long value counts as missing.
func (l *link) read(keys []key, skipsLong bool) ([]content, error) {
	sizes, err := l.askEach(keys, []string{"MEMORY", "USAGE"})
	if err != nil {
		return nil, err
	}
	contents := make([]content, 0, len(keys))
	for from, to := 0, 0; from < len(keys); from = to {
		for bytes := int64(0); to < len(keys) && (to == from || bytes+sizes[to][0].Int <= maxDumpBytes); to++ {
			bytes += sizes[to][0].Int
		}
		isLong := sizes[from][0].Int > maxDumpBytes
		if isLong && skipsLong {
			contents = append(contents, content{})
			continue
		}
		some, err := l.readTogether(keys[from:to], isLong)
		if err != nil {
			return nil, err
		}
		contents = append(contents, some...)
	}
	return contents, nil
}

// clockSlackMs allows for the difference between the time of a node and the time of its log.
const clockSlackMs = 1000

// readNow is like read. It also returns a time by which everything has expired that the server has
// left out.
func (l *link) readNow(keys []key) (contents []content, nowMs int64, err error) {
	if contents, err = l.read(keys, false); err != nil {
		return nil, 0, err
	}
	if nowMs, err = l.nowMs(); err != nil {
		return nil, 0, err
	}
	return contents, nowMs + clockSlackMs + number(l.info["raft_log_time_ahead_ms"]), nil
}

func (l *link) readTogether(keys []key, isLong bool) ([]content, error) {
	queries := [][]string{{"PEXPIRETIME"}, {"DUMP"}}
	if !l.knowsExpiry() {
		queries[0] = []string{"PTTL"}
	}
	if isLong {
		queries = queries[:1]
	}
	replies, err := l.askEach(keys, queries...)
	if err != nil {
		return nil, err
	}
	contents := make([]content, len(keys))
	for i, r := range replies {
		if !isLong && r[1].Null {
			continue
		}
		if !isLong {
			if contents[i], err = l.contentOfDump(keys[i], []byte(r[1].Str)); err != nil {
				return nil, err
			}
		}
		if isLong || contents[i].isDamaged {
			if contents[i], err = l.readLong(keys[i]); err != nil {
				return nil, err
			}
		}
		contents[i].expireAt = withoutDelay(max(r[0].Int, 0))
		if !l.knowsExpiry() && r[0].Int >= 0 {
			contents[i].expireAt = unknownExpiry
		}
	}
	return contents, nil
}

// unknownExpiry is the expiry of all keys that expire at a Redis before 7.0. It has no PEXPIRETIME,
// and it sends its replicas durations instead of times.
const unknownExpiry = delayMs - 1

func (l *link) knowsExpiry() bool { return l.info.isAtLeast(7, 0) }

// libraries returns the code of all libraries by their names.
func (l *link) libraries() (map[string]string, error) {
	all := map[string]string{}
	if !l.info.isAtLeast(7, 0) {
		return all, nil
	}
	v, err := l.askIn(0, "FUNCTION", "LIST", "WITHCODE")
	for _, library := range v.Array {
		all[field(library, "library_name").Str] = field(library, "library_code").Str
	}
	return all, err
}
