package cli

import (
	"fmt"
	"slices"
	"strings"
)

// Completion has what may follow a subcommand.
type Completion struct {
	Path    string // "serve", or "config check"
	Summary string
	Words   []string
	Flags   []*Flag
}

// choices returns the words that the value can be, or "" if any value is possible.
func choices(f *Flag) string {
	if f.Enum == nil && f.Placeholder != "yes|no" {
		return ""
	}
	return strings.ReplaceAll(f.Placeholder, "|", " ")
}

func isFile(f *Flag) bool { return f.Placeholder == "FILE" || f.Placeholder == "DIR" }

// topLevel returns the paths of one word.
func topLevel(all []Completion) (names []string) {
	for _, c := range all {
		if !strings.Contains(c.Path, " ") {
			names = append(names, c.Path)
		}
	}
	return names
}

// BashScript returns a script with which bash completes the command redoubt.
func BashScript(all []Completion) string {
	var paths, values, words strings.Builder
	for _, c := range all {
		if strings.Contains(c.Path, " ") {
			fmt.Fprintf(&paths, "\t\"%s\") path=\"%s\" ;;\n", c.Path, c.Path)
		}
		list := slices.Clone(c.Words)
		for _, f := range c.Flags {
			list = append(list, "--"+f.Name)
			label := "\"" + c.Path + " --" + f.Name + "\""
			switch {
			case choices(f) != "":
				fmt.Fprintf(&values, "\t%s) COMPREPLY=($(compgen -W \"%s\" -- \"$cur\")); return ;;\n",
					label, choices(f))
			case isFile(f):
				fmt.Fprintf(&values, "\t%s) type compopt >/dev/null 2>&1 && compopt -o filenames 2>/dev/null; "+
					"COMPREPLY=($(compgen -f -- \"$cur\")); return ;;\n", label)
			case f.Placeholder != "":
				fmt.Fprintf(&values, "\t%s) return ;;\n", label)
			}
		}
		fmt.Fprintf(&words, "\t\"%s\") words=\"%s\" ;;\n", c.Path, strings.Join(list, " "))
	}
	names := topLevel(all)
	return `_redoubt() {
	local cur=${COMP_WORDS[COMP_CWORD]} prev=${COMP_WORDS[COMP_CWORD-1]} path=serve words=
	# bash makes three words of --name=value
	if [[ $cur == = ]]; then cur=
	elif [[ $prev == = ]]; then prev=${COMP_WORDS[COMP_CWORD-2]}
	fi
	COMPREPLY=()
	if ((COMP_CWORD > 1)); then
		case ${COMP_WORDS[1]} in
		` + strings.Join(names, "|") + `) path=${COMP_WORDS[1]} ;;
		esac
	fi
	if ((COMP_CWORD > 2)); then
		case "$path ${COMP_WORDS[2]}" in
` + paths.String() + `		esac
	fi
	case "$path $prev" in
` + values.String() + `	esac
	case $path in
` + words.String() + `	esac
	if ((COMP_CWORD == 1)); then words="` + strings.Join(names, " ") + ` $words"; fi
	COMPREPLY=($(compgen -W "$words" -- "$cur"))
}
complete -F _redoubt redoubt
`
}

// ZshScript is BashScript for zsh.
func ZshScript(all []Completion) string {
	return "autoload -Uz bashcompinit && bashcompinit\n" + BashScript(all)
}

// FishScript is BashScript for fish.
func FishScript(all []Completion) string {
	var b strings.Builder
	names := strings.Join(topLevel(all), " ")
	quote := func(s string) string {
		return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(s) + "'"
	}
	b.WriteString("complete -c redoubt -f\n")
	for _, c := range all {
		first, second, isBelow := strings.Cut(c.Path, " ")
		when := "__fish_seen_subcommand_from " + first
		if isBelow {
			when += "; and __fish_seen_subcommand_from " + second
		} else {
			fmt.Fprintf(&b, "complete -c redoubt -n %s -a %s -d %s\n",
				quote("not __fish_seen_subcommand_from "+names), first, quote(c.Summary))
		}
		if len(c.Words) > 0 {
			if c.Path != "help" {
				when += "; and not __fish_seen_subcommand_from " + strings.Join(c.Words, " ")
			}
			fmt.Fprintf(&b, "complete -c redoubt -n %s -a %s\n", quote(when), quote(strings.Join(c.Words, " ")))
		}
		for _, f := range c.Flags {
			more := ""
			switch {
			case choices(f) != "":
				more = " -x -a " + quote(choices(f))
			case isFile(f):
				more = " -r -F"
			case f.Placeholder != "":
				more = " -x"
			}
			fmt.Fprintf(&b, "complete -c redoubt -n %s -l %s%s -d %s\n", quote(when), f.Name, more, quote(f.Help))
		}
	}
	return b.String()
}
