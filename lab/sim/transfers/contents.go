package transfers

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"

	"redoubt/admin/transfer"
	"redoubt/resp"
)

// key is a key in a database.
type key struct {
	db   int
	name string
}

// Libraries of functions and indexes count as keys of these databases.
const librariesDB, indexesDB = -1, -2

// isOwn reports whether a transfer has made the key for itself.
func (k key) isOwn() bool { return strings.HasPrefix(k.name, "redoubt:") }

type value struct {
	text     string // the beginning of what clients read
	sum      uint64 // of all of it, and of the key
	expireAt int64
}

// followDelay is what follow adds to each expiry until the release.
const followDelay = 1 << 45

// foreign is the value that clients of the target write.
const foreign = "foreign"

func (v value) isForeign() bool { return strings.HasPrefix(v.text, "string \""+foreign) }

type contents map[key]value

// contents returns the data without the keys of transfers. The caller must not keep or change it.
func (s *server) contents() contents {
	if s.data == nil {
		s.data, s.stale = contents{}, s.keys()
		for _, library := range s.do(0, "FUNCTION", "LIST", "WITHCODE").Array {
			k := key{librariesDB, library.Array[1].Str}
			s.data[k] = newValue(k, library.Array[len(library.Array)-1].Str, 0)
		}
		for _, name := range texts(s.do(0, "FT._LIST")) {
			s.readIndex(key{indexesDB, name})
		}
	}
	for _, k := range s.stale {
		delete(s.data, k)
		if !k.isOwn() {
			s.read(k)
		}
	}
	s.stale = nil
	return s.data
}

// readIndex adds a definition with its aliases to s.data.
func (s *server) readIndex(k key) {
	var parts []string
	for pair := range slices.Chunk(s.do(0, "FT.INFO", k.name).Array, 2) {
		if slices.Contains([]string{"aliases", "attributes", "index_definition", "stopwords_list"}, pair[0].Str) {
			parts = append(parts, pair[1].String())
		}
	}
	s.data[k] = newValue(k, "index "+strings.Join(parts, "|"), 0)
}

func (s *server) keys() (all []key) {
	for db := range databases {
		for _, name := range texts(s.do(db, "KEYS", "*")) {
			all = append(all, key{db, name})
		}
	}
	return all
}

// read adds a key to s.data. It leaves out what Redis does not send to its replicas: how often and when
// the entries of a stream were delivered, and the count that a HyperLogLog remembers.
func (s *server) read(k key) {
	ask := func(name string, args ...string) resp.Value {
		return s.do(k.db, append([]string{name, k.name}, args...)...)
	}
	kind := ask("TYPE").Str
	var parts []string
	switch kind {
	case "none":
		return
	case "string":
		text := ask("GET").Str
		if len(text) > 16 && strings.HasPrefix(text, "HYLL") {
			text = text[:8] + text[16:]
		}
		parts = []string{`"` + text}
	case "ReJSON-RL":
		parts = []string{ask("JSON.GET").Str}
	case "list":
		parts = texts(ask("LRANGE", "0", "-1"))
	case "set":
		parts = slices.Sorted(slices.Values(texts(ask("SMEMBERS"))))
	case "zset":
		parts = texts(ask("ZRANGE", "0", "-1", "WITHSCORES"))
	case "hash":
		for _, field := range slices.Sorted(slices.Values(texts(ask("HKEYS")))) {
			parts = append(parts, field, ask("HGET", field).Str,
				fmt.Sprint(ask("HPEXPIRETIME", "FIELDS", "1", field).Array[0].Int%followDelay))
		}
	case "stream":
		about := texts(s.do(k.db, "XINFO", "STREAM", k.name))
		parts = []string{about[1+slices.Index(about, "last-generated-id")]}
		for _, entry := range ask("XRANGE", "-", "+").Array {
			parts = append(append(parts, entry.Array[0].Str), texts(entry.Array[1])...)
		}
		for _, group := range s.do(k.db, "XINFO", "GROUPS", k.name).Array {
			about = texts(group)
			parts = append(parts, about[1], about[1+slices.Index(about, "last-delivered-id")])
			for _, pending := range ask("XPENDING", about[1], "-", "+", "1000000").Array {
				parts = append(parts, texts(pending)[:2]...)
			}
		}
	}
	s.data[k] = newValue(k, kind+" "+strings.Join(parts, "|"), max(ask("PEXPIRETIME").Int, 0))
}

func newValue(k key, text string, expireAt int64) value {
	sum := sha256.Sum256(fmt.Append(nil, k, text))
	return value{text[:min(len(text), 200)], binary.LittleEndian.Uint64(sum[:]), expireAt}
}

func texts(v resp.Value) (all []string) {
	for _, element := range v.Array {
		all = append(all, element.Str)
	}
	return all
}

func (v value) String() string { return fmt.Sprintf("%q (expiry %d)", v.text, v.expireAt) }

// digest returns one number for a state. It ignores the delay that follow adds to each expiry.
func (c contents) digest() (sum uint64) {
	for _, v := range c {
		sum += v.sum * uint64(1+2*(v.expireAt%followDelay))
	}
	return sum
}

// sortedKeys returns the keys that are in a or b.
func sortedKeys(a, b contents) []key {
	all := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.SortFunc(all, func(a, b key) int { return cmp.Or(a.db-b.db, strings.Compare(a.name, b.name)) })
	return slices.Compact(all)
}

// mark has the fields of a transfer's mark that the oracles need.
type mark struct {
	history string
	offset  int
	state   string
}

// mark returns the mark of migrate or follow; nil: none.
func (s *server) mark() *mark {
	for _, name := range []string{transfer.MigrateKey, transfer.FollowKey} {
		if fields := strings.Fields(s.do(0, "GET", name).Str); len(fields) > 4 {
			return &mark{fields[0], number([]byte(fields[1])), fields[4]}
		}
	}
	return nil
}
