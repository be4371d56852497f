package cli

import (
	"cmp"
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Flag describes one field of a struct. The documentation of the package explains the keys of its tag.
type Flag struct {
	Name, Placeholder, Default, Group, Help string
	Enum                                    []string
	Tag                                     reflect.StructTag

	field reflect.Value
}

// Has reports whether the tag has a key.
func (f *Flag) Has(key string) bool {
	_, ok := f.Tag.Lookup(key)
	return ok
}

// Flags returns the flags of the struct to which command points, in the order of its fields.
func Flags(command any) []*Flag {
	flags, _ := describe(command)
	return slices.DeleteFunc(flags, func(f *Flag) bool { return f.Has("hidden") })
}

var wordBoundary = regexp.MustCompile(`([a-z])([A-Z])`)

// describe returns the flags of a command, and its field for operands if it has one.
func describe(command any) (flags []*Flag, operands reflect.Value) {
	var visit func(fields reflect.Value)
	visit = func(fields reflect.Value) {
		for field, value := range fields.Fields() {
			_, isOperand := field.Tag.Lookup("arg")
			switch {
			case field.Tag.Get("name") == "-":
			case field.Anonymous:
				visit(value)
			case isOperand:
				operands = value
			case field.IsExported():
				flags = append(flags, newFlag(field, value))
			}
		}
	}
	visit(reflect.ValueOf(command).Elem())
	return flags, operands
}

func newFlag(field reflect.StructField, value reflect.Value) *Flag {
	tag := field.Tag
	f := &Flag{
		Name:        cmp.Or(tag.Get("name"), strings.ToLower(wordBoundary.ReplaceAllString(field.Name, "$1-$2"))),
		Placeholder: tag.Get("placeholder"),
		Default:     tag.Get("default"),
		Group:       tag.Get("group"),
		Help:        tag.Get("help"),
		Tag:         tag,
		field:       value,
	}
	if f.Has("enum") {
		f.Enum = strings.Split(tag.Get("enum"), ",")
		f.Placeholder = strings.Join(f.Enum, "|")
	}
	return f
}

// decode stores one value of the flag in a variable that has the type of its field.
func (f *Flag) decode(variable reflect.Value, text string) error {
	var err error
	switch {
	case text == "" && f.Has("nonempty"):
		err = errors.New("the value is empty")
	case text != "" || f.Has("repeats") || f.field.Type() != reflect.TypeFor[[]string]():
		err = convert(variable, text)
	}
	if err != nil {
		return fmt.Errorf("--%s: %w", f.Name, err)
	}
	return nil
}

// convert reads text into field. It appends to a slice, and only a plain []string is split at commas.
func convert(field reflect.Value, text string) (err error) {
	switch p := field.Addr().Interface().(type) {
	case encoding.TextUnmarshaler:
		return p.UnmarshalText([]byte(text))
	case *string:
		*p = text
	case **string:
		*p = &text
	case *[]string:
		*p = append(*p, strings.Split(text, ",")...)
	case *bool:
		text = strings.ToLower(text)
		*p = text == "true" || text == "1" || text == "yes"
		if !*p && text != "false" && text != "0" && text != "no" {
			return fmt.Errorf("bool value must be true, 1, yes, false, 0 or no but got %q", text)
		}
	case *time.Duration:
		if *p, err = time.ParseDuration(text); err != nil {
			return fmt.Errorf("expected duration but got %q: %w", text, err)
		}
	case *float64:
		if *p, err = strconv.ParseFloat(text, 64); err != nil {
			return fmt.Errorf("expected a float but got %q (string)", text)
		}
	case *uint64:
		if *p, err = strconv.ParseUint(text, 0, 64); err != nil {
			return fmt.Errorf("expected a valid 64 bit uint but got %q", text)
		}
	case *int, *int64:
		n, err := strconv.ParseInt(text, 0, field.Type().Bits())
		if err != nil {
			return fmt.Errorf("expected a valid %d bit int but got %q", field.Type().Bits(), text)
		}
		field.SetInt(n)
	default: // a named list of strings
		field.Set(reflect.Append(field, reflect.ValueOf(text)))
	}
	return nil
}
