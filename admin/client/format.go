package client

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"redoubt/resp"
)

type format int

const (
	formatTerminal format = iota + 1
	formatRaw
	formatCSV
	formatJSON
)

// render returns a reply with its end.
func (o *Options) render(v resp.Value) string {
	switch o.format {
	case formatTerminal:
		return terminalText(v, "") + "\n"
	case formatCSV:
		return csvText(v) + "\n"
	case formatJSON:
		return jsonText(v) + "\n"
	default:
		return rawText(v, o.elementDelimiter) + o.replyDelimiter
	}
}

// repliesWithText reports whether the reply to a command is lines for people. All formats print it as it is.
func repliesWithText(args []string) bool {
	return slices.ContainsFunc([]string{
		"info", "lolwut", "client list", "client info", "cluster nodes", "cluster info",
		"memory doctor", "memory malloc-stats", "latency doctor", "latency graph", "debug htstats",
	}, func(name string) bool { return is(args, strings.Fields(name)...) })
}

func isAggregate(v resp.Value) bool { return !v.Null && strings.IndexByte("*~>%", v.Type) >= 0 }

// joinElements formats the elements of an aggregate. The keys of a map are followed by afterKey.
func joinElements(v resp.Value, separator, afterKey string, text func(i int, element resp.Value) string) string {
	var b strings.Builder
	for i, element := range v.Array {
		if v.Type == '%' && i%2 == 1 {
			b.WriteString(afterKey)
		} else if i > 0 {
			b.WriteString(separator)
		}
		b.WriteString(text(i, element))
	}
	return b.String()
}

// terminalText returns a reply with its types. All lines but the first begin with indent.
func terminalText(v resp.Value, indent string) string {
	if v.Null {
		return "(nil)"
	}
	switch v.Type {
	case '+', '=':
		return v.Str
	case '$':
		return quote(v.Str)
	case '-', '!':
		return v.String()
	case ':':
		return "(integer) " + v.String()
	case ',':
		return "(double) " + v.Str
	case '(':
		return "(big number) " + v.Str
	case '#':
		return "(" + v.String() + ")"
	}
	return numberedElements(v, indent)
}

func numberedElements(v resp.Value, indent string) string {
	name, mark, step := "array", ")", 1
	switch v.Type {
	case '~':
		name, mark = "set", "~"
	case '%':
		name, mark, step = "hash", "#", 2
	case '>':
		name = "push"
	}
	if len(v.Array) == 0 {
		return "(empty " + name + ")"
	}
	width := len(strconv.Itoa(len(v.Array) / step))
	inner := indent + strings.Repeat(" ", width+len(") "))
	return joinElements(v, "\n"+indent, " => ", func(i int, element resp.Value) string {
		text := terminalText(element, inner)
		switch {
		case i%step == 0:
			return fmt.Sprintf("%*d%s %s", width, i/step+1, mark, text)
		case hasSeveralElements(element):
			return "\n" + inner + text
		}
		return text
	})
}

// hasSeveralElements reports whether an aggregate needs several lines.
func hasSeveralElements(v resp.Value) bool {
	n := len(v.Array)
	if n == 1 || n == 2 && v.Type == '%' {
		return hasSeveralElements(v.Array[n-1])
	}
	return n > 1
}

// invalidation returns the line for a push of CLIENT TRACKING.
func invalidation(keys resp.Value) string {
	quoted := func(_ int, key resp.Value) string { return "'" + key.Str + "'" }
	return "-> invalidate: " + joinElements(keys, ", ", "", quoted) + "\n"
}

// rawText returns the values of a reply without types and quotes.
func rawText(v resp.Value, separator string) string {
	switch {
	case isAggregate(v):
		return joinElements(v, separator, " ", func(_ int, e resp.Value) string { return rawText(e, separator) })
	case v.Err() != nil:
		return v.Str + "\n"
	case v.Type == ':':
		return v.String()
	case v.Type == '#':
		return "(" + v.String() + ")"
	}
	return v.Str
}

func csvText(v resp.Value) string {
	switch {
	case isAggregate(v):
		return joinElements(v, ",", ",", func(_ int, element resp.Value) string { return csvText(element) })
	case v.Null:
		return "NULL"
	case v.Err() != nil:
		return "ERROR," + quote(v.Str)
	case isString(v):
		return quote(v.Str)
	}
	return v.String()
}

func jsonText(v resp.Value) string {
	switch {
	case v.Null:
		return "null"
	case v.Type == '%':
		return "{" + joinElements(v, ",", ":", func(i int, element resp.Value) string {
			if i%2 == 0 && !isString(element) {
				return quoteJSON(jsonText(element))
			}
			return jsonText(element)
		}) + "}"
	case isAggregate(v):
		return "[" + joinElements(v, ",", "", func(_ int, element resp.Value) string { return jsonText(element) }) + "]"
	case v.Err() != nil:
		return "error:" + quoteJSON(v.Str)
	case isString(v):
		return quoteJSON(v.Str)
	}
	return v.String()
}

func isString(v resp.Value) bool { return v.Type == '+' || v.Type == '$' || v.Type == '=' }

// quote returns a string in ASCII, in the form that a line of commands accepts.
func quote(s string) string {
	return escape(s, "\\\"\n\r\t\a\b", `\"nrtab`, `\x%02x`, '~')
}

// quoteJSON keeps bytes that are not UTF-8, which package json would replace.
func quoteJSON(s string) string {
	return escape(s, "\\\"\n\r\t\f\b", `\"nrtfb`, `\u%04x`, 0xff)
}

// escape puts s in quotes. A byte of special becomes a backslash and its letter. Other control characters, and
// bytes above highest, are printed with numberFormat.
func escape(s, special, letters, numberFormat string, highest byte) string {
	b := append(make([]byte, 0, len(s)+2), '"')
	for _, c := range []byte(s) {
		if i := strings.IndexByte(special, c); i >= 0 {
			b = append(b, '\\', letters[i])
		} else if c < ' ' || c > highest {
			b = fmt.Appendf(b, numberFormat, c)
		} else {
			b = append(b, c)
		}
	}
	return string(append(b, '"'))
}
