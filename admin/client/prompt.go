package client

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"

	"redoubt/fsm/command"
	"redoubt/fsm/registry"
)

// editor reads lines at a terminal. What is written to it appears above the line that the user edits.
type editor struct {
	*term.Terminal
	fd     int
	screen io.Writer
}

// maxEditedRunes is the length at which package term ignores further keys.
const maxEditedRunes = 4096

// newEditor returns nil unless both the input and the output are a terminal.
func newEditor(p Process) *editor {
	fd, canRead := terminalOf(p.Stdin)
	if _, canWrite := terminalOf(p.Stdout); !canRead || !canWrite {
		return nil
	}
	terminal := term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{keyboard{p.Stdin}, p.Stdout}, "")
	terminal.History = loadHistory(historyPath(p.LookupEnv))
	terminal.AutoCompleteCallback = complete
	return &editor{terminal, fd, p.Stdout}
}

// keyboard translates the keys Home and End of tmux, screen and the console of Linux, which package term does not know.
type keyboard struct{ io.Reader }

func (k keyboard) Read(b []byte) (int, error) {
	n, err := k.Reader.Read(b)
	return copy(b, strings.NewReplacer("\x1b[1~", "\x1b[H", "\x1b[4~", "\x1b[F").Replace(string(b[:n]))), err
}

// readLine has the terminal in raw mode only while it waits. So Ctrl-C is a signal while a command runs.
func (e *editor) readLine(prompt string) (string, error) {
	before, err := term.MakeRaw(e.fd)
	if err != nil {
		return "", err
	}
	defer term.Restore(e.fd, before)
	if width, height, err := term.GetSize(e.fd); err == nil && width > 0 {
		_ = e.SetSize(width, height)
	}
	e.SetPrompt(prompt)
	line, err := e.ReadLine()
	if err != nil {
		fmt.Fprint(e.screen, "\r\n")
		return "", err
	}
	if utf8.RuneCountInString(line) >= maxEditedRunes {
		fmt.Fprintln(e, "The line is too long for the prompt, and was not sent. Use -x, or standard input.")
		return "", nil
	}
	return line, nil
}

// complete extends the name of a command at the key Tab, as far as all candidates agree.
func complete(line string, position int, key rune) (string, int, bool) {
	if key != '\t' || position != len(line) {
		return "", 0, false
	}
	var names []string
	registry.Commands.Each(func(spec *command.Spec) {
		name := strings.ReplaceAll(spec.Name, "|", " ") + " "
		if rest, ok := strings.CutPrefix(name, strings.ToLower(line)); ok {
			names = append(names, rest)
		}
	})
	if len(names) == 0 {
		return "", 0, false
	}
	common, last := slices.Min(names), slices.Max(names)
	for !strings.HasPrefix(last, common) {
		common = common[:len(common)-1]
	}
	if line != strings.ToLower(line) {
		common = strings.ToUpper(common)
	}
	return line + common, len(line + common), true
}

// history has the lines of this run and of earlier ones, the oldest first. It works without its file, so it
// ignores the errors of that.
type history struct {
	path  string // "": no file
	lines []string
}

// keptLines is what stays of a file that has become twice as long.
const keptLines = 1000

func historyPath(lookupEnv func(string) (string, bool)) string {
	for _, name := range []string{"REDISCLI_HISTFILE", "VALKEYCLI_HISTFILE"} {
		if path, _ := lookupEnv(name); path != "" {
			return path
		}
	}
	if home, _ := lookupEnv("HOME"); home != "" {
		return filepath.Join(home, ".redoubt_history")
	}
	return ""
}

func loadHistory(path string) *history {
	text, _ := os.ReadFile(path)
	h := &history{path, strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })}
	if len(h.lines) > 2*keptLines {
		h.lines = h.lines[len(h.lines)-keptLines:]
		_ = os.WriteFile(path, []byte(strings.Join(h.lines, "\n")+"\n"), 0o600)
	}
	return h
}

func (h *history) Len() int { return len(h.lines) }

func (h *history) At(age int) string { return h.lines[len(h.lines)-1-age] }

func (h *history) Add(line string) {
	if strings.TrimSpace(line) == "" || h.Len() > 0 && h.At(0) == line {
		return
	}
	h.lines = append(h.lines, line)
	if mayHaveSecret(line) {
		return
	}
	if file, err := os.OpenFile(h.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600); err == nil {
		fmt.Fprintln(file, line)
		_ = file.Close()
	}
}

// secretWords finds AUTH, also as an option of HELLO and MIGRATE, ACL SETUSER, settings with a secret, and URLs
// with a password. They count at any position, because a number or REDOUBT ONCE may stand before a command.
var secretWords = regexp.MustCompile(
	`(?is) (auth2?|setuser) | (config|sentinel) .*(pass|auth|secret|token)|://\S*@`)

func mayHaveSecret(line string) bool {
	args, ok := splitLine(line)
	return !ok || secretWords.MatchString(" "+strings.Join(args, " ")+" ")
}
