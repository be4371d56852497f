package cli

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// Flag describes one field of a struct.
type Flag = kong.Flag

// Flags returns the flags of the struct to which command points, in the order of its fields.
func Flags(command any) []*Flag {
	return slices.DeleteFunc(newParser(command).Model.Flags, func(f *Flag) bool { return f.Hidden })
}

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
	parser := newParser(command)
	if operands := parser.Model.Positional; len(operands) == 1 && operands[0].IsSlice() {
		// kong ends a list of operands at the first flag. With copies, the list continues after each flag.
		parser.Model.Positional = slices.Repeat(operands, len(args))
	}
	ctx, err := trace(parser, args)
	if err != nil {
		return err
	}
	if err := ctx.ApplyDefaults(); err != nil {
		return err
	}
	_, err = ctx.Apply()
	return err
}

// Each reads args like Parse. It gives the name and the value of each flag to take, and does not
// change the struct.
func Each(command any, args []string, take func(name, value string)) error {
	parser := newParser(command)
	for _, flag := range parser.Model.Flags {
		flag.Mapper = kong.MapperFunc(func(ctx *kong.DecodeContext, _ reflect.Value) error {
			value, err := nextValue(flag, ctx.Scan)
			take(flag.Name, value)
			return err
		})
	}
	_, err := trace(parser, args)
	return err
}

// Suggest returns a question about the flags that are similar to an unknown name, or "". The
// question begins with "; " and has no dashes before the names.
func Suggest(command any, name string) string {
	var unknown *UnknownError
	if !errors.As(Parse(command, []string{"--" + name}), &unknown) {
		return ""
	}
	return strings.ReplaceAll(unknown.Hint, "--", "")
}

func newParser(command any) *kong.Kong {
	// kong's own mapper passes text through JSON, which changes bytes that are not UTF-8.
	verbatim := kong.MapperFunc(func(ctx *kong.DecodeContext, field reflect.Value) error {
		field.SetString(ctx.Scan.Pop().String())
		return nil
	})
	parser := kong.Must(command, kong.NoDefaultHelp(), kong.KindMapper(reflect.String, verbatim))
	for _, flag := range parser.Model.Flags {
		if flag.Enum != "" {
			flag.PlaceHolder = strings.Join(flag.EnumSlice(), "|")
		}
		convert := flag.Mapper
		flag.Mapper = kong.MapperFunc(func(ctx *kong.DecodeContext, field reflect.Value) error {
			value, err := nextValue(flag, ctx.Scan)
			if err != nil {
				return err
			}
			if value == "" && flag.Tag.Has("nonempty") {
				return errors.New("the value is empty")
			}
			repeats := flag.Tag.Has("repeats")
			if !repeats {
				field.SetZero()
			}
			if list, ok := field.Addr().Interface().(*[]string); ok && (repeats || value != "") {
				// kong would drop an empty last element, such as a variable that the shell does not know.
				*list = append(*list, strings.Split(value, ",")...)
				return nil
			}
			return convert.Decode(ctx.WithScanner(kong.ScanAsType(kong.FlagValueToken, value)), field)
		})
	}
	return parser
}

// missingValue is the error of a flag that needs a value.
type missingValue struct{ flag *Flag }

func (m missingValue) Error() string {
	return fmt.Sprintf("--%s needs a value: --%[1]s %s", m.flag.Name, m.flag.PlaceHolder)
}

// nextValue takes the value of a flag. kong alone would refuse "--fsync no", "--timeout -1" and a
// password that begins with a dash.
func nextValue(flag *Flag, args *kong.Scanner) (string, error) {
	switch next := args.Peek(); {
	case next.Type == kong.FlagValueToken:
		return args.Pop().String(), nil
	case flag.PlaceHolder == "":
		return "true", nil
	case !next.IsEOL() && next.InferredType() != kong.FlagToken:
		return args.Pop().String(), nil
	case flag.PlaceHolder == "yes|no":
		return "yes", nil
	}
	return "", missingValue{flag}
}

// trace matches the arguments with the flags and operands.
func trace(parser *kong.Kong, args []string) (*kong.Context, error) {
	ctx, err := kong.Trace(parser, args)
	if err != nil || ctx.Error == nil {
		return ctx, err
	}
	if missing, ok := errors.AsType[missingValue](ctx.Error); ok {
		return nil, missing
	}
	arg, _, _ := strings.Cut(ctx.Path[len(ctx.Path)-1].Remainder()[0], "=")
	isKnown := slices.ContainsFunc(parser.Model.Flags, func(f *Flag) bool { return f.Name == strings.TrimLeft(arg, "-") })
	_, similar, hasSimilar := strings.Cut(ctx.Error.Error(), ", did you mean ")
	switch {
	case arg == "--help" || arg == "-h":
		return nil, ErrHelp
	case isKnown && strings.HasPrefix(arg, "--"): // its value is wrong
		return nil, ctx.Error
	case isKnown && strings.HasPrefix(arg, "-"):
		return nil, &UnknownError{arg, "; flags have two dashes: did you mean -" + arg + "?"}
	case hasSimilar && strings.HasPrefix(arg, "--"):
		return nil, &UnknownError{arg, "; did you mean " + strings.ReplaceAll(similar, `"`, "")}
	}
	return nil, &UnknownError{Arg: arg}
}
