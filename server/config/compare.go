package config

import (
	"strings"

	"redoubt/fsm"
)

// Verdict says what becomes of a setting of a running Redis if redoubt takes its place.
type Verdict int

const (
	// Fits: a node has this value too, or the value belongs to the machine, as a port does.
	Fits Verdict = iota
	// MustBeSet: a node takes the value, but has another default. It changes what clients see.
	MustBeSet
	// Ignored: the value is not the default and has no effect, or redoubt does not know the name.
	Ignored
	// Refused: a node does not start with the value.
	Refused
)

// Compare judges a value of CONFIG GET for a cluster of three voters. why never has a secret.
func Compare(name, value string) (v Verdict, why string) {
	s := Default()
	s.Voters = 3
	name, value = fromValkey(name, value)
	row, isRow := Find(name)
	p, isParameter := parameters()[name]
	switch {
	case directives[name] != "":
		return Refused, "In place of " + name + ", " + directives[name] + "."
	case !exists(name):
		return Ignored, "redoubt does not know this name: leave it out of the file of settings."
	case isParameter:
		return s.compareParameter(p, name, value)
	case isRow && (row.Secret || value == ""):
		return Fits, ""
	case isRow:
		usual := s.Text(row)
		if err := s.Set(row, row.withinMaximum(value)); err != nil {
			return Refused, err.Error() + "."
		}
		if (name == "databases" || name == "maxmemory") && s.Text(row) != usual {
			return MustBeSet, ""
		}
		return Fits, ""
	}
	mainName, err := fsm.CheckSetting(name, value)
	if err != nil {
		return Refused, "redoubt refuses this value: " + strings.TrimSuffix(err.Error(), ".") + "."
	}
	if usual, _ := fsm.DefaultSetting(name); name == mainName && value != usual {
		return MustBeSet, ""
	}
	return Fits, ""
}

func (s *Settings) compareParameter(p Parameter, name, text string) (Verdict, string) {
	value, err := p.form.read(text)
	switch {
	case name == p.Alias, text == s.value(p), p.Treatment == TakesEffect, p.Treatment == Exceeded:
		return Fits, "" // CONFIG GET also shows the main name of an alias
	case p.Treatment == Unchecked:
		return Fits, "" // their defaults vary with the version
	case p.Treatment != NoEffect && (err != nil || s.isRefused(p, value)):
		return Refused, p.Why
	}
	return Ignored, "It has no effect. " + p.Why
}
