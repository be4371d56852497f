package bench

import (
	"slices"
	"strings"
)

// command is a command that the generator can send.
type command struct {
	name   string
	reads  bool // reads keys, which must be stored before the run
	answer byte // expected reply.kind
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
	words := func(text string) (args []argument) {
		for w := range strings.FieldsSeq(text) {
			args = append(args, word(w))
		}
		return args
	}
	return []command{
		{"rpush", false, ':', append(words("bench:list"), (*generator).value)},
		{"lpop", false, '$', words("bench:list")},
		{"xadd", false, '$', append(words(streamKey+" * field"), (*generator).value)},
		{"xreadgroup", false, '*', words("GROUP " + streamGroup + " consumer COUNT 1 NOACK STREAMS " + streamKey + " >")},
	}
}

// accepts reports whether p is a valid reply to c.
func (c *command) accepts(p reply) bool {
	return p.kind == c.answer || p.kind == anyString && (c.answer == '+' || c.answer == '$')
}

// lookupCommand panics if the name is unknown. A Mix contains only known commands.
func lookupCommand(name string) command {
	all := append(commands(), queueCommands()...)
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
