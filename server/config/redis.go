package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"redoubt/fsm"
)

// Parameters returns what CONFIG GET shows of this node: the settings and the parameters of Redis.
// It has only the secrets that CONFIG SET can change.
func (s *Settings) Parameters() map[string]string {
	all := map[string]string{}
	for name, p := range parameters() {
		all[name] = s.value(p)
	}
	for _, row := range Rows() {
		if row.Live {
			all[row.Name] = s.redisText(row)
		} else if !row.Secret {
			all[row.Name] = s.Text(row)
		}
	}
	return all
}

// value returns what CONFIG GET shows for a parameter.
func (s *Settings) value(p Parameter) string {
	if p.shows != nil {
		return p.shows(s)
	}
	if value, ok := s.ofRedis[p.Name]; ok && !p.Treatment.hasOneValue() {
		return value
	}
	return p.usual
}

// store keeps a value that has the form of p.
func (s *Settings) store(p Parameter, value string) {
	changed := map[string]string{} // other copies of s still use the old map
	maps.Copy(changed, s.ofRedis)
	changed[p.Name], s.ofRedis = value, changed
	if p.apply != nil {
		p.apply(s, value)
	}
}

func (s *Settings) isRefused(p Parameter, value string) bool {
	return p.Treatment.hasOneValue() && value != s.value(p) || p.refuses != nil && p.refuses(s, value)
}

// redisText is like Text, but numbers have no unit.
func (s *Settings) redisText(row Row) string {
	switch value := s.field(row).Interface().(type) {
	case int, int64:
		return fmt.Sprint(value)
	case time.Duration:
		if row.Has("seconds") && value%time.Second == 0 {
			return fmt.Sprint(int64(value / time.Second))
		}
	case ClientMemory:
		if value.Percent == 0 {
			return strconv.FormatInt(value.Bytes, 10)
		}
	case OutputLimits:
		class := func(l OutputLimit) string { return fmt.Sprint(l.HardBytes, l.SoftBytes, l.SoftSeconds) }
		return "normal " + class(value.Normal) + " slave " + class(value.Replica) + " pubsub " + class(value.Pubsub)
	}
	return s.Text(row)
}

// maxParameterBytes limits the memory that CONFIG SET can fill with the values of parameters.
const maxParameterBytes = 4096

// SetParameter does the work of CONFIG SET for one name. It returns the reason for a refusal, or "".
// Tools often set the current value again, so this is never refused.
func (s *Settings) SetParameter(name, text string) (why string, exists bool) {
	const immutable = "can't set immutable config"
	row, isRow := Find(name)
	p, isParameter := parameters()[name]
	switch {
	case name == "proto-max-bulk-len" && s.MaxQueryBytes == queryBytesFor(s.MaxBulkBytes):
		err := s.Set(row, text)
		s.MaxQueryBytes = queryBytesFor(s.MaxBulkBytes)
		return reasonOfRedis(err), true
	case row.Live:
		return reasonOfRedis(s.Set(row, text)), true
	case !isRow && !isParameter:
		return "", false
	case isRow && !row.Secret && text == s.Text(row), isParameter && text == s.value(p) && p.Treatment != Exceeded:
		return "", true // appendonly always shows yes, but the way back to Redis needs to know what was set
	case isRow || p.AtStart:
		return immutable, true
	case len(text) > maxParameterBytes:
		return "argument is too long", true
	}
	value, err := p.form.read(text)
	switch {
	case p.Treatment.hasOneValue() && s.isRefused(p, value):
		return immutable + ". " + p.Why, true
	case err != nil:
		return err.Error(), true
	case s.isRefused(p, value):
		return p.Why, true
	}
	s.store(p, value)
	return "", true
}

func reasonOfRedis(err error) string {
	if refusal, ok := errors.AsType[invalid](err); ok {
		return refusal.redis
	} else if err != nil {
		return err.Error()
	}
	return ""
}

