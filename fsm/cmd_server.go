package fsm

import (
	"math"
	"slices"
	"strings"

	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/fsm/syntax"
	"redoubt/internal/glob"
	"redoubt/resp"
)

// The replies of COMMAND and of the HELP subcommands. They depend only on the command table.

// AppendCommandReply appends the reply to COMMAND or one of its subcommands. args is the whole
// command, checked by Resolve. mustStop may be nil. Otherwise it can end the work for a slow pattern.
func AppendCommandReply(dst []byte, proto int, args [][]byte, mustStop func() bool) []byte {
	empty := &executor{maxReplyBytes: math.MaxInt, room: newRoom(nil, false)} // no data, no limits
	empty.meter.meter = empty.noMeter()
	c := &call{store: empty, proto: proto, args: args, out: dst}
	c.untilRefusal(func(c *call) { describeCommands(c, mustStop) })
	return c.out
}

func describeCommands(c *call, mustStop func() bool) {
	switch args := c.from(1); {
	case len(args) == 0, args.option("info", 0):
		c.commandInfos(specsNamed(args))
	case args.option("count", 0):
		c.int(int64(len(registry.Commands.Rows())))
	case args.option("docs", 0):
		c.commandDocs(slices.DeleteFunc(specsNamed(args), func(s *command.Spec) bool { return s == nil }))
	case args.option("getkeys", 0):
		c.commandKeys(args, false)
	case args.option("getkeysandflags", 0):
		c.commandKeys(args, true)
	case args.option("help", 0):
		c.out = AppendHelp(c.out, registry.Commands.Lookup(c.args[0]))
	case args.option("list", 0):
		c.commandList(args, mustStop)
	default:
		c.refuse(resp.UnknownSubcommand(string(c.args[0]), args[0]))
	}
}

// specsNamed returns the row of each name, or nil for an unknown name. Without names it returns all
// rows.
func specsNamed(names [][]byte) []*command.Spec {
	if len(names) == 0 {
		return slices.Clone(registry.Commands.Rows())
	}
	specs := make([]*command.Spec, len(names))
	for i, name := range names {
		specs[i] = registry.Commands.LookupFullName(name)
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
	c.flags("@", s.CategoryNames())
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
func (c *call) commandList(args arguments, mustStop func() bool) {
	c.refuseIf(len(args) > 0 && (len(args) != 3 || !args.option("FILTERBY", 2)), resp.ErrSyntax)
	var names []string
	switch {
	case len(args) == 0:
		names = registry.Commands.Names(func(*command.Spec) bool { return true })
	case args.option("MODULE", 1): // modules do not exist here
	case args.option("ACLCAT", 1):
		names = registry.Commands.CommandsOf(string(args[0]))
	case args.option("PATTERN", 1):
		pattern := command.LowerASCII(make([]byte, 0, len(args[0])), args[0])
		m := glob.Matcher{MustStop: mustStop}
		names = registry.Commands.Names(func(s *command.Spec) bool { return m.Match(pattern, []byte(s.Name)) })
		c.refuseIf(m.HasStopped, resp.ErrClosedInQueue)
	default:
		c.refuse(resp.ErrSyntax)
	}
	c.bulkStrings(c.array, names)
}

func (c *call) commandKeys(args [][]byte, withFlags bool) {
	s := registry.Commands.LookupArgs(args)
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
		flags := make([]string, 0, 3)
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

func publish(c *call)  { c.publish(plainMessage) }
func spublish(c *call) { c.publish(shardMessage) }

// publish implements PUBLISH and SPUBLISH channel message. It changes no key. It is in the log
// so that the clients of all nodes get all messages in the same order. Within another command
// it replies 0, because the effect of that command must not depend on the subscribers of one
// node.
func (c *call) publish(kind eventKind) {
	c.int(0) // observer.deliver corrects it
	replyEnd := 0
	if c.store.within == 0 {
		replyEnd = len(c.out)
	}
	if c.isScripted() {
		bytes := len(c.args[1]) + len(c.args[2])
		c.store.host.eventBytes += bytes
		c.store.quota.movedBytes += int64(bytes)
	}
	c.store.observer.published(kind, c.args[1:], replyEnd)
}

// redoubtFromAbove is the drawing of LOLWUT.
const redoubtFromAbove = `
        /\
   ____/  \____
  |   ______   |
 /   |      |   \
<    |      |    >
 \   |______|   /
  |____    ____|
       \  /
        \/

redoubt, for clients of Redis 7
`

// lolwut replies the same drawing for all versions.
func lolwut(c *call) {
	if args := c.from(1); args.option("version", 1) {
		c.integer(args.next())
	}
	c.bulkString(redoubtFromAbove)
}
