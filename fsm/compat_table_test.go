package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"redoubt/fsm/command"
)

// TestCompatTable compares every row of the table with Redis's description of the command:
// arity, flags, categories, tips, keys, group, release and arguments.
func TestCompatTable(t *testing.T) {
	redis := startRedis(t)(2)
	command.Each(func(s *command.Spec) {
		if s.Since > comparedVersion || newOptions[s.Name] != nil {
			return // newer than the Redis version that is compared
		}
		if s.Group == "sentinel" {
			return // only Sentinel has them
		}
		compareRow(t, redis, s)
	})
}

func compareRow(t *testing.T, redis *redisConn, s *command.Spec) {
	// Redis describes these arguments in another way: with a group around a single argument,
	// without a group around several, not at all, as required although they are optional, or
	// with names that only programs see. It has no complexity for XREAD.
	otherwise := []string{"config|get", "command|getkeys", "command|getkeysandflags", "pfmerge", "xinfo|stream",
		"zinter", "zinterstore", "zunion", "zunionstore", "geohash", "geopos", "geosearch", "geosearchstore", "georadius", "georadiusbymember", "sort", "sort_ro", "psubscribe", "monitor", "lolwut", "bitop", "client|kill", "client|list", "cluster|setslot", "xgroup|setid", "xread", "migrate", "psync", "replconf", "sync"}
	for _, about := range []string{"INFO", "DOCS"} {
		command := words("COMMAND", about, s.Name)
		theirs := decodeReply(redis.pipeline(t, [][][]byte{command})[0])
		ours := decodeReply(AppendCommandReply(nil, 2, command))
		describe := describeInfo
		if about == "DOCS" {
			describe = describeDocs
		} else if !s.Container() && !scriptsMayCall(s) { // see TestFlagNoScriptSaysWhatScriptsCannotCall
			info := theirs.([]any)[0].([]any)
			if flags := info[2].([]any); !slices.Contains(flags, any("noscript")) {
				info[2] = append(flags, "noscript")
			}
		}
		isKnown := about == "DOCS" && slices.Contains(otherwise, s.Name) || s.Name == "sort" // Redis does not say where the key of STORE is
		if r, o := describe(theirs), describe(ours); r != o && !isKnown {
			t.Errorf("COMMAND %s %s\nredis   %s\nredoubt %s", about, s.Name, r, o)
		}
	}
}

// decodeReply turns a RESP2 reply into string, int64, nil and []any.
func decodeReply(raw []byte) any {
	v, _ := decodeOne(raw)
	return v
}

func decodeOne(raw []byte) (v any, rest []byte) {
	end := bytes.Index(raw, []byte("\r\n"))
	line, rest := string(raw[1:end]), raw[end+2:]
	n, _ := strconv.Atoi(line)
	switch raw[0] {
	case ':':
		return int64(n), rest
	case '$':
		if n < 0 {
			return nil, rest
		}
		return string(rest[:n]), rest[n+2:]
	case '*':
		list := make([]any, max(n, 0))
		for i := range list {
			list[i], rest = decodeOne(rest)
		}
		return list, rest
	}
	return line, rest
}

// pairs reads a map, which is a flat array in RESP2.
func pairs(v any) map[string]any {
	list, _ := v.([]any)
	m := map[string]any{}
	for i := 0; i+1 < len(list); i += 2 {
		m[list[i].(string)] = list[i+1]
	}
	return m
}

// describeInfo omits the subcommands, which have their own rows, and the notes of key specs. It
// sorts everything that has no order.
func describeInfo(reply any) string {
	entry := reply.([]any)[0].([]any)
	for _, i := range []int{2, 6, 7} {
		slices.SortFunc(entry[i].([]any), func(a, b any) int { return strings.Compare(a.(string), b.(string)) })
	}
	var keys []any
	for _, k := range entry[8].([]any) {
		m := pairs(k)
		keys = append(keys, m["flags"], m["begin_search"], m["find_keys"])
	}
	return fmt.Sprint(entry[:8], keys, len(entry))
}

func describeDocs(reply any) string {
	m := pairs(reply.([]any)[1])
	for _, text := range []string{"summary", "complexity"} {
		if m[text] == "" || m[text] == nil {
			return "no " + text
		}
	}
	return fmt.Sprint(m["since"], m["group"], m["doc_flags"], m["deprecated_since"], m["replaced_by"], describeArguments(m["arguments"]))
}

// describeArguments omits the names that Redis generates for groups.
func describeArguments(v any) string {
	list, _ := v.([]any)
	var all []string
	for _, a := range list {
		m := pairs(a)
		kind := m["type"].(string)
		text := fmt.Sprint(m["name"], ":", kind, m["key_spec_index"], m["token"])
		if inner := m["arguments"]; inner != nil {
			text = fmt.Sprint(kind, m["token"], "(", describeArguments(inner), ")")
		}
		if flags, _ := m["flags"].([]any); flags != nil {
			text += fmt.Sprint(flags)
		}
		all = append(all, text)
	}
	return strings.Join(all, " ")
}

// TestCompatKeySpecs checks the reply of COMMAND INFO for each kind of key spec.
func TestCompatKeySpecs(t *testing.T) {
	redis := startRedis(t)(2)
	for _, name := range []string{"xread", "zunion", "zunionstore", "sintercard", "blpop", "smove", "pfmerge"} {
		s := command.Lookup([]byte(name))
		reply := redis.pipeline(t, [][][]byte{words("COMMAND", "INFO", s.Name)})[0]
		theirs := decodeReply(reply).([]any)[0].([]any)
		ours := decodeReply(infoOf(s)).([]any)
		movable := func(flags any) bool { return slices.Contains(flags.([]any), any("movablekeys")) }
		r := fmt.Sprint(theirs[3:6], theirs[8], movable(theirs[2]))
		o := fmt.Sprint(ours[3:6], ours[8], movable(ours[2]))
		if r != o {
			t.Errorf("%s\nredis   %s\nredoubt %s", s.Name, r, o)
		}
	}
}
