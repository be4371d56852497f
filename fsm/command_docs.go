package fsm

import (
	"strings"

	"redoubt/fsm/command"
	"redoubt/fsm/syntax"
)

// commandDocs replies the map of COMMAND DOCS. redis-cli crashes if a description has another
// structure than Redis's.
func (c *call) commandDocs(specs []*command.Spec) {
	c.mapHeader(len(specs))
	for _, s := range specs {
		isDeprecated := s.DeprecatedSince != ""
		c.named(s.Name).mapHeader(4 + 3*countPresent(isDeprecated) + countPresent(len(s.Arguments) > 0, s.Container()))
		c.named("summary").bulkString(s.Summary)
		c.named("since").bulkString(s.Since)
		c.named("group").bulkString(s.Group)
		c.named("complexity").bulkString(s.Complexity)
		if isDeprecated {
			c.named("doc_flags").flags("", []string{"deprecated"})
			c.named("deprecated_since").bulkString(s.DeprecatedSince)
			c.named("replaced_by").bulkString(s.ReplacedBy)
		}
		if len(s.Arguments) > 0 {
			c.named("arguments").argumentDocs(s, s.Arguments, 0)
		}
		if s.Container() {
			c.named("subcommands").commandDocs(s.Subcommands)
		}
	}
}

// argumentDocs replies a part of the syntax of a command. It counts the keys, because each key refers
// to its key spec. keys is their number before this part, and the result their number after it.
func (c *call) argumentDocs(s *command.Spec, args []syntax.Argument, keys int) int {
	c.array(len(args))
	for _, a := range args {
		isKey := a.Kind == "key"
		c.mapHeader(2 + countPresent(isKey, a.Token != "", a.Optional || a.Multiple, a.Parts != nil))
		c.named("name").bulkString(strings.ToLower(a.Name))
		c.named("type").bulkString(a.Kind)
		if isKey {
			c.named("key_spec_index").int(int64(min(keys, len(s.KeySpecs)-1)))
			keys++
		}
		if a.Token != "" {
			c.named("token").bulkString(a.Token)
		}
		var flags []string
		if a.Optional {
			flags = append(flags, "optional")
		}
		if a.Multiple {
			flags = append(flags, "multiple")
		}
		if a.Multiple && a.Token != "" {
			flags = append(flags, "multiple_token")
		}
		if len(flags) > 0 {
			c.named("flags").flags("", flags)
		}
		if a.Parts != nil {
			keys = c.named("arguments").argumentDocs(s, a.Parts, keys)
		}
	}
	return keys
}
