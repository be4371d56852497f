package suggest

import (
	"bytes"
	"math"
	"unicode/utf8"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
)

const errZeroByte = "ERR redoubt does not support a zero byte in a suggestion"

func hasZeroByte(s []byte) bool { return bytes.IndexByte(s, 0) >= 0 }

// quoted returns the beginning of an argument, for an error.
func quoted(arg []byte) string { return string(arg[:min(len(arg), 200)]) }

// add ignores what Redis ignores: a score of 0, and a string that is empty or too long.
func add(c datatype.Call) {
	args := c.Args()
	var s suggestion
	isIncrement := false
	for rest := args[4:]; len(rest) > 0; rest = rest[1:] {
		switch {
		case command.OptionIs(rest[0], "INCR"):
			isIncrement = true
		case command.OptionIs(rest[0], "PAYLOAD"):
			rest = rest[1:]
			c.RefuseIf(len(rest) == 0, "Invalid payload: Expected an argument, but none provided")
			s.payload = rest[0]
		default:
			c.Refuse("Unknown argument `" + quoted(rest[0]) + "`")
		}
	}
	e := c.Edit(args[1])
	s.score = float32(c.Float(args[3], "ERR invalid score"))
	isStored := s.score != 0 && fits(args[2])
	if isStored {
		c.RefuseIf(hasZeroByte(args[2]), errZeroByte)
		s.path = pathOf(args[2])
		old, _ := trie{e}.find(s.path)
		if len(s.payload) == 0 {
			s.payload = old.payload
		}
		if isIncrement {
			s.score += old.score
		}
		c.RefuseIf(math.IsNaN(float64(s.score)), "ERR resulting score is not a number (NaN)")
	}
	if !e.Exists() {
		e.SetItem([]byte{headItem}, nil)
	}
	if isStored {
		put(e, s)
	}
	c.Int(int64(trie{e}.count(nil)))
}

func del(c datatype.Call) {
	e, s, removed := c.Edit(c.Args()[1]), c.Args()[2], int64(0)
	if fits(s) && !hasZeroByte(s) && remove(e, pathOf(s)) {
		removed = 1
	}
	if e.Exists() && (trie{e}).count(nil) == 0 {
		e.Clear()
	}
	c.Int(removed)
}

func length(c datatype.Call) { c.Int(int64(trie{c.Read(c.Args()[1])}.count(nil))) }

type getOptions struct {
	most                                     int
	isFuzzy, trims, withScores, withPayloads bool
}

func parseGetOptions(c datatype.Call) getOptions {
	o := getOptions{most: 5}
	for rest := c.Args()[3:]; len(rest) > 0; rest = rest[1:] {
		switch {
		case command.OptionIs(rest[0], "FUZZY"):
			o.isFuzzy = true
		case command.OptionIs(rest[0], "WITHSCORES"):
			o.withScores = true
		case command.OptionIs(rest[0], "WITHPAYLOADS"):
			o.withPayloads = true
		case command.OptionIs(rest[0], "TRIM"):
			o.trims = true
		case command.OptionIs(rest[0], "OPTIMIZE"): // Redis ignores it too
		case command.OptionIs(rest[0], "MAX"):
			rest = rest[1:]
			c.RefuseIf(len(rest) == 0, "MAX: Expected an argument, but none provided")
			o.most = int(c.Integer(rest[0], "MAX: Could not convert argument to expected type"))
			c.RefuseIf(o.most < 1 || o.most > math.MaxUint32, "MAX: Value is outside acceptable bounds")
		default:
			c.Refuse("Unrecognized argument: " + quoted(rest[0]))
		}
	}
	return o
}

func get(c datatype.Call) {
	const maxTypedBytes, maxTypedCharacters, trimFactor, candidateBytes = 199, 99, 10, 32
	typed := c.Args()[2]
	c.RefuseIf(len(typed) > maxTypedBytes, "Invalid query length")
	o := parseGetOptions(c)
	v := c.Read(c.Args()[1])
	c.RefuseIf(v.Exists() && (utf8.RuneCount(typed) > maxTypedCharacters || hasZeroByte(typed)), "Invalid query")
	var found []candidate
	for path, score := range best(v, typed, o.isFuzzy) {
		if o.trims && len(found) > 0 && found[0].score > 0 && score < found[0].score/trimFactor {
			break
		}
		found = append(datatype.Grow(c, found, 1, candidateBytes), candidate{path: path, score: score})
		if len(found) == o.most {
			break
		}
	}
	parts := 1
	if o.withScores {
		parts++
	}
	if o.withPayloads {
		parts++
	}
	c.Array(parts * len(found))
	for _, f := range found {
		c.Bulk(suggestion{path: f.path}.text())
		if o.withScores {
			c.Double(float64(f.score))
		}
		if o.withPayloads {
			replyPayload(c, trie{v}, f.path)
		}
	}
}

func replyPayload(c datatype.Call, t trie, path []byte) {
	if s, _ := t.find(path); len(s.payload) > 0 {
		c.Bulk(s.payload)
	} else {
		c.Null()
	}
}
