package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"

	"redoubt/config"
	"redoubt/raft"
	"redoubt/secure"
)

// Config has the settings of `redoubt serve`, read and checked, and what follows from them.
type Config struct {
	config.Settings

	// Bootstrap is the configuration with which an empty data directory starts: the members of
	// --cluster, or only this node. It is empty if the node joins a cluster.
	Bootstrap raft.Configuration
	// Listed has the members of --cluster, even if this node is not one of them.
	Listed raft.Configuration
	// Self is this node with the addresses that others use.
	Self raft.Member

	certificates *secure.Certificates // nil: no port uses TLS
	origins      map[string]string    // name of a setting → source of its value
	joinedLevel  uint64               // see replica.Config
}

// heartbeatTicks is the number of ticks of the core per heartbeat. With three, election timeouts
// can have enough different values.
const heartbeatTicks = 3

// Tick is the time between two ticks of the core.
func (c *Config) Tick() time.Duration { return c.Heartbeat / heartbeatTicks }

// ElectionTicks is the election timeout in ticks, rounded up.
func (c *Config) ElectionTicks() int {
	return int((c.ElectionTimeout + c.Tick() - 1) / c.Tick())
}

// Origin returns the source of a setting: "default", "derived", "flag", "environment", "file
// NAME:LINE", or "file NAME" for a secret in a file of its own.
func (c *Config) Origin(name string) string {
	if o := c.origins[name]; o != "" {
		return o
	}
	return originDefault
}

const (
	originDefault     = "default"
	originDerived     = "derived"
	originFlag        = "flag"
	originEnvironment = "environment"
)

// given reports whether the user set the value.
func (c *Config) given(name string) bool {
	o := c.Origin(name)
	return o != originDefault && o != originDerived
}

// errHelp is returned by loadConfig when --help is among the arguments.
var errHelp = errors.New("help requested")

// loadConfig reads and checks the settings. A flag has priority over the environment, then come the
// file of --config and the default. environ has the format of os.Environ.
func loadConfig(args, environ []string) (*Config, error) {
	c, err := readSettings(args, environ)
	if err != nil {
		return nil, err
	}
	if err := c.derive(); err != nil {
		return nil, err
	}
	return c, c.check()
}

// readSettings returns the settings without derived values. They may contradict each other.
func readSettings(args, environ []string) (*Config, error) {
	flags, err := parseFlags(args)
	if err != nil {
		return nil, err
	}
	env, err := parseEnvironment(environ)
	if err != nil {
		return nil, err
	}
	c := defaults()
	var file []assignment
	if path := lastValue("config", env, flags); path != "" {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("reading the file of --config: %w", err)
		}
		if file, err = parseFile(path, string(text)); err != nil {
			return nil, err
		}
	}
	for _, source := range [][]assignment{file, env, flags} {
		for _, a := range source {
			if err := c.assign(a); err != nil {
				return nil, err
			}
		}
	}
	return c, nil
}

func defaults() *Config {
	return &Config{Settings: config.Default(), origins: map[string]string{}}
}

// assignment is one value from one source.
type assignment struct {
	name, value, origin string
	label               string // name of the setting in this source, for errors
}

func (c *Config) assign(a assignment) error {
	s, ok := c.Row(a.name)
	if !ok {
		return fmt.Errorf("%s: no such setting%s", a.label, suggestion(a.name))
	}
	if err := s.Value.Set(a.value); err != nil {
		return fmt.Errorf("%s: %w", a.label, err)
	}
	c.origins[s.Name] = a.origin
	return nil
}

func lastValue(name string, sources ...[]assignment) string {
	var v string
	for _, source := range sources {
		for _, a := range source {
			if a.name == name {
				v = a.value
			}
		}
	}
	return v
}

// parseFlags reads --name value and --name=value. A yes|no setting without a value means yes. If a
// flag appears twice, the last one counts.
func parseFlags(args []string) ([]assignment, error) {
	var out []assignment
	for i := 0; i < len(args); i++ {
		arg := args[i]
		if arg == "--help" || arg == "-h" {
			return nil, errHelp
		}
		name, isFlag := strings.CutPrefix(arg, "--")
		if !isFlag {
			hint := ""
			if n := strings.TrimLeft(arg, "-"); n != arg {
				hint = "; did you mean --" + n + "?"
			}
			return nil, fmt.Errorf("unexpected argument %q: settings are written --name value%s", arg, hint)
		}
		name, value, hasValue := strings.Cut(name, "=")
		s, ok := new(config.Settings).Row(name)
		if !ok {
			return nil, fmt.Errorf("--%s: no such setting%s", name, suggestion(name))
		}
		switch more := i+1 < len(args) && !strings.HasPrefix(args[i+1], "--"); {
		case hasValue:
		case more:
			i++
			value = args[i]
		case s.Value.IsSwitch():
			value = "yes"
		default:
			return nil, fmt.Errorf("--%s needs a value: --%s %s", name, name, s.Value.Shape)
		}
		out = append(out, assignment{name: name, value: value, origin: originFlag, label: "--" + name})
	}
	return out, nil
}

const envPrefix = "REDOUBT_"

// envName returns the environment variable of a setting.
func envName(name string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// kubernetesVariable matches variables that Kubernetes sets in every container if the name of a
// Service begins with redoubt.
var kubernetesVariable = regexp.MustCompile(`^REDOUBT(_\w+)?_(SERVICE_HOST|SERVICE_PORT\w*|PORT_\d+_(TCP|UDP)\w*)=|^REDOUBT(_\w+)?_PORT=(tcp|udp)://`)

func parseEnvironment(environ []string) ([]assignment, error) {
	var out []assignment
	for _, kv := range environ {
		key, value, _ := strings.Cut(kv, "=")
		rest, ok := strings.CutPrefix(key, envPrefix)
		if !ok || key == envPassword || kubernetesVariable.MatchString(kv) {
			continue
		}
		name := strings.ToLower(strings.ReplaceAll(rest, "_", "-"))
		if _, ok := new(config.Settings).Row(name); !ok {
			return nil, fmt.Errorf("environment variable %s: no such setting%s", key, suggestion(name))
		}
		out = append(out, assignment{name: name, value: value, origin: originEnvironment, label: "environment variable " + key})
	}
	return out, nil
}
