package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// stage is the last stage of the Dockerfile.
type stage struct {
	config v1.Config
	trees  []tree
}

// tree is a directory of files.sh that the stage copies to its root.
type tree struct {
	name     string
	uid, gid int // of all its files
}

var copyArguments = regexp.MustCompile(`^--from=build (?:--chown=(\d+):(\d+) )?/image/(\w+) /$`)

func parseDockerfile(text string) (*stage, error) {
	_, last, found := strings.Cut(text, "\nFROM scratch\n")
	if !found {
		return nil, errors.New("there is no stage FROM scratch")
	}
	s := new(stage)
	for line := range strings.Lines(last) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		if err := s.apply(line); err != nil {
			return nil, fmt.Errorf("%s: %w", line, err)
		}
	}
	return s, nil
}

func (s *stage) apply(line string) error {
	instruction, rest, _ := strings.Cut(line, " ")
	if plain, _, _ := strings.Cut(rest, `["`); strings.ContainsAny(plain, `"'$\`) {
		return errors.New("quotes, variables and continued lines are not supported")
	}
	c := &s.config
	switch instruction {
	case "COPY":
		m := copyArguments.FindStringSubmatch(rest)
		if m == nil {
			return errors.New("only a directory of /image can be copied, and only to /")
		}
		uid, _ := strconv.Atoi(m[1]) // without --chown it is root
		gid, _ := strconv.Atoi(m[2])
		s.trees = append(s.trees, tree{m[3], uid, gid})
	case "WORKDIR":
		c.WorkingDir = rest
	case "STOPSIGNAL":
		c.StopSignal = rest
	case "ENV":
		c.Env = append(c.Env, strings.Fields(rest)...)
	case "VOLUME":
		c.Volumes = addAll(c.Volumes, rest, "")
	case "EXPOSE":
		c.ExposedPorts = addAll(c.ExposedPorts, rest, "/tcp")
	case "ENTRYPOINT":
		return json.Unmarshal([]byte(rest), &c.Entrypoint)
	case "HEALTHCHECK":
		c.Healthcheck = new(v1.HealthConfig)
		return parseHealthcheck(c.Healthcheck, rest)
	default:
		return errors.New("this instruction is not supported")
	}
	return nil
}

func addAll(set map[string]struct{}, words, suffix string) map[string]struct{} {
	if set == nil {
		set = map[string]struct{}{}
	}
	for word := range strings.FieldsSeq(words) {
		set[word+suffix] = struct{}{}
	}
	return set
}

func parseHealthcheck(h *v1.HealthConfig, text string) error {
	options, command, _ := strings.Cut(text, "CMD ")
	flags := flag.NewFlagSet("HEALTHCHECK", flag.ContinueOnError)
	flags.DurationVar(&h.Interval, "interval", 0, "")
	flags.DurationVar(&h.Timeout, "timeout", 0, "")
	flags.DurationVar(&h.StartPeriod, "start-period", 0, "")
	var words []string
	err := errors.Join(flags.Parse(strings.Fields(options)), json.Unmarshal([]byte(command), &words))
	h.Test = append([]string{"CMD"}, words...)
	return err
}
