package registry

import (
	"slices"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/search"
	"redoubt/fsm/types/bloom"
	"redoubt/fsm/types/cms"
	"redoubt/fsm/types/cuckoo"
	"redoubt/fsm/types/json"
	"redoubt/fsm/types/suggest"
	"redoubt/fsm/types/tdigest"
	"redoubt/fsm/types/timeseries"
	"redoubt/fsm/types/topk"
	"redoubt/fsm/types/vectorset"
)

// Types has one line for each type. The caller must not change it.
var Types = []*datatype.Type{
	bloom.Type(),
	cuckoo.Type(),
	cms.Type(),
	topk.Type(),
	tdigest.Type(),
	json.Type(),
	suggest.Type(),
	timeseries.Type(),
	vectorset.Type(),
}

// Commands has all commands.
var Commands = command.NewTable(families()...)

func families() (all []command.Family) {
	for _, t := range Types {
		f := command.Family{Group: t.Group, Samples: t.Samples}
		if t.Module == search.Group {
			f.Category = search.Group
		}
		for _, c := range t.Commands {
			if c.Class == command.Read {
				c.Categories |= command.CategoryRead
			} else { // also CF.COMPACT, which Redis has in @read although it changes its key
				c.Categories |= command.CategoryWrite
			}
			c.Level = t.Level
			f.Rows = append(f.Rows, &c.Spec)
		}
		all = append(all, f)
	}
	f := command.Family{Group: search.Group, Samples: search.Samples()}
	for _, c := range search.Commands() {
		f.Rows = append(f.Rows, &c.Spec)
	}
	return append(all, f)
}

// OfKind returns nil for a type of Redis.
func OfKind(kind keyspace.Kind) *datatype.Type {
	return find(func(t *datatype.Type) bool { return t.Kind == kind })
}

// OfGroup returns the type that a group of commands belongs to, or nil.
func OfGroup(group string) *datatype.Type {
	return find(func(t *datatype.Type) bool { return t.Group == group })
}

// Named returns the type with a Name, or nil.
func Named(name string) *datatype.Type {
	return find(func(t *datatype.Type) bool { return t.Name == name })
}

func find(isWanted func(*datatype.Type) bool) *datatype.Type {
	for _, t := range Types {
		if isWanted(t) {
			return t
		}
	}
	return nil
}

// ModuleVersion is the version that each of Modules reports: that of Redis 8.0.
const ModuleVersion = 80000

// Modules lists the modules of Redis that redoubt has.
func Modules() (names []string) {
	for _, t := range Types {
		if t.Module != "" && !slices.Contains(names, t.Module) {
			names = append(names, t.Module)
		}
	}
	return names
}

// NameOf returns what TYPE replies.
func NameOf(kind keyspace.Kind) string {
	if t := OfKind(kind); t != nil {
		return t.Name
	}
	return kind.String()
}
