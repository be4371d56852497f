package json

import (
	"slices"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
	"redoubt/fsm/document"
)

// Type describes JSON documents.
func Type() *datatype.Type {
	return &datatype.Type{
		Kind: document.Kind, Name: "ReJSON-RL", Title: "JSON document", Group: "json", Module: "ReJSON",
		Commands: slices.Concat(writes(), removals(), scalarWrites(), reads()), Text: "json.get",
		RDBVersion: versionText, Save: save, Load: load, Content: content,
		Samples: map[string][]string{
			"path": {
				"$", "$", ".", "$.a", "$.a", ".a", "$.n", "n", "$.s", "$.b", "$.o", "$.o.x", "$.*", "$..n", "$..a",
				"$.a[0]", "$.a[-1].s", "$.a[1:3]", "$.a[0,2].a", "$.a[?(@.n > 2 && @.n < 6)]", `$[?(@ =~ "^t")]`,
			},
			"value": {
				"1", "2.5", "null", "true", `"text"`, `"a\n\u00e9"`, "[]", `[1, [2], {"n": 3}]`,
				`{"n": null, "x": {"n": 1}}`, `{"a": [1, 2, 3], "n": 1, "s": "text", "b": true, "o": {}}`,
			},
			"string": {`""`, `"more"`, `"\""`},
			"number": {"0", "1", "2", "-3", "0.5", "1e300"},
			"index":  {"0", "0", "1", "2", "-1", "-2", "50"},
			"start":  {"0", "0", "1", "-2"},
			"stop":   {"-1", "-1", "-2", "0", "1000"},
			"text":   {"", " ", "\n"},
		},
		// The last command opens a long document.
		Example: `local a = {} for i = 0, ARGV[1] / 100 do ` +
			`a[i + 1] = i % 40 == 0 and '{"n":3,"a":[],"s":"text"}' or '{"s":"' .. string.rep('x', 93) .. '"}' end ` +
			`redis.call('json.set', KEYS[1], '$', ` +
			`'{"n":1,"s":"text","b":true,"o":{"x":1},"a":[' .. table.concat(a, ',') .. ']}') ` +
			`redis.call('json.arrappend', KEYS[1], '$.a', 5)`,
	}
}

const (
	ofDocument = "O(N), N being the size of the document"
	ofTwice    = "A value that the path selects twice changes once."
	whenFull   = "A node whose memory is full refuses it."
)

// row completes the row of a command. Unless the row says otherwise, the first argument is the only key.
func row(run func(datatype.Call), s command.Spec) datatype.Command {
	s.Since, s.Complexity = "8.0.0", ofDocument
	keyFlags := "RO access"
	s.Class = command.Read
	if s.Flags&command.FlagWrite != 0 {
		s.Class, keyFlags = command.Write, "RW access update"
	}
	if s.Frees != command.Never {
		keyFlags = "RW access delete"
	}
	if s.KeySpecs == nil {
		s.KeySpecs = command.OneKey(keyFlags)
	}
	return datatype.Command{Spec: s, Run: run}
}

const (
	reading  = command.FlagReadonly
	removing = command.FlagWrite
	adding   = command.FlagWrite | command.FlagDenyOOM
)

func writes() []datatype.Command {
	return []datatype.Command{
		row(set, command.Spec{
			Name: "json.set", Arity: -4, Flags: adding, Syntax: "key path value [NX | XX]", SkipsValue: namesRoot,
			Summary:     "Sets a JSON document, or the values at a path.",
			Differences: "FPHA and FORMAT BSON are not supported.",
		}),
		row(mset, command.Spec{
			Name: "json.mset", Arity: -4, Flags: adding, Syntax: "<key path value> ...", SkipsValue: setsRoots,
			KeySpecs:    []command.KeySpec{{Flags: "RW access update", Index: 1, Last: -1, Step: 3}},
			Summary:     "Sets values in several JSON documents at once.",
			Differences: "If a key is repeated, each path sees the earlier changes.",
		}),
		row(merge, command.Spec{
			Name: "json.merge", Arity: -4, Flags: adding, Syntax: "key path value [FORMAT JSON]",
			Summary: "Applies a merge patch (RFC 7396) to the JSON values at a path.",
		}),
		row(arrAppend, command.Spec{
			Name: "json.arrappend", Arity: -4, Flags: adding, Syntax: "key path value ...",
			Summary: "Appends values to the JSON arrays at a path.", Differences: ofTwice,
		}),
		row(arrInsert, command.Spec{
			Name: "json.arrinsert", Arity: -5, Flags: adding, Syntax: "key path index:integer value ...",
			Summary: "Inserts values into the JSON arrays at a path, before an index.", Differences: ofTwice,
		}),
	}
}

