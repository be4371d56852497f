package config

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"redoubt/internal/typed"
)

// LoadAsRedis is Load for the command line of redis-server: an optional file, and then lines of that file as
// flags. "-" as the first or last argument reads such lines from stdin. All settings of redoubt work too.
//
// The defaults are then those of Redis: the data is in the working directory, and a single node listens on all
// addresses, in protected mode, and on no other port.
//
// In a container, the node also obeys the variables and files of the image that it replaces: see images.go.
func LoadAsRedis(args, environ []string, stdin io.Reader) (*Settings, error) {
	workDir, _ := os.Getwd() // without one, the node uses /data
	return container{workDir: workDir}.load(args, environ, stdin)
}

func (c container) load(args, environ []string, stdin io.Reader) (*Settings, error) {
	from := sources{environ: parseEnvironment(environ), asRedis: true}
	if !isInContainer(from.environ) {
		if err := from.addCommandLine(args, stdin); err != nil {
			return nil, err
		}
		s, err := from.read()
		if err != nil {
			return nil, err
		}
		return s, s.complete()
	}
	r, err := readImages(c, args, environ, isYes(newest("image-variables", from.environ)))
	if err := errors.Join(err, from.addCommandLine(r.args, stdin)); err != nil {
		return nil, err
	}
	r.addTo(&from)
	s, err := from.read()
	if err != nil {
		return nil, err
	}
	return s, r.complete(s)
}

func (from *sources) addCommandLine(args []string, stdin io.Reader) error {
	if last := len(args) - 1; last >= 0 && (args[0] == "-" || args[last] == "-") {
		text, err := io.ReadAll(typed.NewReader(stdin))
		if err != nil {
			return fmt.Errorf("reading the settings from standard input: %w", err)
		}
		from.stdin = string(text)
		if args[0] == "-" {
			args = args[1:]
		} else {
			args = args[:last]
		}
	}
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		from.flags, args = []assignment{flagAssignment("config", args[0])}, args[1:]
	}
	flags, err := parseFlagsOfRedis(args)
	from.flags = append(from.flags, flags...)
	return err
}

func parseFlagsOfRedis(args []string) (flags []assignment, err error) {
	for len(args) > 0 {
		words, rest, err := cutFlag(args)
		if err != nil {
			return nil, err
		}
		a, err := assignmentOf(words, "flag", "--"+words[0])
		if err != nil {
			return nil, err
		}
		flags, args = append(flags, a), rest
	}
	return flags, nil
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
