package transfer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"redoubt/fsm/search/schema"
	"redoubt/resp"
)

// outline is what FT.INFO says about a definition. The zero value is an index that does not exist.
type outline struct {
	name     string
	aliases  []string // only redoubt shows them
	prefixes []string
	// parts has texts by their titles. Old versions of Redis show fewer, so only those of both sides are compared.
	parts map[string]string
}

func (o outline) exists() bool { return o.parts != nil }

// comparedFlags are the flags of a field that change what a search finds.
const comparedFlags = schema.CaseSensitive | schema.NoStem | schema.NoIndex | schema.IndexEmpty | schema.IndexMissing

func newOutline(name, keyType string, prefixes []string, filter, language string) outline {
	return outline{name: name, prefixes: prefixes, parts: map[string]string{
		"type of keys": keyType, "list of prefixes": fmt.Sprintf("%q", prefixes),
		"filter": filter, "language": language,
	}}
}

func (o outline) addField(identifier, name, fieldType string, flags []string) {
	o.parts["list of fields"] += strconv.Quote(name)
	o.parts[fmt.Sprintf("field %.200q", name)] = fmt.Sprintf("%q %s %s", identifier, fieldType, flags)
}

func (o outline) addVector(name, elementType string, dimensions int64, metric string) {
	o.parts[fmt.Sprintf("vector in the field %.200q", name)] = fmt.Sprintf("%s %d %s", elementType, dimensions, metric)
}

func outlineOf(d *schema.Definition) outline {
	o := newOutline(d.Name, d.KeyType(), d.Prefixes, d.FilterText, d.Language.String())
	for _, f := range d.Fields {
		o.addField(f.Identifier, f.Name, string(f.Type), (f.Flags & comparedFlags).Names())
		if v := &f.Vector; f.Type == schema.Embedding {
			o.addVector(f.Name, v.Type.String(), int64(v.Dimensions), v.Metric.String())
		}
	}
	return o
}

// parseOutline reads a reply to FT.INFO.
func parseOutline(info resp.Value) outline {
	rule := field(info, "index_definition")
	o := newOutline(field(info, "index_name").Str, field(rule, "key_type").Str, texts(field(rule, "prefixes")),
		field(rule, "filter").Str, cmp.Or(field(rule, "default_language").Str, "english"))
	o.aliases = texts(field(info, "aliases"))
	for _, f := range field(info, "attributes").Array {
		const namingWords = 4 // an identifier or a name may look like a flag
		name, words := field(f, "attribute").Str, texts(f)[min(namingWords, len(f.Array)):]
		isAbsent := func(flag string) bool { return !slices.Contains(words, flag) }
		flags := slices.DeleteFunc(comparedFlags.Names(), isAbsent)
		o.addField(field(f, "identifier").Str, name, field(f, "type").Str, flags)
		if dimensions := field(f, "dim").Int; dimensions > 0 {
			o.addVector(name, field(f, "data_type").Str, dimensions, field(f, "distance_metric").Str)
		}
	}
	return o
}

func texts(v resp.Value) (all []string) {
	for _, element := range v.Array {
		all = append(all, element.Str)
	}
	return all
}

// difference says how an index at the target differs from o, or returns "".
func (o outline) difference(target outline) string {
	switch {
	case o.exists() && !target.exists():
		return "missing at the target"
	case !o.exists() && target.exists():
		return "only at the target"
	case o.name != target.name:
		return fmt.Sprintf("at the target, this name leads to %.200q", target.name)
	}
	for _, title := range slices.Sorted(maps.Keys(o.parts)) {
		if there, isShown := target.parts[title]; isShown && there != o.parts[title] {
			return "another " + title
		}
	}
	return ""
}

// askSearch sends a command for each name. A server answers with an error if it lacks the index, or all of search.
func (l *link) askSearch(command string, names []string) ([]resp.Value, error) {
	commands := [][]string{selectDB(0)}
	for _, name := range names {
		commands = append(commands, []string{command, name})
	}
	replies, err := l.ask(commands...)
	if err != nil {
		return nil, err
	}
	return replies[1:], nil
}

// outlines returns the indexes with these names or aliases.
func (l *link) outlines(names []string) ([]outline, error) {
	replies, err := l.askSearch("FT.INFO", names)
	all := make([]outline, len(replies))
	for i, v := range replies {
		if v.Err() == nil {
			all[i] = parseOutline(v)
		}
	}
	return all, err
}

// indexNames returns none for a server without search.
func (l *link) indexNames() ([]string, error) {
	replies, err := l.ask(selectDB(0), []string{"FT._LIST"})
	if err != nil {
		return nil, err
	}
	if why := replies[1].Err(); resp.ErrorCode(why) == "NOPERM" {
		return nil, refuse("%s: %v", l.addr, why)
	}
	return texts(replies[1]), nil
}

// namesAndAliases returns those of all indexes. Only the newest versions of Redis list aliases.
func (l *link) namesAndAliases() ([]string, error) {
	names, err := l.indexNames()
	if err != nil || len(names) == 0 {
		return nil, err
	}
	if l.info.isRedoubt() {
		outlines, err := l.outlines(names)
		for _, o := range outlines {
			names = append(names, o.aliases...)
		}
		return names, err
	}
	lists, err := l.askSearch("FT.ALIASLIST", names)
	for _, list := range lists {
		names = append(names, texts(list)...)
	}
	return names, err
}

// changesIndexes reports whether a command may change a definition.
func (c dbCommand) changesIndexes() bool {
	return c.isOfIndex() || c.name() == "FLUSHALL" || c.name() == "FLUSHDB"
}

// compareIndexes works as compareKeys does. If a definition changes meanwhile, the indexes stay in doubt.
func (r *live) compareIndexes() error {
	r.window, r.doubtsIndexes = &window{keys: map[key]bool{}}, true
	defer func() { r.window = nil }()
	names, err := r.namesOfBothSides()
	if err != nil {
		return err
	}
	source, err := r.source.client().outlines(names)
	if err == nil {
		err = r.catchUpNow()
	}
	if err != nil || r.window.hasIndexes {
		return err
	}
	target, err := r.target.outlines(names)
	if err == nil && len(names) > 0 { // the cause of a difference may be a target that has lost writes
		err = r.confirm()
	}
	if err != nil {
		return err
	}
	for i, name := range names {
		isLeftOut := !target[i].exists() && !r.Match.mayChoose(source[i].prefixes)
		if how := source[i].difference(target[i]); how != "" && !isLeftOut {
			r.noteIndexDifference(describeIndex(name, how))
		}
	}
	r.doubtsIndexes = false
	return nil
}

func (r *live) namesOfBothSides() ([]string, error) {
	source, err := r.source.client().namesAndAliases()
	if err != nil {
		return nil, err
	}
	target, err := r.target.namesAndAliases()
	return slices.Compact(slices.Sorted(slices.Values(append(source, target...)))), err
}

// noteIndexDifference only names it if the user lets the transfer leave out indexes. A process cannot know which ones
// an earlier process has left out.
func (r *live) noteIndexDifference(text string) {
	if !r.SkipModules {
		r.differences.add("%s", text)
		return
	}
	if !slices.Contains(r.leftOutIndexes, text) {
		r.leftOutIndexes = append(r.leftOutIndexes, text)
		r.Output.Result("left out: " + text)
	}
}
