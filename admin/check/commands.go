package check

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/internal/humanize"
	"redoubt/server/config"
)

// checkUsedCommands reads the statistics. They include the commands that scripts have called.
func (c *checker) checkUsedCommands() {
	for _, title := range slices.Sorted(maps.Keys(c.info)) {
		name, isCommand := strings.CutPrefix(strings.ToLower(title), "cmdstat_")
		calls := numberIn(c.info[title], "calls") - numberIn(c.info[title], "failed_calls")
		if !isCommand || calls <= 0 { // a command that always fails there is no loss
			continue
		}
		c.Commands++
		subject := fmt.Sprintf("%s (%s)", spoken(name), humanize.Count(calls, "call"))
		switch spec := registry.Commands.LookupFullName([]byte(name)); {
		case spec == nil && isOfNoClient(name):
		case spec == nil:
			c.add(Fails, "command", subject,
				"redoubt does not have it: change the clients that send it."+whyMissing(name))
		case spec.Differences == "":
		case differsInUsualCalls(spec):
			c.add(Differs, "command", subject, spec.Differences)
		default:
			c.add(Note, "command", subject, spec.Differences)
		}
	}
	if c.Commands == 0 {
		c.missed("The commands of the clients: INFO has no statistics of them.")
		return
	}
	uptime := humanize.Duration(time.Duration(number(c.info["uptime_in_seconds"])) * time.Second)
	c.missed("The options of commands, and commands from before the start (%s ago) or CONFIG RESETSTAT.", uptime)
}

// isOfNoClient is true for what the module for search sends to itself, such as _FT.SEARCH, and for the only command of
// an earlier check that redoubt lacks.
func isOfNoClient(name string) bool { return strings.HasPrefix(name, "_") || name == "script|show" }

// differsInUsualCalls separates two kinds of Differences. A command that controls the server, or shows how it tracks
// accesses, meets another design here. Commands on data differ only in rare cases, which statistics do not show.
func differsInUsualCalls(spec *command.Spec) bool {
	controlsServer := spec.Class == command.Session && spec.Flags&command.FlagAdmin != 0 && !spec.OnlyReports
	return controlsServer && spec.Name != "config|set" || spec.ShowsAccesses // checkSettings judges what was set
}

// checkHiddenCommands finds the effect of rename-command, which CONFIG GET does not show.
func (c *checker) checkHiddenCommands() {
	const oldestVersion = "5" // that redoubt import reads
	var names []string
	for _, spec := range registry.Commands.Rows() {
		// Before Redis 7, COMMAND does not know QUIT.
		isOfEachServer := spec.Group != "sentinel" && spec.Name != "quit" && !strings.Contains(spec.Name, ".")
		if isOfEachServer && spec.Since != "" && spec.Since < oldestVersion {
			names = append(names, spec.Name)
		}
	}
	reply, _ := c.read("Renamed commands", append([]string{"COMMAND", "INFO"}, names...)...)
	_, why := config.Compare("rename-command", "")
	for i, row := range reply.Array[:min(len(reply.Array), len(names))] {
		if row.Null {
			c.add(Differs, "command", spoken(names[i]), "It is renamed or removed there, but not here. "+why)
		}
	}
}

// spoken returns the name of a command as a user types it.
func spoken(name string) string { return strings.ToUpper(strings.ReplaceAll(name, "|", " ")) }
