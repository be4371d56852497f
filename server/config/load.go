package config

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"redoubt/fsm/acl"
	"redoubt/internal/cli"
)

// Load reads and checks the settings. A flag has priority over the environment, then come the file of
// --config and the default. environ has the format of os.Environ. The error is cli.ErrHelp if the user
// asks for help.
func Load(args, environ []string) (*Settings, error) {
	s, err := Read(args, environ)
	if err != nil {
		return nil, err
	}
	return s, s.complete()
}

// complete derives the other values, and checks all.
func (s *Settings) complete() error {
	if err := s.derive(); err != nil {
		return err
	}
	return s.check()
}

// Read returns the settings without derived values. They may contradict each other.
func Read(args, environ []string) (*Settings, error) {
	flags, err := parseFlags(args)
	if err != nil {
		return nil, err
	}
	return sources{environ: parseEnvironment(environ), flags: flags}.read()
}

// sources are the places at which a user gives settings, with the lowest priority first. The file of --config
// comes after the defaults.
type sources struct {
	defaults []assignment // of a container
	stdin    string       // in the format of the file
	environ  []assignment
	flags    []assignment

	asRedis bool
}

// read reports all wrong values together.
func (from sources) read() (*Settings, error) {
	s, given := Default(), slices.Concat(from.environ, from.flags)
	s.AsRedis = from.asRedis
	if s.AsRedis {
		s.DataDir = "."
	}
	var errs []error
	if isInContainer(given) {
		errs = append(errs, s.assignAll(defaultsOfContainers()), s.assignAll(from.defaults))
	}
	if path := newest("config", given); path != "" {
		text, err := s.readFile(path)
		if err != nil {
			return nil, fmt.Errorf("reading the file of --config: %w", err)
		}
		errs = append(errs, s.ApplyFile(path, string(text)))
	}
	errs = append(errs, s.ApplyFile("standard input", from.stdin), s.assignAll(given))
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	return &s, nil
}

// newest returns the last value that the lists have for a name, or "".
func newest(name string, lists ...[]assignment) (value string) {
	for _, a := range slices.Concat(lists...) {
		if a.name == name {
			value = a.value
		}
	}
	return value
}

func isInContainer(given []assignment) bool {
	return strings.EqualFold(newest("defaults", given), InContainer)
}

// defaultsOfContainers are those of Redis's image. Nobody reaches a port of a container unless it is published.
func defaultsOfContainers() (all []assignment) {
	for _, pair := range [][2]string{{"data-dir", containerDataDir}, {"addr", ":6379"}, {"protected-mode", "no"}} {
		all = append(all, assignment{name: pair[0], value: pair[1], origin: originContainer})
	}
	return all
}

func (s *Settings) assignAll(all []assignment) error {
	var errs []error
	for _, a := range all {
		errs = append(errs, s.assign(a))
	}
	return errors.Join(errs...)
}

// assignment is one value from one source.
type assignment struct {
	name, value, origin string
	label               string   // name of the setting in this source, for errors
	arguments           []string // of loadmodule, whose value is the file
}

func (s *Settings) assign(a assignment) error {
	switch a.name {
	case "user":
		s.userLines = append(s.userLines, acl.HashPasswordsOfLine([]byte("user "+a.value)))
		return nil
	case "include":
		return s.include(a)
	case "loadmodule":
		return s.loadModule(a)
	}
	a.name, a.value = fromValkey(a.name, a.value)
	row, ok := Find(a.name)
	if !ok {
		return s.assignOfRedis(a)
	}
	if s.AsRedis {
		a.value = row.withinMaximum(a.value)
	}
	if err := s.Set(row, a.value); err != nil {
		return fmt.Errorf("%s: %w", a.label, err)
	}
	s.origins[a.name] = a.origin
	return nil
}

// noSuchSetting names a setting that the user may have meant.
func noSuchSetting(label, name string) error {
	if hint, ok := directives[name]; ok {
		return fmt.Errorf("%s: no such setting; %s", label, hint)
	}
	return fmt.Errorf("%s: no such setting%s", label, cli.Suggest(new(Settings), name))
}

func flagAssignment(name, value string) assignment {
	return assignment{name: name, value: value, origin: "flag", label: "--" + name}
}

