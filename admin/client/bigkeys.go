package client

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"redoubt/resp"
)

// keysOfType sums up the keys of one type.
type keysOfType struct {
	keys, size  int64
	biggest     string
	biggestSize int64
}

// measure returns the command that replies the size of a key, without the key, and the unit of the size.
func (s *session) measure(typeName string) (command []string, unit string) {
	words, hasLength := map[string][2]string{
		"string": {"STRLEN", "bytes"}, "list": {"LLEN", "items"}, "set": {"SCARD", "members"},
		"hash": {"HLEN", "fields"}, "zset": {"ZCARD", "members"}, "stream": {"XLEN", "entries"},
	}[typeName]
	if !hasLength || s.memKeys {
		return []string{"MEMORY", "USAGE"}, "bytes"
	}
	return []string{words[0]}, words[1]
}

// findBigKeys is --bigkeys and --memkeys. It prints the lines of the summary of redis-cli, for the types that exist.
func (s *session) findBigKeys() error {
	found := map[string]*keysOfType{}
	if err := s.scanKeys(func(keys []resp.Value) error { return s.addSizes(found, keys) }); err != nil {
		return err
	}
	var all int64
	for _, t := range found {
		all += t.keys
	}
	var biggest, sums strings.Builder
	for _, name := range slices.Sorted(maps.Keys(found)) {
		t := found[name]
		_, unit := s.measure(name)
		fmt.Fprintf(&biggest, "Biggest %6s found %s has %d %s\n", name, quote(t.biggest), t.biggestSize, unit)
		fmt.Fprintf(&sums, "%d %ss with %d %s (%05.2f%% of keys, avg size %.2f)\n",
			t.keys, name, t.size, unit, 100*float64(t.keys)/float64(all), float64(t.size)/float64(t.keys))
	}
	return s.print(fmt.Sprintf("Sampled %d keys in the keyspace!\n\n%s\n%s", all, &biggest, &sums))
}

func (s *session) addSizes(found map[string]*keysOfType, keys []resp.Value) error {
	types, err := s.callEach(keys, func(int) []string { return []string{"TYPE"} })
	if err != nil {
		return err
	}
	sizes, err := s.callEach(keys, func(i int) []string {
		command, _ := s.measure(types[i].Str)
		return command
	})
	for i, size := range sizes {
		name := types[i].Str
		if name == "none" || size.Type != ':' { // it has gone, or has another type now
			continue
		}
		if found[name] == nil {
			found[name] = &keysOfType{biggestSize: -1}
		}
		t := found[name]
		t.keys, t.size = t.keys+1, t.size+size.Int
		if size.Int > t.biggestSize {
			t.biggest, t.biggestSize = keys[i].Str, size.Int
		}
	}
	return err
}

// callEach sends a command for each key, in one pipeline. WRONGTYPE is a reply, and no error.
func (s *session) callEach(keys []resp.Value, command func(i int) []string) (replies []resp.Value, err error) {
	var pipeline []byte
	for i, key := range keys {
		pipeline = resp.AppendCommand(pipeline, append(command(i), key.Str)...)
	}
	_, _ = s.conn.Write(pipeline) // the next read reports a broken connection
	for len(replies) < len(keys) {
		v, err := s.receive()
		if err == nil && resp.ErrorCode(v.Err()) != "WRONGTYPE" {
			err = failed(command(len(replies))[0], v.Err())
		}
		if err != nil {
			return nil, err
		}
		if v.Type != '>' {
			replies = append(replies, v)
		}
	}
	return replies, nil
}
