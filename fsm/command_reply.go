package fsm

import (
	"math"
	"slices"
	"strings"

	"redoubt/fsm/command"
	"redoubt/internal/glob"
	"redoubt/resp"
)

// The replies of COMMAND and of the HELP subcommands. They depend only on the command table.

// AppendCommandReply appends the reply to COMMAND or one of its subcommands. args is the whole
// command, checked by Resolve.
func AppendCommandReply(dst []byte, proto int, args [][]byte) []byte {
	empty := &executor{maxReplyBytes: math.MaxInt, meter: unmetered()} // no data, no limits
	c := &call{store: empty, proto: proto, args: args, out: dst}
	c.run(describeCommands)
	return c.out
}

func describeCommands(c *call) {
	switch args := c.from(1); {
	case len(args) == 0, args.option("info", 0):
		c.commandInfos(specsNamed(args))
	case args.option("count", 0):
		c.int(int64(len(command.Table())))
	case args.option("docs", 0):
		c.commandDocs(slices.DeleteFunc(specsNamed(args), func(s *command.Spec) bool { return s == nil }))
	case args.option("getkeys", 0):
		c.commandKeys(args, false)
	case args.option("getkeysandflags", 0):
		c.commandKeys(args, true)
	case args.option("help", 0):
		c.out = AppendHelp(c.out, command.Lookup(c.args[0]))
	case args.option("list", 0):
		c.commandList(args)
	default:
		c.refuse(resp.UnknownSubcommand(string(c.args[0]), args[0]))
	}
}

// specsNamed returns the row of each name, or nil for an unknown name. Without names it returns all
// rows.
func specsNamed(names [][]byte) (specs []*command.Spec) {
	if len(names) == 0 {
		return slices.Clone(command.Table())
	}
	for _, name := range names {
		specs = append(specs, command.LookupFullName(name))
	}
	return specs
}

// AppendHelp appends the reply to the HELP subcommand of a container.
func AppendHelp(dst []byte, container *command.Spec) []byte {
	dst = resp.AppendArray(dst, 1+2*len(container.Subcommands))
	name := strings.ToUpper(container.Name)
	dst = resp.AppendSimple(dst, name+" <subcommand> [<arg> [value] [opt] ...]. Subcommands are:")
	for _, sub := range container.Subcommands {
		_, usage, _ := strings.Cut(sub.Usage(), " ")
		dst = resp.AppendSimple(dst, usage)
		dst = resp.AppendSimple(dst, "    "+sub.Summary)
	}
	return dst
}

func (c *call) commandInfos(specs []*command.Spec) {
	c.array(len(specs))
	for _, s := range specs {
		c.commandInfo(s)
	}
}

// commandInfo replies the ten elements that describe a command, or null if s is nil.
func (c *call) commandInfo(s *command.Spec) {
	if s == nil {
		c.null()
		return
	}
	c.array(10)
	c.bulkString(s.Name)
	c.int(int64(s.Arity))
	flags := s.Flags
	if !s.Container() && !scriptsMayCall(s) {
		flags |= command.FlagNoScript
	}
	c.flags("", flags.Names())
	c.int(int64(s.FirstKey))
	c.int(int64(s.LastKey))
	c.int(int64(s.Step))
	c.flags("@", s.Categories.Names())
	c.bulkStrings(c.setHeader, s.Tips)
	c.setHeader(len(s.KeySpecs))
	for i := range s.KeySpecs {
		c.keySpec(&s.KeySpecs[i])
	}
	if s.Container() {
		c.commandInfos(s.Subcommands)
	} else {
		c.setHeader(0) // Redis replies a set here and an array elsewhere
	}
}

func (c *call) keySpec(k *command.KeySpec) {
	c.mapHeader(3)
	c.named("flags").flags("", strings.Fields(k.Flags))
	switch {
	case k.IsUnknown():
		c.keySpecPart("begin_search", "unknown", 0)
		c.keySpecPart("find_keys", "unknown", 0)
		return
	case k.Keyword == "":
		c.keySpecPart("begin_search", "index", 1)
		c.named("index").int(int64(k.Index))
	default:
		c.keySpecPart("begin_search", "keyword", 2)
		c.named("keyword").bulkString(k.Keyword)
		c.named("startfrom").int(int64(k.Index))
	}
	if k.Counted {
		c.keySpecPart("find_keys", "keynum", 3)
		c.named("keynumidx").int(0)
		c.named("firstkey").int(1)
		c.named("keystep").int(int64(k.Step))
	} else {
		c.keySpecPart("find_keys", "range", 3)
		c.named("lastkey").int(int64(k.Last))
		c.named("keystep").int(int64(k.Step))
		c.named("limit").int(int64(k.Limit))
	}
}

// keySpecPart begins a part of a key spec. The caller must reply pairs pairs after it.
func (c *call) keySpecPart(name, kind string, pairs int) {
	c.named(name).mapHeader(2)
	c.named("type").bulkString(kind)
	c.named("spec").mapHeader(pairs)
}

// commandList replies the names for COMMAND LIST, including subcommands.
func (c *call) commandList(args arguments) {
	c.refuseIf(len(args) > 0 && (len(args) != 3 || !args.option("FILTERBY", 2)), resp.ErrSyntax)
	var names []string
	switch {
	case len(args) == 0:
		names = command.Names(func(*command.Spec) bool { return true })
	case args.option("MODULE", 1): // modules do not exist here
	case args.option("ACLCAT", 1):
		names = command.CommandsOf(string(args[0]))
	case args.option("PATTERN", 1):
		pattern := command.LowerASCII(nil, args[0])
		names = command.Names(func(s *command.Spec) bool { return glob.Match(pattern, []byte(s.Name)) })
	default:
		c.refuse(resp.ErrSyntax)
	}
	c.bulkStrings(c.array, names)
}

func (c *call) commandKeys(args [][]byte, withFlags bool) {
	s := command.LookupArgs(args)
	c.refuseIf(s == nil, resp.ErrInvalidCommand)
	c.refuseIf(!s.HasKeys(), resp.ErrNoKeyArguments)
	c.refuseIf(!s.ArityFits(len(args)), resp.ErrInvalidCommandArgs)
	found, err := s.FindKeys(args)
	if s.Flags&command.FlagNoMandatoryKeys == 0 {
		c.refuseOn(err)
	}
	c.array(len(found))
	for _, f := range found {
		if withFlags {
			c.array(2)
		}
		c.bulk(args[f.At])
		if withFlags {
			c.flags("", strings.Fields(f.Flags))
		}
	}
}
