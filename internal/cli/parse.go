package cli

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
)

// ErrHelp says that --help or -h is among the arguments.
var ErrHelp = errors.New("help requested")

// UnknownError is an argument that the command does not take.
type UnknownError struct {
	Arg  string // of a flag, only the part before "=", because the value may be a secret
	Hint string // "", or a question that begins with "; "
}

func (e *UnknownError) Error() string { return fmt.Sprintf("takes no argument %q%s", e.Arg, e.Hint) }

// Parse reads args into the struct to which command points. If a flag appears twice, the last one
// counts, unless its tag has the key repeats.
func Parse(command any, args []string) error {
	flags, operands := describe(command)
	// Help shows a field that is not zero as the default. So the flags change only if all arguments are right.
	given := map[*Flag]reflect.Value{}
	err := scan(args, flags, operands, func(f *Flag, text string) error {
		if !given[f].IsValid() || !f.Has("repeats") {
			given[f] = reflect.New(f.field.Type()).Elem()
		}
		return f.decode(given[f], text)
	})
	if err != nil {
		return err
	}
	for _, f := range flags {
		text, ok := os.LookupEnv(f.Tag.Get("env"))
		if !ok {
			text, ok = f.Tag.Lookup("default")
		}
		if given[f].IsValid() {
			f.field.Set(given[f])
		} else if ok && f.field.IsZero() {
			if err := f.decode(f.field, text); err != nil {
				return err
			}
		}
	}
	return nil
}

// Each reads the flags in args like Parse. It gives the name and the value of each flag to take, and does not
// change the struct.
func Each(command any, args []string, take func(name, value string)) error {
	flags, _ := describe(command)
	return scan(args, flags, reflect.Value{}, func(f *Flag, value string) error {
		take(f.Name, value)
		return nil
	})
}

// scan gives the values of flags to take, and stores the other arguments in operands.
func scan(args []string, flags []*Flag, operands reflect.Value, take func(*Flag, string) error) error {
	onlyOperands := false
	for len(args) > 0 {
		arg := args[0]
		args = args[1:]
		name, value, hasValue := strings.Cut(arg, "=")
		switch flag := find(flags, name); {
		case onlyOperands || arg == "-" || !strings.HasPrefix(arg, "-"):
			switch operands.Kind() {
			case reflect.Slice:
				operands.Set(reflect.Append(operands, reflect.ValueOf(arg)))
			case reflect.String:
				operands.SetString(arg)
				operands = reflect.Value{} // it takes only one
			default:
				return unknown(flags, name)
			}
		case arg == "--":
			onlyOperands = true
		case flag == nil:
			return unknown(flags, name)
		default:
			var err error
			if !hasValue {
				value, args, err = nextValue(flag, args)
			}
			if err == nil {
				err = take(flag, value)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// find returns the flag for an argument such as --name, or nil.
func find(flags []*Flag, arg string) *Flag {
	if i := slices.IndexFunc(flags, func(f *Flag) bool { return "--"+f.Name == arg }); i >= 0 {
		return flags[i]
	}
	return nil
}

// nextValue returns the value of a flag without "=". It may begin with one dash, as -1 or a password does.
func nextValue(f *Flag, args []string) (value string, rest []string, err error) {
	switch {
	case f.Placeholder == "":
		return "true", args, nil
	case len(args) > 0 && !strings.HasPrefix(args[0], "--"):
		return args[0], args[1:], nil
	case f.Placeholder == "yes|no":
		return "yes", args, nil
	}
	return "", nil, fmt.Errorf("--%s needs a value: --%[1]s %s", f.Name, f.Placeholder)
}

// unknown returns the error for an argument that is no flag and no operand.
func unknown(flags []*Flag, arg string) error {
	switch {
	case arg == "--help" || arg == "-h":
		return ErrHelp
	case find(flags, "-"+arg) != nil:
		return &UnknownError{arg, "; flags have two dashes: did you mean -" + arg + "?"}
	case find(flags, "--addr") != nil && meansAddress(arg):
		return &UnknownError{arg, "; did you mean --addr HOST:PORT?"}
	case strings.HasPrefix(arg, "--") && find(flags, arg) == nil:
		return &UnknownError{arg, suggest(flags, arg[2:], "--")}
	}
	return &UnknownError{Arg: arg}
}

// meansAddress reports whether arg is an address, or a flag with which other programs take one.
func meansAddress(arg string) bool {
	return slices.Contains([]string{"-p", "-u", "--host", "--port", "--url"}, arg) || strings.Contains(arg, ":")
}

// Suggest returns a question about the flags that are similar to an unknown name, or "". The
// question begins with "; " and has no dashes before the names.
func Suggest(command any, name string) string {
	flags, _ := describe(command)
	return suggest(flags, name, "")
}

func suggest(flags []*Flag, name, dashes string) string {
	var known []string
	for _, f := range flags {
		known = append(known, f.Name)
	}
	return SuggestWord(known, name, dashes)
}

// SuggestWord is Suggest for any known words. They get the prefix in the question.
func SuggestWord(known []string, word, prefix string) string {
	var similar []string
	for _, k := range known {
		if strings.HasPrefix(k, word) || editDistance(k, word) <= 2 {
			similar = append(similar, prefix+k)
		}
	}
	switch len(similar) {
	case 0:
		return ""
	case 1:
		return "; did you mean " + similar[0] + "?"
	}
	return "; did you mean one of " + strings.Join(similar, ", ") + "?"
}

// editDistance returns the Levenshtein distance: how many bytes must be inserted, deleted or replaced.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1) // row[j] is the distance between a prefix of a and b[:j]
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		above := slices.Clone(row)
		row[0] = i + 1
		for j := range len(b) {
			replace := above[j]
			if a[i] != b[j] {
				replace++
			}
			row[j+1] = min(replace, above[j+1]+1, row[j]+1)
		}
	}
	return row[len(b)]
}
