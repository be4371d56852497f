package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"
)

// WriteFlags writes the part of a help text that lists the flags.
func WriteFlags(w io.Writer, flags []*Flag) {
	for i, flag := range flags {
		if flag.Group != "" {
			fmt.Fprintf(w, "\n%s\n", flag.Group)
		} else if i == 0 {
			fmt.Fprintln(w)
		}
		fmt.Fprintf(w, "  --%s\n", strings.TrimSpace(flag.Name+" "+flag.Placeholder))
		text := flag.Help
		if shown := DefaultText(flag); shown != "" {
			text += " [" + shown + "]"
		}
		for _, line := range Wrap(text, 70) {
			fmt.Fprintf(w, "        %s\n", line)
		}
	}
}

// DefaultText describes the value that a field has without its flag, or returns "".
func DefaultText(flag *Flag) string {
	preset := ""
	if !flag.field.IsZero() {
		preset = fmt.Sprint(flag.field.Interface())
	}
	return cmp.Or(flag.Tag.Get("shown"), preset, flag.Default)
}

// Wrap breaks text into lines of at most width characters.
func Wrap(text string, width int) (lines []string) {
	for _, word := range strings.Fields(text) {
		if last := len(lines) - 1; last >= 0 && utf8.RuneCountInString(lines[last]+" "+word) <= width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return lines
}
