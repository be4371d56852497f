package search

import (
	"bytes"
	"errors"
	"unicode/utf8"

	"redoubt/fsm/command"
	"redoubt/fsm/rdb"
	"redoubt/fsm/search/index"
	"redoubt/resp"
)

// The dictionaries of FT.SPELLCHECK. They are no keys, so a user needs only the right to the command.

func spellingCommands() []Command {
	const ofWords = "O(W log N), W being the number of words and N the size of the dictionary"
	return []Command{
		{Run: func(c Call) { changeDictionary(c, true) }, Spec: command.Spec{
			Name: "ft.dictadd", Arity: -3, Level: 7, Class: command.Write, Flags: writeFlags,
			Complexity: ofWords, Syntax: "name word ...", Summary: "Adds words to a dictionary.",
		}},
		{Run: func(c Call) { changeDictionary(c, false) }, Spec: command.Spec{
			Name: "ft.dictdel", Arity: -3, Level: 7, Class: command.Write, Flags: command.FlagWrite,
			Frees:      command.Items,
			Complexity: ofWords, Syntax: "name word ...", Summary: "Removes words from a dictionary.",
		}},
		{Run: dumpDictionary, Spec: command.Spec{
			Name: "ft.dictdump", Arity: 2, Level: 7, Class: command.Read, Flags: readFlags,
			Complexity: "O(N), N being the size of the dictionary", Syntax: "name",
			Summary: "Returns the words of a dictionary.",
		}},
		{Run: spellCheck, Spec: command.Spec{
			Name: "ft.spellcheck", Arity: -3, Level: 7, Class: command.Read, Flags: readFlags,
			Complexity: "O(W*N), W being the number of words of the query and N the size of the index and dictionaries",
			Syntax:     "index query [DISTANCE one] [TERMS <INCLUDE | EXCLUDE> name] [DIALECT dialect:integer]",
			Summary:    "Suggests similar words for those words of a query that no document has.",
			Differences: "It checks only the words for TEXT fields, and no stop words. " +
				"Suggestions with equal scores are in alphabetical order.",
		}},
	}
}

// changeDictionary ignores the words that Redis ignores: empty ones, and those beyond its limits.
func changeDictionary(c Call, adds bool) {
	const maxBytes, maxCharacters, sliceBytes = 512, 255, 24
	c.RefuseIf(adds && c.Indexes().Level < index.DictionaryLevel, resp.ErrLevel)
	c.Allocate(sliceBytes * len(c.Args()))
	words := make([][]byte, 0, len(c.Args()))
	for _, word := range c.Args()[2:] {
		if len(word) > 0 && len(word) <= maxBytes && utf8.RuneCount(word) <= maxCharacters {
			words = append(words, word)
		}
	}
	changes := c.Indexes().ChangeDictionary(c.Args()[1], words, adds)
	if changes > 0 {
		c.Changed(c.Args())
	}
	c.Int(int64(changes))
}

func dumpDictionary(c Call) {
	d := c.Indexes().Dictionary(c.Args()[1])
	c.Set(d.Len())
	for word := range d.Words() {
		c.Bulk(word)
	}
}

// In an RDB file, the dictionaries follow the keys. After their number, each has its name, the number of its words,
// and each word with a score. Texts end with a zero byte.
const dictionariesVersion = 1

// WriteDictionaries writes nothing if there are none, because only a server with search could load the file.
func WriteDictionaries(out *rdb.Writer, all []*index.Dictionary) {
	if len(all) == 0 {
		return
	}
	out.Dictionaries(dictionariesVersion, func(w *rdb.ModuleWriter) {
		w.Unsigned(uint64(len(all)))
		for _, d := range all {
			w.Text(append(bytes.Clone(d.Name()), 0))
			w.Unsigned(uint64(d.Len()))
			for word := range d.Words() {
				w.Text(append(bytes.Clone(word), 0))
				w.Double(1)
			}
		}
	})
}

// ReadDictionaries calls visit for each word of rdb.ModuleData.Payload, which is untrusted.
func ReadDictionaries(payload []byte, visit func(name, word string)) error {
	v, ok := rdb.OpenAnyVersion(payload, 0)
	if !ok || v.Module != rdb.DictionariesType {
		return errors.New("these are no dictionaries")
	}
	return v.ReadModule(func(r *rdb.ModuleReader) {
		text := func() string { return string(bytes.TrimSuffix(r.Text(), []byte{0})) }
		r.Require(r.Version <= dictionariesVersion)
		for range r.Unsigned() {
			name := text()
			for range r.Unsigned() {
				visit(name, text())
				r.Double()
			}
		}
	})
}
