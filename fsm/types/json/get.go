package json

import (
	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
	"redoubt/fsm/document"
)

// namedPath is a path with its text, which is its name in the reply.
type namedPath struct {
	*document.Path
	text []byte
}

const namedPathBytes = 32

func get(c datatype.Call) {
	p := printer{c: c}
	paths, format := parseGet(c, &p)
	root, found := rootOf(c, c.Args()[1])
	switch {
	case !found:
		c.Null()
	case format != asText:
		c.Array(len(paths))
		for _, path := range paths {
			replyEach(c, path.Path, root, func(n document.Node) { p.replyAs(format, n) })
		}
	case len(paths) > 1:
		p.printPaths(paths, root)
		p.flush()
	case paths[0].IsLegacy():
		replySelected(c, paths[0].Path, root, p.replyText)
	default:
		p.printSelected(paths[0].Path, root)
		p.flush()
	}
}

// parseGet gives the printer its options. These may stand between the paths.
func parseGet(c datatype.Call, p *printer) (paths []namedPath, format replyFormat) {
	args := c.Args()[2:]
	next := func() []byte {
		requireArity(c, len(args) > 0)
		arg := args[0]
		args = args[1:]
		return arg
	}
	for len(args) > 0 {
		switch arg := next(); {
		case command.OptionIs(arg, "INDENT"):
			p.indent = next()
		case command.OptionIs(arg, "NEWLINE"):
			p.newline = next()
		case command.OptionIs(arg, "SPACE"):
			p.space = next()
		case command.OptionIs(arg, "FORMAT"):
			format = parseFormat(c, next(), "STRING")
		case command.OptionIs(arg, "NOESCAPE"): // an option of RedisJSON 1
		default:
			paths = append(datatype.Grow(c, paths, 1, namedPathBytes), namedPath{parsePath(c, arg), arg})
		}
	}
	if len(paths) == 0 {
		paths = []namedPath{{Path: parsePath(c, []byte("."))}}
	}
	return paths, format
}

// printSelected prints an array of all selected nodes.
func (p *printer) printSelected(path *document.Path, root document.Node) {
	p.begin("[")
	for n := range path.Select(root) {
		p.beginChild()
		p.print(n)
	}
	p.end("]")
}

// printPaths prints an object with a member for each path. One JSONPath among them makes all values arrays.
func (p *printer) printPaths(paths []namedPath, root document.Node) {
	const entryBytes = 64
	isLegacy := true
	for _, path := range paths {
		isLegacy = isLegacy && path.IsLegacy()
	}
	isPrinted := map[string]bool{}
	p.begin("{")
	for _, path := range paths {
		if isPrinted[string(path.text)] {
			continue
		}
		p.c.Allocate(entryBytes + len(path.text))
		isPrinted[string(path.text)] = true
		p.beginMember(path.text)
		if isLegacy {
			replySelected(p.c, path.Path, root, p.print)
		} else {
			p.printSelected(path.Path, root)
		}
	}
	p.end("}")
}

func mget(c datatype.Call) {
	last := len(c.Args()) - 1
	keys, path := c.Args()[1:last], pathAt(c, last)
	p := printer{c: c}
	c.Array(len(keys))
	for _, key := range keys {
		v := c.TryRead(key)
		if !v.Exists() {
			c.Null()
			continue
		}
		root := document.Root(c, v)
		if !path.IsLegacy() {
			p.printSelected(path, root)
			p.flush()
		} else if n, found := path.First(root); found {
			p.replyText(n)
		} else {
			c.Null()
		}
	}
}

func typeOf(c datatype.Call) {
	path := pathAt(c, 2)
	root, found := rootOf(c, c.Args()[1])
	reply := func(n document.Node) { c.Bulk([]byte(n.Type().String())) }
	if c.IsRESP3() {
		c.Array(1)
	}
	if !found {
		c.Null()
	} else if !path.IsLegacy() {
		replyEach(c, path, root, reply)
	} else if n, found := path.First(root); found {
		reply(n)
	} else {
		c.Null()
	}
}

func objKeys(c datatype.Call) {
	q := query{of: document.Object, errNoKey: errNoKey, errType: errNoPath + " or not an object"}
	q.run(c, func(n document.Node) {
		c.Array(n.Len())
		for member := range n.Children() {
			c.Bulk(member.Name())
		}
	})
}

func objLen(c datatype.Call) {
	q := query{of: document.Object, errNoKey: errNoPath + " or not an object", errType: errWrongType + "object"}
	q.run(c, func(n document.Node) { c.Int(int64(n.Len())) })
}

func respOf(c datatype.Call) {
	path := pathAt(c, 2)
	root, found := rootOf(c, c.Args()[1])
	if !found {
		c.Null()
		return
	}
	replySelected(c, path, root, func(n document.Node) { replyNested(c, n) })
}

func debug(c datatype.Call) {
	switch subcommand := c.Args()[1]; {
	case command.OptionIs(subcommand, "MEMORY"):
		debugMemory(c)
	case command.OptionIs(subcommand, "HELP"):
		c.Array(2)
		c.Bulk([]byte("MEMORY <key> [path] - returns the length of the compact text in bytes"))
		c.Bulk([]byte("HELP                - lists the subcommands"))
	default:
		c.Refuse("ERR unknown subcommand - try `JSON.DEBUG HELP`")
	}
}

func debugMemory(c datatype.Call) {
	requireArity(c, len(c.Args()) > 2)
	path := pathAt(c, 3)
	switch root, found := rootOf(c, c.Args()[2]); {
	case found:
		replySelected(c, path, root, func(n document.Node) { c.Int(int64(n.Size())) })
	case path.IsLegacy():
		c.Int(0)
	default:
		c.Array(0)
	}
}
