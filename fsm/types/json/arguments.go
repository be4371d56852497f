package json

import (
	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
	"redoubt/fsm/document"
	"redoubt/internal/bigbytes"
	"redoubt/resp"
)

// The texts of errors are those of RedisJSON.
const (
	errNoKey      = "ERR could not perform this operation on a key that doesn't exist"
	errNoPath     = "ERR Path does not exist"
	errNotAnArray = errNoPath + " or not an array"
	errNotAtRoot  = "ERR new objects must be created at the root"
	errWrongType  = "WRONGTYPE wrong type of path value - expected "
)

func refuseError(c datatype.Call, err error) {
	if err != nil {
		c.Refuse(err.Error())
	}
}

// requireArity refuses a number of arguments that the row of the command cannot exclude.
func requireArity(c datatype.Call, isRight bool) {
	if !isRight {
		c.Refuse(resp.WrongArity(string(command.LowerASCII(nil, c.Args()[0]))))
	}
}

func parsePath(c datatype.Call, text []byte) *document.Path {
	path, err := document.ParsePath(c, text)
	refuseError(c, err)
	return path
}

// pathAt parses the argument at a position. If that is missing, the path is the root in the legacy syntax.
func pathAt(c datatype.Call, position int) *document.Path {
	if position >= len(c.Args()) {
		return parsePath(c, []byte("."))
	}
	return parsePath(c, c.Args()[position])
}

func parseValue(c datatype.Call, text []byte) document.Node {
	value, err := document.Parse(c, text)
	refuseError(c, err)
	return value
}

// integerAt parses the argument at a position, unless that is missing. The result is small enough for sums of indexes.
func integerAt(c datatype.Call, position, missing int) int {
	if position >= len(c.Args()) {
		return missing
	}
	n := c.Integer(c.Args()[position], "Couldn't parse as integer")
	return int(max(-document.AtEnd, min(n, document.AtEnd)))
}

// concat joins the parts of a value. Together they must be compact text.
func concat(c datatype.Call, parts ...[]byte) document.Node {
	length := 0
	for _, part := range parts {
		length += len(part)
	}
	c.Allocate(length)
	text := make([]byte, 0, length)
	for _, part := range parts {
		text = bigbytes.Append(text, part)
	}
	return document.Compact(c, text)
}