// cutFlagsOfRedis removes the flags that are no fields of Settings or that take several words. As in
// redis-server, their values end before the next flag.
func cutFlagsOfRedis(args []string) (cut []assignment, rest []string, err error) {
	for len(args) > 0 {
		end := 1
		for end < len(args) && !strings.HasPrefix(args[end], "--") {
			end++
		}
		flag, value, hasValue := strings.Cut(args[0], "=")
		name, isFlag := strings.CutPrefix(flag, "--")
		words := args[1:end]
		if hasValue {
			words = append([]string{value}, words...)
		}
		switch _, isRow := Find(name); {
		case !isFlag || !exists(name) || isRow && !takesList(name):
			rest = append(rest, args[:end]...)
		case len(words) != 1 && !takesList(name):
			return nil, nil, fmt.Errorf("%s takes one value, not %d", flag, len(words))
		case name == "loadmodule" && len(words) > 0:
			a := flagAssignment(name, words[0])
			a.arguments = words[1:]
			cut = append(cut, a)
		default:
			cut = append(cut, flagAssignment(name, strings.Join(words, " ")))
		}
		args = args[end:]
	}
	return cut, rest, nil
}

func parseFlags(args []string) (all []assignment, err error) {
	ofRedis, args, err := cutFlagsOfRedis(args)
	if err != nil {
		return nil, err
	}
	err = cli.Each(new(Settings), args, func(name, value string) { all = append(all, flagAssignment(name, value)) })
	unknown, ok := errors.AsType[*cli.UnknownError](err)
	if !ok {
		return append(all, ofRedis...), err
	}
	if name, isFlag := strings.CutPrefix(unknown.Arg, "--"); isFlag {
		return nil, noSuchSetting(unknown.Arg, name)
	}
	return nil, fmt.Errorf("unexpected argument %q: settings are written --name value%s", unknown.Arg, unknown.Hint)
}

// EnvPrefix begins the names of all environment variables of the program.
const EnvPrefix = "REDOUBT_"

// EnvName returns the environment variable of a setting.
func EnvName(name string) string {
	return EnvPrefix + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// kubernetesVariable matches variables that Kubernetes sets in every container if the name of a
// Service begins with redoubt.
var kubernetesVariable = regexp.MustCompile(
	`^REDOUBT(_\w+)?_(SERVICE_HOST|SERVICE_PORT\w*|PORT_\d+_(TCP|UDP)\w*)=|^REDOUBT(_\w+)?_PORT=(tcp|udp)://`)

// isForTools reports whether only other subcommands read this variable. In a pod, they share the environment of
// the node.
func isForTools(key string) bool {
	return key == EnvName("user") || key == EnvName("password") || key == EnvName("follow-to")
}

func parseEnvironment(environ []string) (all []assignment) {
	for _, variable := range environ {
		key, value, _ := strings.Cut(variable, "=")
		rest, ok := strings.CutPrefix(key, EnvPrefix)
		if !ok || isForTools(key) || kubernetesVariable.MatchString(variable) {
			continue
		}
		name := strings.ToLower(strings.ReplaceAll(rest, "_", "-"))
		all = append(all, assignment{
			name:   name,
			value:  value,
			origin: "environment",
			label:  "environment variable " + key,
		})
	}
	return all
}

const (
	originDefault   = "default"
	originDerived   = "derived"
	originContainer = "container"
)

// Origin returns the source of a setting: "default", "derived", "container", "flag", "environment",
// "environment NAME" for a variable of another image, "file NAME:LINE", or "file NAME" for a secret in a
// file of its own.
func (s *Settings) Origin(name string) string { return cmp.Or(s.origins[name], originDefault) }

// Given reports whether the user set the value.
func (s *Settings) Given(name string) bool {
	return s.Origin(name) != originDefault && s.Origin(name) != originDerived
}

// Derives reports whether the program chooses the value, because the user did not. It notes this
// as the source of the value.
func (s *Settings) Derives(name string) bool {
	if s.Given(name) {
		return false
	}
	s.origins[name] = originDerived
	return true
}

// Show lists all settings and the given parameters of Redis with their values and sources, but
// without secrets.
func (s *Settings) Show(w io.Writer) {
	show := func(name, text string) {
		switch {
		case !IsPublic(name) && text != "":
			text = "(set)"
		case text == "" || strings.ContainsAny(text, " \t\"'"):
			text = fmt.Sprintf("%q", text)
		}
		fmt.Fprintf(w, "%-27s %-24s %s\n", name, text, s.Origin(name))
	}
	for _, row := range Rows() {
		show(row.Name, s.Text(row))
	}
	for _, name := range slices.Sorted(maps.Keys(s.ofRedis)) {
		show(name, s.ofRedis[name])
	}
	for _, name := range slices.Sorted(maps.Keys(s.ofCluster)) {
		show(name, s.ofCluster[name])
	}
}
