package check

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"redoubt/fsm/acl"
	"redoubt/fsm/registry"
	"redoubt/server/config"
)

func (c *checker) checkSettings() {
	values := map[string]string{}
	if policy := c.info["maxmemory_policy"]; policy != "" { // also a server that hides CONFIG shows it
		values["maxmemory-policy"] = policy
	}
	reply, _ := c.read("The settings", "CONFIG", "GET", "*")
	for pair := range slices.Chunk(reply.Array, 2) {
		values[pair[0].Str] = pair[len(pair)-1].Str
	}
	hasIndexes := c.countIndexes() > 0
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if strings.HasPrefix(name, "search-") && !hasIndexes { // Redis 8 has them without being asked
			continue
		}
		subject := name
		if config.IsPublic(name) {
			subject = fmt.Sprintf("%s %.100q", name, values[name])
		}
		switch verdict, why := config.Compare(name, values[name]); verdict {
		case config.Fits:
		case config.Refused:
			c.add(Fails, "setting", subject, why)
		case config.Ignored:
			c.add(Note, "setting", subject, why)
		case config.MustBeSet:
			c.Node.Settings[name] = values[name]
		}
	}
}

func (c *checker) countIndexes() int {
	reply := c.askAll([]string{"FT._LIST"})[0]
	if len(reply.Array) > 0 {
		c.missed("The options of the search indexes, and the queries. redoubt import names an index that it refuses.")
	} else if !strings.Contains(reply.Str, "unknown command") {
		c.isAnswer("The search indexes", reply)
	}
	return len(reply.Array)
}

func (c *checker) checkUsers() {
	reply, _ := c.read("The users", "ACL", "LIST")
	for _, line := range reply.Array {
		name, _, _ := strings.Cut(strings.TrimPrefix(line.Str, "user "), " ")
		if _, err := config.ParseUsers([][]byte{[]byte(line.Str)}, acl.Options{}); err != nil {
			c.add(Fails, "user", fmt.Sprintf("%.100q", name),
				fmt.Sprintf("redoubt refuses its rules (%.300s). Change them, and then create the user.", err))
		}
		if name != "default" {
			c.Node.Users = append(c.Node.Users, name)
		}
	}
}

// checkModules leaves out the parts of a server that only have the form of a module. No file was loaded for them.
func (c *checker) checkModules() {
	reply, _ := c.read("The modules", "MODULE", "LIST")
	for _, module := range reply.Array {
		name, _ := field(module, "name")
		path, showsPath := field(module, "path")
		isPartOfServer := showsPath && !strings.ContainsAny(path.Str, "./")
		if !isPartOfServer && !slices.Contains(registry.Modules(), name.Str) {
			c.add(Differs, "module", fmt.Sprintf("%.100q", name.Str), "A node loads no modules: "+
				"remove its loadmodule. Its commands and keys that redoubt lacks are findings of their own.")
		}
	}
}
