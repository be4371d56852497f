package main

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"redoubt/fsm/command"
	"redoubt/fsm/registry"
)

type group struct{ name, title string }

// groupsOfTypes come before those of the registered types, and otherGroups after them.
var groupsOfTypes = []group{
	{"string", "Strings"},
	{"bitmap", "Bits"},
	{"list", "Lists"},
	{"hash", "Hashes"},
	{"set", "Sets"},
	{"sorted-set", "Sorted sets"},
	{"hyperloglog", "HyperLogLog"},
	{"geo", "Geo"},
	{"stream", "Streams"},
}

var otherGroups = []group{
	{"search", "Search"},
	{"generic", "Keys"},
	{"transactions", "Transactions"},
	{"scripting", "Scripts and functions"},
	{"pubsub", "Messages"},
	{"connection", "Connections"},
	{"server", "Server"},
	{"cluster", "Cluster"},
	{"sentinel", "Sentinel"},
}

func allGroups() []group {
	groups := slices.Clone(groupsOfTypes)
	for _, t := range registry.Types {
		groups = append(groups, group{t.Group, strings.ToUpper(t.Title[:1]) + t.Title[1:]})
	}
	return append(groups, otherGroups...)
}

// commandsPage returns docs/COMMANDS.md.
func commandsPage() ([]byte, error) {
	var b bytes.Buffer
	count := 0
	eachCommand(func(s *command.Spec) {
		if !s.Container() {
			count++
		}
	})
	fmt.Fprintf(&b, `# Commands

<!-- Generated from the command table by make docs. -->

redoubt answers %d commands, byte for byte as Redis 7.2 does unless a difference is noted. A command
that it [does not have](#what-redoubt-does-not-have) gets Redis's error for an unknown command.
"redoubt cli help COMMAND" and COMMAND DOCS give the syntax of each. [SEARCH.md](SEARCH.md) explains JSON and search.
INFO and HELLO report version 8.6.0, by which libraries choose their commands. The setting redis-version changes that.

- A **write** goes through the log; the reply means that a majority has it on disk.
- A **read** is linearizable on every node and does not go through the log.
- A command of the **session** is answered by the node that holds the connection. Scripts cannot call these
  commands, except ECHO, PING, SELECT and TIME.
  Redis allows some of them, such as INFO and PUBSUB. COMMAND INFO shows the flag noscript.

The cluster answers as one server. Keys, scripts, functions, users, messages and the settings of the cluster are
the same through every node. CLIENT LIST, CLIENT KILL, CLIENT UNBLOCK, PUBSUB and WAIT count the other nodes too.
These commands apply **only to the node that receives them**:

- its figures: INFO (also connected_clients), ROLE, TIME, SLOWLOG, LATENCY, ACL LOG, CONFIG RESETSTAT, and MEMORY except USAGE;
- its clients: MONITOR, CLIENT PAUSE, CLIENT UNPAUSE, and REDIRECT of CLIENT TRACKING;
- its process and files: SAVE, BGSAVE, BGREWRITEAOF, LASTSAVE, SHUTDOWN, CONFIG REWRITE, and CONFIG GET and SET for the settings of a node.

Any command may also be answered with CLUSTERDOWN, TRYAGAIN, LOADING, NOTEXECUTED, UNCERTAIN or MISCONF;
[CONSISTENCY.md](CONSISTENCY.md) says what they promise. Expiry follows the time of the log, on all nodes alike.
`, count)
	for _, g := range allGroups() {
		writeGroup(&b, g.name, g.title)
	}
	writeMissing(&b)
	return b.Bytes(), nil
}

// writeGroup lists the commands of Redis by class, with their differences. It describes only redoubt's own.
func writeGroup(b *bytes.Buffer, group, title string) {
	byClass, byDifference := map[command.Class][]string{}, map[string][]string{}
	var differences []string
	var own bytes.Buffer
	eachCommand(func(s *command.Spec) {
		name := "`" + strings.ToUpper(strings.ReplaceAll(s.Name, "|", " ")) + "`"
		switch {
		case s.Group != group, s.Container() && s.Arity != -1: // COMMAND alone is a command, too
		case strings.HasPrefix(s.Since, "redoubt"):
			fmt.Fprintf(&own, "| `%s` | %s | %s |\n",
				strings.ReplaceAll(s.Usage(), "|", `\|`), s.Class, strings.TrimSpace(s.Summary+" "+s.Differences))
		default:
			byClass[s.Class] = append(byClass[s.Class], name)
			if s.Differences != "" && byDifference[s.Differences] == nil {
				differences = append(differences, s.Differences)
			}
			byDifference[s.Differences] = append(byDifference[s.Differences], name)
		}
	})
	fmt.Fprintf(b, "\n## %s\n\n", title)
	for _, class := range slices.Sorted(maps.Keys(byClass)) {
		fmt.Fprintf(b, "- **%s:** %s\n", class, strings.Join(byClass[class], ", "))
	}
	if differences != nil {
		b.WriteString("\n| Command | Difference |\n|---|---|\n")
	}
	for _, text := range differences {
		fmt.Fprintf(b, "| %s | %s |\n", strings.Join(byDifference[text], ", "), text)
	}
	if own.Len() > 0 {
		fmt.Fprintf(b, "\n| Only in redoubt | Class | |\n|---|---|---|\n%s", own.Bytes())
	}
}

// eachCommand visits all commands. A container comes before its subcommands.
func eachCommand(visit func(*command.Spec)) {
	for _, s := range registry.Commands.Rows() {
		visit(s)
		for _, sub := range s.Subcommands {
			visit(sub)
		}
	}
}
