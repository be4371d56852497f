package suggest

import (
	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
)

// Type describes suggestions.
func Type() *datatype.Type {
	return &datatype.Type{
		Kind: 14, Level: 7, Name: "trietype0", Title: "suggestions", Group: "suggest", Module: "search",
		Commands: commands(), Info: "ft.suglen",
		RDBVersion: rdbVersion, Save: save, Load: load, Content: content,
		Samples: map[string][]string{
			"string":  {"s", "s1", "s12", "S12", "s2", "t", "é", ""},
			"prefix":  {"", "s", "S1", "s12", "t2", "É"},
			"score":   {"1", "1", "2.5", "-1", "0", "100"},
			"payload": {"", "p", "a longer payload"},
			"max":     {"1", "3", "100"},
		},
		Example: "for i = 0, ARGV[1] / 100 do " +
			"redis.call('ft.sugadd', KEYS[1], 's' .. i, 1 + i % 7, 'PAYLOAD', string.rep('p', 80)) end",
	}
}

func commands() []datatype.Command {
	const since, ofChange = "8.0.0", "O(L log N), L being the length of the string and N the number of suggestions"
	readKey := command.OneKey("RO access")
	return []datatype.Command{
		{Run: add, Spec: command.Spec{
			Name: "ft.sugadd", Arity: -4, Class: command.Write, Flags: command.FlagWrite | command.FlagDenyOOM,
			KeySpecs: command.OneKey("RW access update"), Since: since, Complexity: ofChange,
			Syntax:      "key string score:double [INCR] [PAYLOAD payload]",
			Summary:     "Adds a suggestion or changes its score, and returns the number of suggestions.",
			Differences: "A string with a zero byte is refused.",
		}},
		{Run: del, Spec: command.Spec{
			Name: "ft.sugdel", Arity: 3, Class: command.Write, Flags: command.FlagWrite, Frees: command.Items,
			KeySpecs: command.OneKey("RW delete"), Since: since, Complexity: ofChange, Syntax: "key string",
			Summary: "Removes a suggestion.",
		}},
		{Run: get, Spec: command.Spec{
			Name: "ft.sugget", Arity: -3, Class: command.Read, Flags: command.FlagReadonly,
			KeySpecs: readKey, Since: since, Complexity: "About O(MAX log N), N being the number of suggestions",
			Syntax:      "key prefix [FUZZY] [WITHSCORES] [WITHPAYLOADS] [TRIM] [MAX max:integer]",
			Summary:     "Returns the best suggestions that begin with a prefix.",
			Differences: "Suggestions with equal scores are in alphabetical order.",
		}},
		{Run: length, Spec: command.Spec{
			Name: "ft.suglen", Arity: 2, Class: command.Read, Flags: command.FlagReadonly,
			KeySpecs: readKey, Since: since, Complexity: "O(log N), N being the number of suggestions", Syntax: "key",
			Summary: "Returns the number of suggestions.",
		}},
	}
}
