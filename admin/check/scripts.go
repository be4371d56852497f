package check

import (
	"fmt"
	"regexp"
	"strings"

	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/fsm/script"
)

func (c *checker) checkFunctions() {
	major, _, _ := strings.Cut(c.info["redis_version"], ".")
	if number(major) < 7 || c.info["number_of_libraries"] == "0" {
		return
	}
	reply, _ := c.read("The functions", "FUNCTION", "LIST", "WITHCODE")
	for _, library := range reply.Array {
		name, _ := field(library, "library_name")
		code, _ := field(library, "library_code")
		subject := fmt.Sprintf("%.100q", name.Str)
		if _, err := script.New(script.Limits{}).Load([]byte(code.Str)); err != nil {
			c.add(Fails, "library", subject, fmt.Sprintf("redoubt cannot load it (%.300s). Change its code.", err))
		}
		c.checkCalls("library", subject, code.Str)
	}
}

// checkScripts reads those in SLOWLOG, because no command lists scripts. The log has the beginning of a text of EVAL.
// For the name in EVALSHA, Valkey shows the text.
func (c *checker) checkScripts() {
	if c.info["number_of_cached_scripts"] == "0" {
		return
	}
	c.missed("The texts of scripts, except for what SLOWLOG shows. Here a script cannot call INFO, PUBSUB " +
		"or other commands of the session: search your scripts for them.")
	const argsAt = 3
	reply, _ := c.read("The scripts in SLOWLOG", "SLOWLOG", "GET", "128")
	for _, entry := range reply.Array {
		if len(entry.Array) <= argsAt || len(entry.Array[argsAt].Array) < 2 {
			continue
		}
		args := entry.Array[argsAt].Array
		switch name, text := strings.ToUpper(args[0].Str), args[1].Str; {
		case strings.HasPrefix(name, "EVALSHA"):
			c.checkCalls("script", fmt.Sprintf("%.40q", text), c.askAll([]string{"SCRIPT", "SHOW", text})[0].Str)
		case strings.HasPrefix(name, "EVAL"):
			c.checkCalls("script", fmt.Sprintf("%.40q", text), text)
		}
	}
}

// literalCall finds the name of a command, and the next argument if that is a word.
var literalCall = regexp.MustCompile(`\b(?:redis|server)\.p?call\s*\(\s*['"]([\w.-]+)['"]\s*(?:,\s*['"]([\w-]+)['"])?`)

// checkCalls also finds the calls in branches that have not run yet.
func (c *checker) checkCalls(kind, subject, code string) {
	for _, call := range literalCall.FindAllStringSubmatch(code, -1) {
		name, spec := call[1], registry.Commands.Lookup([]byte(call[1]))
		if spec != nil && spec.Container() {
			if call[2] == "" {
				continue
			}
			name, spec = name+" "+call[2], spec.Subcommand([]byte(call[2]))
		}
		switch {
		case spec == nil:
			c.add(Fails, kind, subject, "It calls "+spoken(name)+", which redoubt does not have. Change its code.")
		case spec.Class == command.Session && !spec.InScripts && spec.Flags&command.FlagNoScript == 0:
			c.add(Fails, kind, subject, "It calls "+spoken(name)+", which scripts cannot call here. "+
				"Let the client send that command, and pass the result as an argument.")
		}
	}
}