// IsPublic reports whether a name is known and its value is no secret.
func IsPublic(name string) bool {
	if row, ok := Find(name); ok {
		return !row.Secret
	}
	p, ok := parameters()[name]
	return ok && !p.secret || fsm.IsSetting([]byte(name))
}

// assignOfRedis takes a value for a name that is no field of Settings, at the start. Whether it is
// refused may depend on later values, so checkParameters decides that.
func (s *Settings) assignOfRedis(a assignment) error {
	p, isParameter := parameters()[a.name]
	switch {
	case isParameter:
		value, err := p.form.read(a.value)
		if err != nil {
			return fmt.Errorf("%s: %w", a.label, err)
		}
		if p.Name == "dir" && s.AsRedis { // Redis changes into each dir in turn
			value = s.inDir(value)
		}
		if p.Name == "save" && value != "" { // each line adds its points, and an empty one removes all
			value = strings.TrimSpace(s.ofRedis[p.Name] + " " + value)
		}
		s.store(p, value)
		s.origins[p.Name] = a.origin
	case fsm.IsSetting([]byte(a.name)):
		name, err := fsm.CheckSetting(a.name, a.value)
		if err != nil {
			return fmt.Errorf("%s: %w", a.label, err)
		}
		s.ofCluster[name], s.origins[name] = a.value, a.origin
	default:
		return noSuchSetting(a.label, a.name)
	}
	return nil
}

// ClusterSettings returns the settings of the cluster that were given at the start, by name. The caller owns the
// map. It never has maxmemory, which is a setting of the node too.
func (s *Settings) ClusterSettings() map[string]string { return maps.Clone(s.ofCluster) }

func (s *Settings) checkParameters(refuse func(string, ...any)) {
	for _, name := range slices.Sorted(maps.Keys(s.ofRedis)) {
		if p := parameters()[name]; p.Treatment != Exceeded && s.isRefused(p, s.ofRedis[name]) {
			refuse("%s (%s): this value is refused. %s", name, s.Origin(name), p.Why)
		}
	}
}

// ignoredWarning names what the user gave at the start without any effect, or is "".
func (s *Settings) ignoredWarning() string {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(s.origins)) {
		p, ok := parameters()[name]
		if ok && p.Treatment != TakesEffect && !p.Treatment.hasOneValue() || name == "save" && !s.AsRedis {
			names = append(names, name)
		}
	}
	if names == nil {
		return ""
	}
	return "these parameters of Redis have no effect: " + strings.Join(names, ", ")
}

// exceededWarning is for a user who asks for less than redoubt gives, or is "".
func (s *Settings) exceededWarning() string {
	save, hasSave := s.ofRedis["save"]
	if s.ofRedis["appendonly"] != "no" && (!hasSave || save != "") {
		return ""
	}
	return `appendonly no and save "" do not turn persistence off: every write goes to the log on disk`
}

// takesList reports whether the value of a setting or parameter may be several words. Such a name may
// also be in several lines of a file.
func takesList(name string) bool {
	row, isRow := Find(name)
	return isRow && row.Has("list") || parameters()[name].form.isList || name == "user" || name == "loadmodule"
}

// exists reports whether a user may give this name at the start.
func exists(name string) bool {
	_, isRow := Find(name)
	_, isParameter := parameters()[name]
	return isRow || isParameter || fsm.IsSetting([]byte(name)) ||
		name == "user" || name == "include" || name == "loadmodule" || namesOfValkey[name] != ""
}

// namesOfValkey has the settings for which Valkey has another name.
var namesOfValkey = map[string]string{"primaryauth": "masterauth", "primaryuser": "masteruser"}

// fromValkey returns our words for a setting that Valkey spells differently.
func fromValkey(name, value string) (_, _ string) {
	if name == "log-format" && (strings.EqualFold(value, "legacy") || strings.EqualFold(value, "logfmt")) {
		return name, "text"
	}
	return cmp.Or(namesOfValkey[name], name), value
}