func removals() []datatype.Command {
	return []datatype.Command{
		row(del, command.Spec{
			Name: "json.del", Arity: -2, Flags: removing, Frees: command.Items, Syntax: "key [path]",
			SkipsValue: namesRoot, Summary: "Deletes a JSON document, or the values at a path.",
			Differences: "The other members of an object keep their order. RedisJSON moves the last one into the gap.",
		}),
		row(del, command.Spec{
			Name: "json.forget", Arity: -2, Flags: removing, Frees: command.Items, Syntax: "key [path]",
			SkipsValue: namesRoot, Summary: "Is another name for JSON.DEL.",
		}),
		row(clearValues, command.Spec{
			Name: "json.clear", Arity: -2, Flags: removing, Frees: command.Items, Syntax: "key [path]",
			Summary: "Empties the JSON arrays and objects at a path, and sets the numbers there to 0.",
		}),
		row(arrPop, command.Spec{
			Name: "json.arrpop", Arity: -2, Flags: removing, Frees: command.Items,
			Syntax:  "key [FORMAT <STRINGS | EXPAND1 | EXPAND>] [path [index:integer]]",
			Summary: "Removes an element from the JSON arrays at a path, and returns it.", Differences: ofTwice,
		}),
		row(arrTrim, command.Spec{
			Name: "json.arrtrim", Arity: 5, Flags: removing, Frees: command.Items,
			Syntax:  "key path start:integer stop:integer",
			Summary: "Keeps only a range of the JSON arrays at a path.", Differences: ofTwice,
		}),
	}
}

func scalarWrites() []datatype.Command {
	const differences = ofTwice + " " + whenFull
	return []datatype.Command{
		row(numIncrBy, command.Spec{
			Name: "json.numincrby", Arity: 4, Flags: adding, Syntax: "key path number",
			Summary: "Adds a number to the JSON numbers at a path.", Differences: differences,
		}),
		row(numMultBy, command.Spec{
			Name: "json.nummultby", Arity: 4, Flags: adding, Syntax: "key path number",
			Summary: "Multiplies the JSON numbers at a path by a number.", Differences: differences,
		}),
		row(numPowBy, command.Spec{
			Name: "json.numpowby", Arity: 4, Flags: adding, Syntax: "key path number",
			Summary: "Raises the JSON numbers at a path to a power.", Differences: differences,
		}),
		row(toggle, command.Spec{
			Name: "json.toggle", Arity: 3, Flags: adding, Syntax: "key path",
			Summary: "Inverts the JSON booleans at a path.", Differences: differences,
		}),
		row(strAppend, command.Spec{
			Name: "json.strappend", Arity: -3, Flags: adding, Syntax: "key [path] string",
			Summary: "Appends a JSON string to the strings at a path.", Differences: ofTwice,
		}),
	}
}

func reads() []datatype.Command {
	return []datatype.Command{
		row(get, command.Spec{
			Name: "json.get", Arity: -2, Flags: reading,
			Syntax: "key [INDENT text] [NEWLINE text] [SPACE text] " +
				"[FORMAT <STRING | EXPAND1 | EXPAND>] [path ...]",
			Summary:     "Returns a JSON document, or the values at paths.",
			Differences: "The results of several paths have the order of the arguments.",
		}),
		row(mget, command.Spec{
			Name: "json.mget", Arity: -3, Flags: reading, Syntax: "key ... path",
			KeySpecs: []command.KeySpec{{Flags: "RO access", Index: 1, Last: -2, Step: 1}},
			Summary:  "Returns the values at a path in several JSON documents.",
		}),
		row(typeOf, command.Spec{
			Name: "json.type", Arity: -2, Flags: reading, Syntax: "key [path]",
			Summary: "Returns the types of the JSON values at a path.",
		}),
		row(strLen, command.Spec{
			Name: "json.strlen", Arity: -2, Flags: reading, Syntax: "key [path]",
			Summary: "Returns the lengths of the JSON strings at a path, in bytes.",
		}),
		row(arrLen, command.Spec{
			Name: "json.arrlen", Arity: -2, Flags: reading, Syntax: "key [path]",
			Summary: "Returns the lengths of the JSON arrays at a path.",
		}),
		row(arrIndex, command.Spec{
			Name: "json.arrindex", Arity: -4, Flags: reading, Syntax: "key path value [start:integer [stop:integer]]",
			Summary: "Returns the first index of a value in the JSON arrays at a path.",
		}),
		row(objKeys, command.Spec{
			Name: "json.objkeys", Arity: -2, Flags: reading, Syntax: "key [path]",
			Summary: "Returns the names in the JSON objects at a path.",
		}),
		row(objLen, command.Spec{
			Name: "json.objlen", Arity: -2, Flags: reading, Syntax: "key [path]",
			Summary: "Returns the numbers of members of the JSON objects at a path.",
		}),
		row(respOf, command.Spec{
			Name: "json.resp", Arity: -2, Flags: reading, Syntax: "key [path]",
			Summary: "Returns the JSON values at a path as nested arrays.",
		}),
		row(debug, command.Spec{
			Name: "json.debug", Arity: -2, Flags: reading | command.FlagNoMandatoryKeys,
			Syntax:      "<MEMORY key [path] | HELP>",
			KeySpecs:    []command.KeySpec{{Flags: "RO access", Index: 1, Keyword: "MEMORY", Step: 1}},
			Summary:     "Returns the sizes of the JSON values at a path.",
			Differences: "The size of a value is the length of its compact text.",
		}),
	}
}
