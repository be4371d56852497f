package transfer

import (
	"fmt"
	"math"
	"strconv"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/rdb"
	"redoubt/resp"
)

// longReader reads one long value with many short commands.
type longReader struct {
	*link
	key   key
	count int64 // of the items to ask for
	found content
	err   error
}

// readLong returns the content of a key without its expiry.
func (l *link) readLong(k key) (content, error) {
	r := longReader{link: l, key: k, count: 16}
	switch kind := r.get("TYPE", k.name).Str; kind {
	case "none":
	case "string":
		r.text()
	case "list":
		r.list()
	case "set":
		r.members(keyspace.Set, "SSCAN", 1)
	case "hash":
		r.members(keyspace.Hash, "HSCAN", 2)
	case "zset":
		r.members(keyspace.SortedSet, "ZSCAN", 2)
	case "stream":
		r.stream()
	default:
		r.registered(kind)
	}
	if c := resp.ErrorCode(r.err); c == "WRONGTYPE" || c == "NOGROUP" || c == "ERR" { // the key has changed
		return content{isDamaged: true}, nil
	}
	return r.found, r.err
}

// get returns the zero Value after an error.
func (r *longReader) get(args ...string) resp.Value {
	return r.getItems(func(int64) []string { return args })
}

// getItems is get for a command with a count. It adapts r.count, so that replies have about chunkBytes.
func (r *longReader) getItems(query func(count int64) []string) (v resp.Value) {
	if r.err == nil {
		r.err = r.step(func() string { return "reading " + r.key.String() })
	}
	if r.err == nil {
		v, r.err = retry(r.link, func() (resp.Value, error) {
			replies, err := r.demand(selectDB(r.key.db), query(r.count))
			if err != nil {
				r.count = 1 // long items may follow short ones, and the reply may have been too long for the server
				return resp.Value{}, err
			}
			return replies[1], nil
		})
	}
	if bytesOf(v) > chunkBytes {
		r.count = max(r.count/2, 1)
	} else {
		r.count = min(r.count*2, 4096)
	}
	return v
}

func bytesOf(v resp.Value) int {
	n := len(v.Str)
	for _, element := range v.Array {
		n += bytesOf(element)
	}
	return n
}

func (r *longReader) text() {
	r.found.kind = keyspace.String
	for from := int64(0); ; from += chunkBytes {
		chunk := r.get("GETRANGE", r.key.name, decimal(from), decimal(from+chunkBytes-1)).Str
		if from == 0 || chunk != "" {
			r.found.addChunk([]byte(chunk))
		}
		if len(chunk) < chunkBytes {
			return
		}
	}
}

func (r *longReader) list() {
	r.found.kind = keyspace.List
	for {
		elements := r.getItems(func(count int64) []string {
			return []string{"LRANGE", r.key.name, decimal(r.found.items), decimal(r.found.items + count - 1)}
		}).Array
		if len(elements) == 0 {
			return
		}
		for _, element := range elements {
			r.found.addItem(rdb.Item{Text: []byte(element.Str)})
		}
	}
}

// members reads a set, a hash or a sorted set. Each item is width elements of a reply.
func (r *longReader) members(kind keyspace.Kind, scan string, width int) {
	r.found.kind = kind
	seen := map[uint64]bool{} // a scan may return an item twice
	for cursor := ""; cursor != "0" && r.err == nil; {
		v := r.getItems(func(count int64) []string {
			return []string{scan, r.key.name, max(cursor, "0"), "COUNT", decimal(count)}
		})
		cursor = max(at(v, 0).Str, "0")
		var items []rdb.Item
		for page := at(v, 1).Array; len(page) >= width; page = page[width:] {
			item := rdb.Item{Text: []byte(page[0].Str)}
			if width == 2 {
				item.Value = []byte(page[1].Str)
			}
			if hash := hashOf(0, item.Text); !seen[hash] {
				seen[hash] = true
				items = append(items, item)
			}
		}
		if kind == keyspace.Hash && len(items) > 0 && r.err == nil {
			items = r.withExpiries(items)
		}
		for _, item := range items {
			r.found.addItem(item)
		}
	}
}

// withExpiries adds the expiry of fields, and drops those that have just expired.
func (r *longReader) withExpiries(fields []rdb.Item) (live []rdb.Item) {
	if !r.info.letsFieldsExpire() {
		return fields
	}
	query := []string{"HPEXPIRETIME", r.key.name, "FIELDS", strconv.Itoa(len(fields))}
	for _, f := range fields {
		query = append(query, string(f.Text))
	}
	replies, err := r.ask(selectDB(r.key.db), query)
	r.err = err
	if err != nil {
		return nil
	}
	for i, f := range fields { // a server without this command has no such fields
		if ms := at(replies[1], i).Int; ms != -2 {
			f.ExpireAt = max(ms, 0)
			live = append(live, f)
		}
	}
	return live
}

func (r *longReader) stream() {
	name, c := r.key.name, &r.found
	c.kind = keyspace.Stream
	entries := func(from, count string) []string { return []string{"XRANGE", name, from, "+", "COUNT", count} }
	r.eachByID(entries,
		func(entry resp.Value) {
			var fields [][]byte
			for _, text := range at(entry, 1).Array {
				fields = append(fields, []byte(text.Str))
			}
			c.addOfStream(streamEntry, at(entry, 0).Str, fields...)
		})
	c.addOfStream(streamLastID, field(r.get("XINFO", "STREAM", name), "last-generated-id").Str)
	for _, g := range r.get("XINFO", "GROUPS", name).Array {
		group := field(g, "name").Str
		c.addOfStream(streamGroup, field(g, "last-delivered-id").Str, []byte(group))
		pending := func(from, count string) []string { return []string{"XPENDING", name, group, from, "+", count} }
		r.eachByID(pending,
			func(p resp.Value) {
				c.addOfStream(streamPending, at(p, 0).Str, []byte(group), []byte(at(p, 1).Str))
			})
	}
}

// eachByID visits all rows of a command whose rows begin with a stream ID.
func (r *longReader) eachByID(query func(from, count string) []string, visit func(resp.Value)) {
	for from := (rdb.StreamID{}); ; {
		rows := r.getItems(func(count int64) []string { return query(streamID(from), decimal(count)) }).Array
		for _, row := range rows {
			visit(row)
		}
		if len(rows) == 0 {
			return
		}
		if _, err := fmt.Sscanf(at(rows[len(rows)-1], 0).Str, "%d-%d", &from.Ms, &from.Seq); err != nil {
			r.found.isDamaged = true
			return
		}
		from.Seq++
		if from.Seq == 0 { // Redis before 6.2 has no exclusive ranges
			if from.Ms == math.MaxUint64 {
				return
			}
			from.Ms++
		}
	}
}
