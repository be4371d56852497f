package transfer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"redoubt/fsm/rdb"
	"redoubt/fsm/registry"
	"redoubt/fsm/search"
	"redoubt/fsm/search/schema"
	"redoubt/resp"
)

// Of a search index only the definition travels, with its aliases. The target builds the index from its own keys.

// searchData is what search keeps outside of keys.
type searchData struct {
	indexes      []*schema.Definition
	dictionaries []dbCommand
}

// searchDataIn returns what redoubt can have of a file. It describes all other data of modules.
func searchDataIn(all []rdb.ModuleData) (s searchData, lacking []string) {
	for _, data := range all {
		if data.Type == rdb.DictionariesType {
			commands, err := dictionaryCommands(data.Payload)
			if err != nil {
				const format = "dictionaries (such as %q) that cannot be read: %v"
				lacking, commands = append(lacking, fmt.Sprintf(format, data.FirstText, err)), nil
			}
			s.dictionaries = append(s.dictionaries, commands...)
			continue
		}
		if data.Type != rdb.IndexesType {
			what := "data of the module type " + data.Type
			if data.FirstText != "" {
				what += fmt.Sprintf(" (such as %q)", data.FirstText)
			}
			lacking = append(lacking, what+", which redoubt does not have")
			continue
		}
		indexes, err := schema.ReadRDB(data.Payload)
		if err != nil {
			const format = "search indexes (such as %q) that cannot be read: %v"
			lacking = append(lacking, fmt.Sprintf(format, data.FirstText, err))
		}
		for _, index := range indexes {
			if index.Err != nil {
				lacking = append(lacking, describeIndex(index.Name, index.Err))
			} else {
				s.indexes = append(s.indexes, index.Definition)
			}
		}
	}
	return s, lacking
}

func describeIndex(name string, how any) string {
	return fmt.Sprintf("the index %.200q (%v)", name, how)
}

// indexShare returns what an index adds to the sum over all data.
func indexShare(name string) uint64 { return hashOf(0, []byte(search.Group), []byte(name)) }

// createIndex returns the commands for a definition without its aliases.
func createIndex(d *schema.Definition) []dbCommand {
	commands := []dbCommand{{0, append([]string{"FT.CREATE"}, d.Args()...)}}
	for _, args := range d.SynonymArgs() {
		commands = append(commands, dbCommand{0, append([]string{"FT.SYNUPDATE"}, args...)})
	}
	return commands
}

// isOfIndex reports whether the command belongs to search.
func (c dbCommand) isOfIndex() bool {
	spec := registry.Commands.Lookup([]byte(c.args[0]))
	return spec != nil && spec.Group == search.Group && len(c.args) > 1
}

// describeIndexRefusal names the index of a command that has failed.
func describeIndexRefusal(c dbCommand, why error) string {
	if strings.Contains(c.name(), "ALIAS") {
		return fmt.Sprintf("the alias %.200q (%v)", c.args[1], why)
	}
	if strings.HasPrefix(c.name(), "FT.DICT") {
		return fmt.Sprintf("the dictionary %.200q (%v)", c.args[1], why)
	}
	return describeIndex(c.args[1], fmt.Sprintf("%s: %v", c.name(), why))
}

// withPublicName renames a command such as _FT.ALIASUPDATE. Redis 8 sends these names to its replicas.
func withPublicName(args []string) []string {
	const prefix = "_FT."
	if strings.EqualFold(args[0][:min(len(args[0]), len(prefix))], prefix) {
		args[0] = args[0][1:]
	}
	return args
}

// withoutCondition turns a command such as FT._CREATEIFNX into FT.CREATE, because Redis 8 accepts the first only from
// its master. A cluster has it in its feed only if the condition was met.
func withoutCondition(args []string) []string {
	name, isConditional := strings.CutPrefix(strings.ToUpper(args[0]), "FT._")
	if !isConditional {
		return args
	}
	name = strings.TrimSuffix(strings.TrimSuffix(name, "IFNX"), "IFX")
	return append([]string{"FT." + name}, args[1:]...)
}

// index creates an index with its aliases in one transaction, and checks that the target has it then.
func (l *loader) index(d *schema.Definition) error {
	names := append([]string{d.Name}, d.Aliases...)
	before, err := l.outlines(names)
	if err != nil {
		return err
	}
	commands := l.indexCommands(d, before)
	if commands == nil {
		return nil
	}
	l.next.sum += indexShare(d.Name)
	replies, err := l.commit(commands, l.next)
	if isUnknown(err) {
		l.next.sum -= indexShare(d.Name)
		l.differences.add("%s", describeIndex(d.Name, "the target lacks the module for search"))
		return nil
	}
	if err != nil {
		return err
	}
	after, err := l.outlines(names)
	if err == nil {
		l.verifyIndex(d, after, commands, replies)
	}
	return err
}

// indexCommands returns nil if the index must stay as it is. found has what its name and its aliases lead to now.
func (l *loader) indexCommands(d *schema.Definition, found []outline) (commands []dbCommand) {
	old, aliases := found[0], slices.Clone(d.Aliases)
	if old.exists() {
		l.existingIndexes.add("%.200q (%s)", d.Name, cmp.Or(outlineOf(d).difference(old), "the same fields"))
	}
	switch {
	case !old.exists():
	case !l.Overwrite:
		return nil
	case old.name == d.Name:
		commands, aliases = []dbCommand{in(0, "FT.DROPINDEX", d.Name)}, append(aliases, old.aliases...)
	default:
		commands = []dbCommand{in(0, "FT.ALIASDEL", d.Name)}
	}
	commands = append(commands, createIndex(d)...)
	addAlias := "FT.ALIASADD"
	if l.Overwrite {
		addAlias = "FT.ALIASUPDATE"
	}
	for _, alias := range aliases {
		commands = append(commands, in(0, addAlias, alias, d.Name))
	}
	return commands
}

// verifyIndex takes found as indexCommands does. replies is nil if they were lost.
func (l *loader) verifyIndex(d *schema.Definition, found []outline, commands []dbCommand, replies []resp.Value) {
	if found[0].name != d.Name {
		l.next.sum -= indexShare(d.Name)
	}
	if how := outlineOf(d).difference(found[0]); how != "" {
		if i := slices.IndexFunc(replies, func(v resp.Value) bool { return v.Err() != nil }); i >= 0 {
			how = replies[i].Str
		}
		l.differences.add("%s", describeIndex(d.Name, how))
		return
	}
	for i, reply := range replies { // an outline has no synonyms
		if err := reply.Err(); err != nil && commands[i].name() == "FT.SYNUPDATE" {
			l.differences.add("%s", describeIndexRefusal(commands[i], err))
			return
		}
	}
	l.indexes.add("%.200q", d.Name)
	for i, alias := range d.Aliases {
		if found[1+i].name != d.Name {
			l.differences.add("the alias %.200q (it does not lead to %.200q)", alias, d.Name)
		}
	}
}
