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
var modulesByFile = map[string]string{
	"rejson": "ReJSON", "redisearch": "search", "redisbloom": "bf", "redistimeseries": "timeseries",
}

// bundledModules are those that redoubt lacks, and that the image of Redis Stack loads without being asked.
// So their names on a command line do not show that an application needs them.
var bundledModules = []string{
	"/opt/redis-stack/lib/rediscompat.so",
	"/opt/redis-stack/lib/redisgears.so",
}

// loadModule takes the file of a module, and its arguments.
func (s *Settings) loadModule(a assignment) error {
	file := a.value
	name := strings.TrimSuffix(strings.TrimPrefix(path.Base(file), "lib"), ".so")
	switch module := modulesByFile[name]; {
	case slices.Contains(registry.Modules(), module):
		s.notes = append(s.notes, fmt.Sprintf("loadmodule %s loads nothing: the module %s is built in", file, module))
		return s.assignOptions(module, a)
	case slices.Contains(bundledModules, path.Clean(file)):
		s.notes = append(s.notes, fmt.Sprintf("loadmodule %s has no effect: redoubt lacks its commands", file))
	default:
		return fmt.Errorf("%s: redoubt has no modules besides the built-in JSON, search, filters and time series: "+
			"remove %s if the application does not need it", a.label, file)
	}
	return nil
}

// assignOptions gives each argument of a module to its parameter.
func (s *Settings) assignOptions(module string, a assignment) error {
	for words := a.arguments; len(words) > 0; {
		name := strings.ToUpper(words[0])
		if values, isRetired := retiredOptions[name]; isRetired {
			words = words[min(1+values, len(words)):]
			continue
		}
		option, found := FindOption(module, name)
		if !found {
			return fmt.Errorf("%s: the module %s has no option %.50s", a.label, module, words[0])
		}
		value, rest, ok := option.CutValue(words[1:])
		if !ok {
			return fmt.Errorf("%s: %s needs a value", a.label, name)
		}
		err := s.assign(assignment{name: option.Parameter, value: value, origin: a.origin, label: a.label + " " + name})
		if err != nil {
			return err
		}
		words = rest
	}
	return nil
}
