package config

import (
	"fmt"
	"io"
	"strings"
)

// LoadAsRedis is Load for the command line of redis-server: an optional file, and then lines of that file as
// flags. "-" as the first or last argument reads such lines from stdin. All settings of redoubt work too.
//
// The defaults are then those of Redis: the data is in the working directory, and a single node listens on all
// addresses, in protected mode, and on no other port.
func LoadAsRedis(args, environ []string, stdin io.Reader) (*Settings, error) {
	var sources sources
	if last := len(args) - 1; last >= 0 && (args[0] == "-" || args[last] == "-") {
		text, err := io.ReadAll(stdin)
		if err != nil {
			return nil, fmt.Errorf("reading the settings from standard input: %w", err)
		}
		sources.stdin = string(text)
		if args[0] == "-" {
			args = args[1:]
		} else {
			args = args[:last]
		}
	}
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		sources.flags, args = []assignment{flagAssignment("config", args[0])}, args[1:]
	}
	for len(args) > 0 {
		words, rest, err := cutFlag(args)
		if err != nil {
			return nil, err
		}
		a, err := assignmentOf(words, "flag", "--"+words[0])
		if err != nil {
			return nil, err
		}
		sources.flags, args = append(sources.flags, a), rest
	}
	sources.environ, sources.asRedis = parseEnvironment(environ), true
	s, err := sources.read()
	if err != nil {
		return nil, err
	}
	return s, s.complete()
}

// cutFlag returns the name and the values of the first flag. As in redis-server, one argument may have both, and
// the argument after a name is a value even if it begins with two dashes. Only --save may have no value.
func cutFlag(args []string) (words, rest []string, err error) {
	flag, ok := strings.CutPrefix(args[0], "--")
	if !ok {
		return nil, nil, fmt.Errorf("unexpected argument %.20q: settings are written --name value", args[0])
	}
	if name, value, ok := strings.Cut(flag, "="); ok && !strings.ContainsAny(name, " \t") {
		words = []string{name, value}
	} else if words, err = splitWords(flag); err != nil || len(words) == 0 {
		return nil, nil, fmt.Errorf("the flag after --%s cannot be read", strings.Fields(flag + " ?")[0])
	}
	isSave := strings.EqualFold(words[0], "save")
	for rest = args[1:]; len(rest) > 0; rest = rest[1:] {
		if strings.HasPrefix(rest[0], "--") && (len(words) > 1 || isSave) {
			break
		}
		words = append(words, rest[0])
	}
	if isSave && len(words) == 1 {
		words = append(words, "")
	}
	if isSave && words[1] == `""` { // from a list in YAML
		words[1] = ""
	}
	return words, rest, nil
}
