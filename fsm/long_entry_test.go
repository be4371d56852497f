package fsm

import (
	"bytes"
	"runtime"
	"slices"
	"testing"
	"weak"

	"redoubt/pieces"
)

// commandWith returns a command in which value replaces each "$".
func commandWith(value []byte, words ...string) Command {
	c := Command{Proto: 2}
	for _, word := range words {
		if c.Args = append(c.Args, []byte(word)); word == "$" {
			c.Args[len(c.Args)-1] = value
		}
	}
	c.Spec, _ = Resolve(c.Args)
	return c
}

func TestEntryAroundALongArgumentEqualsTheCopiedOne(t *testing.T) {
	const padding, size = 100, 300_000
	wide := string(make([]byte, padding))
	for name, tt := range map[string]struct {
		commands [][]string
		isExec   bool
		isAround bool
	}{
		"last":            {[][]string{{"SET", "k", "$"}}, false, true},
		"with options":    {[][]string{{"SET", "k", "$", "EX", "5"}}, false, true},
		"among others":    {[][]string{{"DEL", "a"}, {"GET", "a"}, {"SET", "k", "$"}, {"INCR", "n"}}, false, true},
		"transaction":     {[][]string{{"DEL", "k"}, {"APPEND", "k", "$"}, {"STRLEN", "k"}}, true, true},
		"twice":           {[][]string{{"MSET", "a", "$", "b", "$"}}, false, false},
		"in a read":       {[][]string{{"GET", "$"}, {"INCR", "n"}}, false, false},
		"not there":       {[][]string{{"INCR", "n"}}, false, false},
		"too much before": {[][]string{{"SET", wide, "$"}}, false, false},
		"too much after":  {[][]string{{"SET", "k", "$"}, {"DEL", wide}}, false, false},
	} {
		block := bytes.Repeat([]byte("0123456789"), (size+2*padding)/10)
		value := block[padding : padding+size]
		sent := slices.Clone(value)
		var cmds []Command
		for _, words := range tt.commands {
			cmds = append(cmds, commandWith(value, words...))
		}
		if tt.isExec {
			cmds = []Command{{Proto: 2, Exec: &Exec{Commands: cmds}}}
		}
		want := AppendEntry(nil, cmds)
		long := pieces.NewPadded(block, padding, padding+size)
		entry := NewEntry(cmds, long)
		if at := bytes.Index(entry, sent); (at >= 0 && &entry[at] == &value[0]) != tt.isAround {
			t.Errorf("%s: the entry contains the argument itself: %v, want %v", name, !tt.isAround, tt.isAround)
		}
		again := NewEntry(cmds, long) // a blocked client sends its command again
		Stamp(again, -1, 1<<64-1)
		if !bytes.Equal(entry, want) {
			t.Errorf("%s: the entry differs from that of AppendEntry", name)
		}
		Stamp(entry, -1, 1<<64-1)
		SetOrigin(entry, Origin{1<<64 - 1, 1<<64 - 1})
		if !bytes.Equal(value, sent) {
			t.Errorf("%s: the argument has changed", name)
		}
	}
}

// The log, the messages and the client's batch use an entry while and after it is applied.
func TestStoreNeitherChangesNorKeepsALongEntry(t *testing.T) {
	value := bytes.Repeat([]byte("v"), 2<<20)
	s, index := New(Config{}), uint64(0)
	for _, commands := range [][][]string{
		{{"SET", "k", "$"}},
		{{"SET", "k", "$"}, {"SETBIT", "k", "0", "1"}, {"SETRANGE", "k", "70000", "x"}, {"APPEND", "k", "x"}},
		{{"SETRANGE", "r", "0", "$"}, {"SETBIT", "r", "0", "1"}},
		{{"SET", "small", "v"}, {"RPUSH", "list", "$"}, {"HSET", "hash", "f", "$"}, {"SET", "$", "v"}},
		{{"EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", "1", "k", "$"}},
	} {
		var cmds []Command
		for _, words := range commands {
			cmds = append(cmds, commandWith(value, words...))
		}
		entry := AppendEntry(nil, cmds)
		memory := weak.Make(&entry[0])
		index++
		if reply := s.Apply(index, entry, nil); bytes.Contains(reply, []byte("-")) {
			t.Fatalf("%v: %q", commands, reply)
		}
		if !bytes.Equal(entry, AppendEntry(nil, cmds)) {
			t.Errorf("%v: the entry has changed", commands)
		}
		if runtime.GC(); memory.Value() != nil {
			t.Errorf("%v: the store keeps the entry in memory", commands)
		}
	}
	runtime.KeepAlive(s)
}
