package server

import (
	"bytes"
	"io"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/internal/slow"
	"redoubt/resp"
)

// hostileCommands returns forms of a command with one long argument or with many.
func hostileCommands(spec *command.Spec) (all [][]string) {
	const longBytes, manyArguments = 128 << 10, 10_000
	name := strings.Split(spec.Name, "|")
	least := max(spec.Arity, -spec.Arity) - len(name)
	for at := range min(least, 2) + 1 {
		for _, text := range []string{"a \x01", "\xff,\n", "> "} {
			args := slices.Repeat([]string{"1"}, max(least, at+1))
			args[at] = "#!lua " + strings.Repeat(text, longBytes/len(text)) + "\n"
			if len(args) == least || spec.Arity < 0 {
				all = append(all, slices.Concat(name, args))
			}
		}
	}
	if spec.Arity < 0 {
		var many []string
		for i := range manyArguments {
			many = append(many, strconv.Itoa(i))
		}
		count := strconv.Itoa(manyArguments)
		for _, head := range [][]string{nil, {count}, {"k", count}} {
			all = append(all, slices.Concat(name, head, many))
		}
		all = append(all, slices.Concat(name, slices.Repeat([]string{">"}, manyArguments)))
	}
	if spec.Arity < 0 && spec.Class == command.Session { // no meter sees their replies
		empty := make([]string, 10*manyArguments)
		for _, head := range [][]string{nil, {"blpop"}, {"default", "blpop"}, {"id"}} {
			all = append(all, slices.Concat(name, head, empty))
		}
	}
	return all
}

// What a command makes of its arguments is a few copies, or parseBytes covers it.
func TestParsingTakesTheMemoryThatItCounts(t *testing.T) {
	slow.Test(t)
	words := strings.Repeat("a ", 100_000)
	commands := [][]string{
		{"config", "set", "client-output-buffer-limit", words}, {"config", "set", "save", words},
		{"redoubt", "users", "load", words}, {"redoubt", "member", "add", "a", strings.Repeat("\x01", 200_000)},
		{"acl", "setuser", "a", "(" + words + ")"}, {"eval", "#!lua " + words + "\n", "0"},
	}
	long := strings.Repeat("\xffA", 100_000)
	commands = append(commands, []string{"command", "getkeys", "eval", "1", long})
	commands = append(commands, []string{"command", "getkeys", "sort", "k", long})
	registry.Commands.Each(func(spec *command.Spec) {
		mayWait := spec.Flags&command.FlagBlocking != 0 || spec.Name == "psync"
		if !mayWait && (!spec.HasKeys() || !testing.Short()) {
			commands = append(commands, hostileCommands(spec)...)
		}
	})
	in := start(t, nil)
	for _, words := range commands {
		var args [][]byte
		for _, word := range words {
			args = append(args, []byte(word))
		}
		spec, _ := registry.Commands.Resolve(args)
		if spec == nil {
			continue
		}
		w, request := dial(t, "tcp", in.addr), resp.AppendCommand(resp.AppendCommand(nil, words...), "QUIT")
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, _ = w.Write(request) // the server may close the connection first
		_, _ = io.Copy(io.Discard, w)
		runtime.ReadMemStats(&after)
		w.Close()
		// Slices that grow leave several times their size as garbage.
		allowedBytes := reportBytes + 12*len(request) + 4*fsm.ArgumentBytes*len(args) + 4*parseBytes(spec, args)
		changesItems := spec.HasKeys() || spec.Frees == command.Items // a dictionary is no key
		if spec.Class == command.Write && changesItems {              // pages and the journal, which the keyspace counts
			allowedBytes += len(args) << 10
		}
		if bytes := int(after.TotalAlloc - before.TotalAlloc); bytes > allowedBytes {
			t.Errorf("%.12q with %d arguments and %d bytes allocates %d bytes", words[:min(4, len(words))], len(args), len(request), bytes)
		}
	}
}

func TestHonestCommandsFitTheSmallestFullNode(t *testing.T) {
	names := strings.Repeat(" "+strings.Repeat("k", 100), 20_000)
	value := strings.Repeat("v", 2e6)
	for _, line := range []string{
		"watch" + names, "pubsub numsub" + names, "command getkeys set k " + value, "command getkeysandflags del" + names,
	} {
		args := bytes.Fields([]byte(line))
		spec, _ := registry.Commands.Resolve(args)
		if n := parseBytes(spec, args); int64(n) > fsm.PlanMemory(fsm.MinNodeBytes*9/10).MaxCommandBytes() {
			t.Errorf("%s counts %d bytes", spec.Name, n)
		}
	}
}
