package bench

import (
	"slices"
	"strings"
)

// command is a command that the generator can send.
type command struct {
	name   string // a second word is not sent, and only tells commands apart
	reads  bool   // reads keys, which must be stored before the run
	answer byte   // expected reply.kind
	args   []argument
}

// argument draws an argument of a request.
type argument func(*generator) []byte

func key(prefix string) argument {
	return func(g *generator) []byte { return g.named(prefix, g.next()) }
}

func word(text string) argument {
	b := []byte(text)
	return func(*generator) []byte { return b }
}

func words(text string) (args []argument) {
	for w := range strings.FieldsSeq(text) {
		args = append(args, word(w))
	}
	return args
}

// multiKeys is the number of keys in MGET and MSET.
const multiKeys = 10

// commands returns all commands. Each type of value has its own key names, so all commands can be
// mixed.
func commands() []command {
	value, score := (*generator).value, (*generator).score
	return []command{
		{"ping", false, '+', nil},
		{"get", true, '$', []argument{key(stringKey)}},
		{"set", false, '+', []argument{key(stringKey), value}},
		{"incr", false, ':', []argument{key(counterKey)}},
		{"exists", true, ':', []argument{key(stringKey)}},
		{"del", false, ':', []argument{key(stringKey)}},
		{"mget", true, '*', slices.Repeat([]argument{key(stringKey)}, multiKeys)},
		{"mset", false, '+', slices.Repeat([]argument{key(stringKey), value}, multiKeys)},
		{"hset", false, ':', []argument{key(hashKey), word("field"), value}},
		{"sadd", false, ':', []argument{word("bench:set"), key(memberName)}},
		{"zadd", false, ':', []argument{word("bench:zset"), score, key(memberName)}},
	}
}

const streamKey, streamGroup = "bench:stream", "group"

// queueCommands are only for RunDisk, which prepares their keys.
func queueCommands() []command {
	return []command{
		{"rpush", false, ':', append(words("bench:list"), (*generator).value)},
		{"lpop", false, '$', words("bench:list")},
		{"xadd", false, '$', append(words(streamKey+" * field"), (*generator).value)},
		{"xreadgroup", false, '*', words("GROUP " + streamGroup + " consumer COUNT 1 NOACK STREAMS " + streamKey + " >")},
	}
}

const (
	stringsScript = `local parts = {}
for i = 1, 1000 do parts[i] = string.upper(string.format('%s:%d', KEYS[1], i)) end
return #table.concat(parts, ',')`
	hashScript = `for i = 1, 20 do redis.call('HSET', KEYS[1], 'field' .. i, ARGV[1] + i) end
local sum = 0
for i = 1, 20 do sum = sum + redis.call('HGET', KEYS[1], 'field' .. i) end
return sum`
)

// appCommands are only for RunApps.
func appCommands() []command {
	value, score := (*generator).value, (*generator).score
	return []command{
		{"set ex", false, '+', []argument{key(stringKey), value, word("EX"), word("3600")}},
		{"zrange", false, '*', words("bench:zset 0 99 WITHSCORES")},
		{"xadd capped", false, '$', append(words(streamKey+" MAXLEN ~ 100000 * field"), value)},
		{"rpush member", false, ':', append(words("bench:list"), key(memberName))},
		{"lrem", false, ':', append(words("bench:list 0"), key(memberName))},
		{"publish", false, ':', []argument{word("bench:channel"), value}},
		{"eval strings", false, ':', []argument{word(stringsScript), word("1"), key(stringKey)}},
		{"eval hash", false, ':', []argument{word(hashScript), word("1"), key(hashKey), score}},
	}
}

// accepts reports whether p is a valid reply to c.
func (c *command) accepts(p reply) bool {
	return p.kind == c.answer || p.kind == anyString && (c.answer == '+' || c.answer == '$')
}

// lookupCommand panics if the name is unknown. A Mix contains only known commands.
func lookupCommand(name string) command {
	all := slices.Concat(commands(), queueCommands(), appCommands())
	return all[slices.IndexFunc(all, func(c command) bool { return c.name == name })]
}

// CommandNames returns the commands that a Mix may contain.
func CommandNames() []string {
	var names []string
	for _, c := range commands() {
		names = append(names, c.name)
	}
	return names
}
