package transfer

import (
	"maps"
	"slices"
	"strings"

	"redoubt/fsm/search/schema"
	"redoubt/internal/glob"
)

// mayChoose reports whether a key with one of these prefixes of an index may be chosen. It may if a beginning of a
// pattern matches the prefix. A cut within a class of the pattern can only add matches, so no needed index is lost.
func (p Patterns) mayChoose(prefixes []string) bool {
	for _, pattern := range p {
		for end := range len(pattern) + 1 {
			matches := func(prefix string) bool { return glob.Match([]byte(pattern[:end]), []byte(prefix)) }
			if slices.ContainsFunc(prefixes, matches) {
				return true
			}
		}
	}
	return len(p) == 0 || len(prefixes) == 0
}

// chosenIndexes returns the indexes of a snapshot that may cover a chosen key, and names the others.
func (p *process) chosenIndexes(all []*schema.Definition) []*schema.Definition {
	return slices.DeleteFunc(all, func(d *schema.Definition) bool {
		isOther := !p.Match.mayChoose(d.Prefixes)
		if isOther {
			p.say("left out: %s", describeIndex(d.Name, "it covers no key of --match"))
		}
		return isOther
	})
}

// withoutOtherIndexes leaves out the commands for indexes that cover no chosen key. Only FT.CREATE shows the prefixes,
// so for the others it counts whether the target has the index. That is no property of the commands, so this cannot be
// a part of narrow: the mark counts what is left out here.
func (r *live) withoutOtherIndexes(commands []dbCommand) ([]dbCommand, error) {
	if len(r.Match) == 0 {
		return commands, nil
	}
	var names []string
	for _, c := range commands {
		if c.namesIndex() {
			names = append(names, c.args[1])
		}
		if c.namesIndex() && c.setsAlias() {
			names = append(names, c.args[2])
		}
	}
	if names == nil {
		return commands, nil
	}
	outlines, err := r.target.outlines(names)
	leadsTo := map[string]string{}
	for i, o := range outlines {
		if o.exists() {
			leadsTo[names[i]] = o.name
		}
	}
	return r.Match.narrowIndexes(commands, leadsTo), err
}

func (c dbCommand) namesIndex() bool { return c.isOfIndex() && !strings.HasPrefix(c.name(), "FT.DICT") }

func (c dbCommand) setsAlias() bool { return strings.Contains(c.name(), "ALIAS") && len(c.args) == 3 }

// narrowIndexes takes the index to which each name or alias leads at the target, and changes that as the commands will.
func (p Patterns) narrowIndexes(commands []dbCommand, leadsTo map[string]string) (kept []dbCommand) {
	for _, c := range commands {
		if c.name() == "FLUSHALL" || c.name() == "FLUSHDB" && c.db == 0 {
			clear(leadsTo)
		}
		if !c.namesIndex() {
			kept = append(kept, c)
			continue
		}
		name := c.args[1]
		index, isAtTarget := leadsTo[name]
		switch {
		case strings.Contains(c.name(), "CREATE"):
			isAtTarget = p.mayChoose(prefixesIn(c))
			if isAtTarget {
				leadsTo[name] = name
			}
		case c.setsAlias():
			if index, ok := leadsTo[c.args[2]]; ok {
				leadsTo[name], isAtTarget = index, true
			} else { // the alias moves to an index that is left out
				c = in(c.db, "FT.ALIASDEL", name)
				delete(leadsTo, name)
			}
		case strings.Contains(c.name(), "ALIASDEL"):
			delete(leadsTo, name)
		case strings.Contains(c.name(), "DROP") && isAtTarget:
			maps.DeleteFunc(leadsTo, func(_, to string) bool { return to == index })
		}
		if isAtTarget {
			kept = append(kept, c)
		}
	}
	return kept
}

// prefixesIn reads FT.CREATE. It returns nil if redoubt refuses the command, so the target decides about it.
func prefixesIn(c dbCommand) (prefixes []string) {
	_ = schema.Try(func(parser schema.Context) { prefixes = schema.Parse(parser, c.argBytes()[1:]).Prefixes })
	return prefixes
}
