package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// imageReader finds out what the variables and files of other images mean for a node in a container.
type imageReader struct {
	container
	asScript bool              // the setting image-variables
	environ  map[string]string // without the variables that say nothing
	blank    []string          // the names of those
	args     []string          // the command line, without the flags that only another server has

	defaults  []assignment // they lose against the file of the user
	flags     []assignment // they come after the command line
	files     []assignment // they stand in for the file of the user
	denied    []string     // commands
	namedDirs []string
	inUse     []image  // those of which a variable is set
	guessed   []string // variables that are obeyed, although they may be meant for another program
	doubts    []string // about the files of variables

	current string          // the variable that is being applied
	wasRead map[string]bool // by name of a variable
	errs    []error
}

func readImages(c container, args, environ []string, asScript bool) (*imageReader, error) {
	r := &imageReader{
		container: c, asScript: asScript, args: args, environ: map[string]string{}, wasRead: map[string]bool{},
	}
	for _, variable := range environ {
		// Kubernetes sets variables such as REDIS_TLS_PORT=tcp://… for a Service. Laravel writes null for "none".
		name, value, _ := strings.Cut(variable, "=")
		if value != "" && value != "null" && !strings.HasPrefix(value, "tcp://") {
			r.environ[name] = value
		} else {
			r.blank = append(r.blank, name)
		}
	}
	for _, i := range images() {
		if !i.needsScript || asScript || r.hasVolumeOf(i) {
			r.read(i)
		}
	}
	return r, errors.Join(r.errs...)
}

func (r *imageReader) read(i image) {
	r.cutOwnFlags(i)
	isInUse := false
	for _, v := range i.variables {
		if r.wasRead[v.name] { // several images have it
			continue
		}
		value := r.lookUp(v.name)
		if value == "" {
			continue
		}
		r.current, isInUse = v.name, true
		if err := v.apply(r, value); err != nil {
			r.errs = append(r.errs, fmt.Errorf("environment variable %s: %w", v.name, err))
		}
		if i.needsScript && !r.hasVolumeOf(i) {
			r.guessed = append(r.guessed, v.name)
		}
	}
	if isInUse {
		r.inUse = append(r.inUse, i)
	}
	for _, name := range r.unread() {
		if i.flagPrefix != "" && strings.HasPrefix(name, i.flagPrefix) {
			r.errs = append(r.errs, fmt.Errorf("environment variable %s: redoubt has no such setting: remove it", name))
		}
	}
	r.findFiles(i)
}

// cutOwnFlags turns the flags that only the server of this image has into its variables.
func (r *imageReader) cutOwnFlags(i image) {
	var rest []string
	for at := 0; at < len(r.args); at++ {
		flag, value, hasValue := strings.Cut(r.args[at], "=")
		name, isFlag := strings.CutPrefix(flag, "--")
		isKnown := slices.ContainsFunc(i.variables, func(v variable) bool { return v.name == i.flagPrefix+name })
		if i.flagPrefix == "" || !isFlag || !isKnown || exists(name) {
			rest = append(rest, r.args[at])
			continue
		}
		if !hasValue && at+1 < len(r.args) && !strings.HasPrefix(r.args[at+1], "-") {
			at++
			value = r.args[at]
		}
		r.environ[i.flagPrefix+name] = cmp.Or(value, "true")
	}
	r.args = rest
}

func (r *imageReader) findFiles(i image) {
	for _, path := range i.files {
		if !r.has(path) {
			continue
		}
		r.files = append(r.files, assignment{name: "include", value: r.onHost(path), label: path})
		for _, pair := range i.afterFile {
			r.files = append(r.files, assignment{name: pair[0], value: pair[1], origin: originContainer})
		}
	}
}

// lookUp returns the value of a variable, or of the file that NAME_FILE names. It is "" if there is none.
func (r *imageReader) lookUp(name string) string {
	value := r.environ[name]
	if path := r.environ[name+"_FILE"]; path != "" {
		text, err := r.readFile(path)
		if err != nil {
			r.errs = append(r.errs, fmt.Errorf("environment variable %s_FILE: %w", name, err))
		}
		var doubt string
		value, doubt = valueOfFile(path, text)
		r.doubts = append(r.doubts, doubt)
	}
	if value != "" {
		r.wasRead[name], r.wasRead[name+"_FILE"] = true, true
	}
	return value
}

