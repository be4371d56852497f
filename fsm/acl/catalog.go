package acl

import (
	"slices"
	"strings"
)

// Command describes a command for rules.
type Command struct {
	Name       string // in lower case; a subcommand is "container|sub"
	Categories uint64 // bit i is category i of the Catalog
	Open       bool   // every user may run it, like AUTH
}

// Catalog contains the commands and categories that rules can name. It never changes.
type Catalog struct {
	categories []string
	commands   []Command
	within     [][]int // numbers of the subcommands of each command
	byName     map[string]int
	open       set
}

// NewCatalog creates a catalog of all commands. Containers must come before their subcommands.
// The number of a command is its position.
func NewCatalog(categories []string, commands []Command) *Catalog {
	c := &Catalog{
		categories: categories, commands: commands, within: make([][]int, len(commands)),
		byName: map[string]int{}, open: newSet(len(commands)),
	}
	for i, command := range commands {
		c.byName[command.Name] = i
		c.open.put(i, command.Open)
		if container, _, isSub := strings.Cut(command.Name, "|"); isSub {
			of := c.byName[container]
			c.within[of] = append(c.within[of], i)
		}
	}
	return c
}

// find returns the number of a command.
func (c *Catalog) find(name string) (number int, ok bool) {
	number, ok = c.byName[strings.ToLower(name)]
	return number, ok
}

// has reports whether a command or an @category exists.
func (c *Catalog) has(name string) bool {
	if category, ok := strings.CutPrefix(name, "@"); ok {
		return slices.Contains(c.categories, category)
	}
	_, ok := c.byName[name]
	return ok
}

// category returns the bit of a category; 0: it has no commands.
func (c *Catalog) category(name string) uint64 {
	i := slices.IndexFunc(c.categories, func(known string) bool { return strings.EqualFold(known, name) })
	isMember := func(c Command) bool { return c.Categories>>i&1 != 0 }
	if i < 0 || !slices.ContainsFunc(c.commands, isMember) {
		return 0
	}
	return 1 << i
}

// set is a set of command numbers.
type set []uint64

func newSet(size int) set { return make(set, (size+63)/64) }

func (s set) has(number int) bool { return s[number/64]&(1<<(number%64)) != 0 }

func (s set) put(number int, in bool) {
	if in {
		s[number/64] |= 1 << (number % 64)
	} else {
		s[number/64] &^= 1 << (number % 64)
	}
}
