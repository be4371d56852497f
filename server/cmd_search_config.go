package server

import (
	"redoubt/fsm/search"
	"redoubt/resp"
	"redoubt/server/config"
)

// searchConfig is FT.CONFIG <GET | HELP | SET> option [value]. That is CONFIG under the names of the module.
func searchConfig(c *conn, args [][]byte, dst []byte) []byte {
	const maxNameBytes = 100
	var options []config.Option
	if option, found := config.FindOption(search.Group, string(args[2][:min(len(args[2]), maxNameBytes)])); found {
		options = append(options, option)
	}
	switch isHelp := isWord(args[1], "help"); {
	case isHelp || isWord(args[1], "get"):
		if string(args[2]) == "*" {
			options = config.OptionsOf(search.Group)
		}
		return c.appendReport(dst, c.describeOptions(options, isHelp))
	case !isWord(args[1], "set"):
		return resp.AppendError(dst, "Unknown subcommand")
	case options == nil:
		return resp.AppendError(dst, "Invalid option")
	}
	var words []string
	for _, arg := range args[3:min(len(args), 5)] { // the second one is too many already
		words = append(words, string(arg))
	}
	value, rest, ok := options[0].CutValue(words)
	if !ok || len(rest) > 0 {
		return resp.AppendError(dst, resp.WrongArity("ft.config|set"))
	}
	return configSet(c, [][]byte{args[0], args[1], []byte(options[0].Parameter), []byte(value)}, dst)
}

// describeOptions returns a map in RESP3, and otherwise a list for each option.
func (c *conn) describeOptions(options []config.Option, withHelp bool) any {
	values := c.server.parameters()
	asMap, asLists := resp.Map{}, []any{}
	for _, o := range options {
		value := o.Shown(values[o.Parameter])
		if withHelp {
			asMap = append(asMap, o.Name, resp.Map{"Description", o.Help, "Value", value})
			asLists = append(asLists, []any{o.Name, "Description", o.Help, "Value", value})
		} else {
			asMap, asLists = append(asMap, o.Name, value), append(asLists, []any{o.Name, value})
		}
	}
	if c.proto == 3 {
		return asMap
	}
	return asLists
}