// unread returns the names of the variables that have had no effect so far.
func (r *imageReader) unread() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.environ)), func(name string) bool { return r.wasRead[name] })
}

func (r *imageReader) set(name, value string) {
	r.defaults = append(r.defaults, assignment{
		name: name, value: value, origin: "environment " + r.current, label: "environment variable " + r.current,
	})
}

// addFlags adds nothing if the user's own shell has put these words into the command line.
func (r *imageReader) addFlags(words ...string) error {
	for at := range r.args {
		if end := at + len(words); end <= len(r.args) && slices.Equal(r.args[at:end], words) {
			return nil
		}
	}
	flags, err := parseFlagsOfRedis(words)
	for _, a := range flags {
		a.origin, a.label = "environment "+r.current, "environment variable "+r.current+": "+a.label
		r.flags = append(r.flags, a)
	}
	return err
}

// addTo puts what was read at its places among the other sources.
func (r *imageReader) addTo(from *sources) {
	from.defaults = r.defaults
	if newest("config", from.environ, from.flags) == "" {
		from.defaults = append(from.defaults, r.files...)
	}
	from.flags = append(from.flags, r.flags...)
}

// complete is Settings.complete for a container.
func (r *imageReader) complete(s *Settings) error {
	if err := errors.Join(r.chooseDataDir(s), r.denyCommands(s)); err != nil {
		return err
	}
	r.chooseAppendOnly(s)
	s.notes = append(s.notes, r.doubts...)
	s.ReplacesValkey = r.replacesValkey(s)
	if err := s.complete(); err != nil {
		return err
	}
	return r.checkOpenNode(s)
}

// denyCommands takes the commands away from the default user, because redoubt has no rename-command.
func (r *imageReader) denyCommands(s *Settings) error {
	if r.denied == nil {
		return nil
	}
	if s.HasFirstUsers() {
		return fmt.Errorf("the variable that disables commands cannot change your users: "+
			"remove it, and add -%s to their rules", strings.Join(r.denied, " -"))
	}
	login := "nopass"
	if s.RequirePass != "" {
		login = hashPasswords([]string{">" + s.RequirePass})[0]
	}
	rules := "default on " + login + " ~* &* +@all -" + strings.Join(r.denied, " -")
	return s.assign(assignment{name: "user", value: rules})
}

// checkOpenNode does not let a node be open in silence beside a variable that seems to protect it. If the command
// names the server, then the replaced image has ignored the variable too, and a warning is enough.
func (r *imageReader) checkOpenNode(s *Settings) error {
	if r.guessed != nil {
		s.notes = append(s.notes, "the node obeys "+strings.Join(r.guessed, ", ")+", as the images of Bitnami and "+
			"Redis Stack do. To ignore them as Redis's own image does, give the container the command redis-server")
	}
	ignored := r.signsOfProtection(s)
	isOpen := s.IsOpenToAll() || r.denied != nil && s.RequirePass == ""
	if len(ignored) == 0 || !isOpen || isYes(r.environ[allowsNoPassword]) {
		return nil
	}
	text := "the node has no password, although the environment has " + strings.Join(ignored, ", ") +
		": set REDOUBT_REQUIREPASS, or " + allowsNoPassword + "=yes if the node shall be open"
	if r.asScript {
		return errors.New(text)
	}
	s.notes = append(s.notes, text)
	return nil
}

// signsOfProtection returns the variables without an effect that suggest that the replaced server was not open.
func (r *imageReader) signsOfProtection(s *Settings) []string {
	names := slices.DeleteFunc(r.unread(), func(name string) bool {
		return !mayProtect.MatchString(name) || slices.Contains([]string{"no", "false", "0"}, r.environ[name])
	})
	for _, a := range r.defaults {
		if a.name == "requirepass" && s.RequirePass == "" {
			names = append(names, strings.TrimPrefix(a.origin, "environment ")+" (another setting has emptied it)")
		}
	}
	if !slices.ContainsFunc(images(), func(i image) bool { return i.needsPassword && r.hasVolumeOf(i) }) {
		return names
	}
	for _, name := range r.blank { // as after a lost .env file
		if mayProtect.MatchString(name) {
			names = append(names, name+" without a value")
		}
	}
	if value := r.environ[allowsNoPassword]; value != "" {
		names = append(names, allowsNoPassword+"="+value)
	}
	return names
}
