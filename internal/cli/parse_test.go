package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

type example struct {
	Words   []string      `arg:"" optional:""`
	Text    string        `placeholder:"TEXT" env:"CLI_TEST_TEXT"`
	Number  int           `placeholder:"N" default:"7"`
	Timeout time.Duration `placeholder:"DURATION"`
	List    []string      `placeholder:"LIST"`
	Quiet   bool
	Sync    bool `placeholder:"yes|no"`
}

func TestParse(t *testing.T) {
	t.Setenv("CLI_TEST_TEXT", "env")
	for args, want := range map[string]string{
		"":                              "{[] env 7 1s [] false false}",
		"--text a --number=0":           "{[] a 0 1s [] false false}",
		"--text= --timeout 0s":          "{[]  7 0s [] false false}",
		"--text -h --number -1":         "{[] -h -1 1s [] false false}",
		"--text=--a --text \xff":        "{[] \xff 7 1s [] false false}",
		"--list a,b --list c,d":         "{[] env 7 1s [c d] false false}",
		`--list a\,,b,`:                 `{[] env 7 1s [a\  b ] false false}`,
		"--list a --list=":              "{[] env 7 1s [] false false}",
		"a,b --quiet c --sync no - d":   "{[a,b c - d] env 7 1s [] true false}",
		"--sync --quiet=false -- --odd": "{[--odd] env 7 1s [] false true}",
		"--text":                        "--text needs a value: --text TEXT",
		"--text --quiet":                "--text needs a value: --text TEXT",
		"--number x":                    `--number: expected a valid 64 bit int but got "x"`,
		"--txet=secret":                 `takes no argument "--txet"; did you mean --text?`,
		"a -text=secret":                `takes no argument "-text"; flags have two dashes: did you mean --text?`,
		"--timeuot=1s --tex":            `takes no argument "--timeuot"; did you mean --timeout?`,
		"--t":                           `takes no argument "--t"; did you mean one of --text, --timeout?`,
		"--nothing":                     `takes no argument "--nothing"`,
		"--quiet=maybe":                 `--quiet: bool value must be true, 1, yes, false, 0 or no but got "maybe"`,
		"--timeout 5":                   `--timeout: expected duration but got "5": time: missing unit in duration "5"`,
		"--quiet -h":                    ErrHelp.Error(),
		"a --help --unknown":            ErrHelp.Error(),
	} {
		e := example{Timeout: time.Second}
		err := Parse(&e, strings.Fields(args))
		got := fmt.Sprint(e)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%q: %q, want %q", args, got, want)
		}
	}
}

// The environment and other arguments may have a password, which must not appear as a default.
func TestHelpShowsOnlyTheDefaults(t *testing.T) {
	t.Setenv("CLI_TEST_TEXT", "secret")
	for _, args := range []string{"--help", "--text secret --help"} {
		var e example
		if err := Parse(&e, strings.Fields(args)); err != ErrHelp {
			t.Fatalf("%s: %v", args, err)
		}
		var help strings.Builder
		WriteFlags(&help, Flags(&e))
		if strings.Contains(help.String(), "secret") || !strings.Contains(help.String(), "[7]") {
			t.Errorf("%s:%s", args, &help)
		}
	}
}
