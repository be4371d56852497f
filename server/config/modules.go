package config

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"redoubt/fsm/registry"
)

// redoubt loads no code. But it has the commands of some modules of Redis, so loadmodule may name their files.

// modulesByFile has the names of registry.Modules by those of their files, without "lib" and ".so".
var modulesByFile = map[string]string{"rejson": "ReJSON", "redisearch": "search", "redisbloom": "bf"}

// bundledModules are those that redoubt lacks, and that the images of Redis 8 and Redis Stack load without being asked.
// So their names on a command line do not show that an application needs them.
var bundledModules = []string{
	"/usr/local/lib/redis/modules/redistimeseries.so",
	"/opt/redis-stack/lib/redistimeseries.so",
	"/opt/redis-stack/lib/rediscompat.so",
	"/opt/redis-stack/lib/redisgears.so",
}

// loadModule takes the file of a module. The arguments of the module have no effect.
func (s *Settings) loadModule(file, label string) error {
	name := strings.TrimSuffix(strings.TrimPrefix(path.Base(file), "lib"), ".so")
	switch module := modulesByFile[name]; {
	case slices.Contains(registry.Modules(), module):
		s.notes = append(s.notes, fmt.Sprintf("loadmodule %s has no effect: the module %s is built in", file, module))
	case slices.Contains(bundledModules, path.Clean(file)):
		s.notes = append(s.notes, fmt.Sprintf("loadmodule %s has no effect: redoubt lacks its commands", file))
	default:
		return fmt.Errorf("%s: redoubt has no modules besides the built-in JSON, search and filters: "+
			"remove %s if the application does not need it", label, file)
	}
	return nil
}
