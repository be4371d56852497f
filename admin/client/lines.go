//lint:file-ignore ST1005 The errors have the form of those of redis-cli.

package client

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"time"

	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/resp"
)

// slowCommand is the duration from which the prompt shows how long a command took.
const slowCommand = 500 * time.Millisecond

var errLostTransaction = errors.New("Error: The connection has ended after WATCH or MULTI. " +
	"Further commands would not belong to that transaction.")

// runLines executes one command for each line of standard input. Like redis-cli, it continues after errors.
func (s *session) runLines() error {
	s.readsLines = true
	readLine := plainLines(s.Stdin)
	editor := newEditor(s.Process)
	if editor != nil {
		readLine = editor.readLine
		s.Stdout, s.Stderr = editor, editor
		s.interrupts = make(chan os.Signal, 1)
		signal.Notify(s.interrupts, os.Interrupt)
		defer signal.Stop(s.interrupts)
	}
	if err := s.ensureConnection(); err != nil {
		s.report(err)
	}
	for {
		line, err := s.awaitLine(readLine)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if s.lostTransaction && editor == nil {
			return errLostTransaction
		}
		if s.lostTransaction {
			s.lostTransaction = false
			s.report(fmt.Errorf("%w This line was not sent.", errLostTransaction))
			continue
		}
		if len(s.interrupts) > 0 { // it was meant for the command before
			<-s.interrupts
		}
		began := time.Now()
		if err := s.runLine(line); err == io.EOF {
			return nil
		} else if err != nil {
			s.report(err)
		}
		if took := time.Since(began); editor != nil && s.format == formatTerminal && took >= slowCommand {
			fmt.Fprintf(s.Stdout, "(%.2fs)\n", took.Seconds())
		}
	}
}

func plainLines(r io.Reader) func(prompt string) (string, error) {
	lines, rest := bufio.NewReader(r), ""
	return func(string) (line string, err error) {
		if rest == "" {
			rest, err = lines.ReadString('\n')
			if err != nil && (err != io.EOF || rest == "") {
				return "", err
			}
		}
		line, rest = cutAtCR(rest)
		return line, nil
	}
}

// cutAtCR ends a line at a CR without LF, unless that is within quotes. For redis-cli it is a space, so that
// "DEL a" and "GET b" become one command, which deletes b.
func cutAtCR(text string) (line, rest string) {
	if line, rest, found := strings.Cut(text, "\r"); found && rest != "\n" {
		if _, ok := splitLine(line); ok {
			return line, rest
		}
	}
	return text, ""
}

// awaitLine returns the next line. Meanwhile it shows messages, and notices if the server closes the connection.
// So the next command gets a new connection, and not an unknown outcome.
func (s *session) awaitLine(readLine func(prompt string) (string, error)) (line string, err error) {
	prompt, done := s.prompt(), make(chan struct{})
	go func() {
		defer close(done)
		line, err = readLine(prompt)
	}()
	for s.conn != nil {
		select {
		case <-done:
			return line, err
		case r := <-s.conn.next():
			wasSubscribed := s.isSubscribed()
			if lost := s.showMessage(r); lost != nil && wasSubscribed {
				s.report(lost)
			}
		}
	}
	<-done
	return line, err
}

func (s *session) prompt() string {
	if s.conn == nil {
		return "not connected> "
	}
	prompt := s.address()
	if s.socket != "" {
		prompt = strings.TrimSuffix(s.Name, "-cli") + " " + prompt
	}
	if s.conn.selectedDB != 0 {
		prompt += fmt.Sprintf("[%d]", s.conn.selectedDB)
	}
	if s.conn.inMulti {
		prompt += "(TX)"
	}
	if s.isSubscribed() {
		prompt += "(subscribed mode)"
	}
	return prompt + "> "
}

// runLine returns io.EOF if the line ends the client.
func (s *session) runLine(line string) error {
	args, ok := splitLine(line)
	if !ok {
		return s.print("Invalid argument(s)\n")
	}
	times := 1
	if len(args) > 1 {
		if n, err := strconv.Atoi(args[0]); err == nil {
			times, args = n, args[1:]
		}
	}
	switch {
	case len(args) == 0:
		return nil
	case times <= 0:
		return s.print("Invalid " + s.Name + " repeat command option value.\n")
	case is(args, "quit"), is(args, "exit"):
		return io.EOF
	case is(args, "clear") && len(args) == 1:
		return s.print("\x1b[H\x1b[2J")
	case is(args, "connect") && len(args) == 3:
		s.disconnect()
		s.host, s.socket = args[1], ""
		s.port, _ = strconv.Atoi(args[2]) // nobody listens on port 0
		return s.ensureConnection()
	}
	return s.execute(args, times)
}

func splitLine(line string) (args []string, ok bool) {
	words, ok := resp.SplitWords([]byte(line))
	for _, word := range words {
		args = append(args, string(word))
	}
	return args, ok
}

const generalHelp = `Type a command, such as: SET greeting "hello world"
  help COMMAND       describes a command
  help @GROUP        describes the commands of a group, such as @list
  5 COMMAND          sends a command five times
  connect HOST PORT  goes to another node
  quit               ends the client
`

// helpText describes the commands that begin with the words of topic, or those of a group.
func helpText(topic []string) string {
	if len(topic) == 0 {
		return generalHelp
	}
	var b strings.Builder
	registry.Commands.Each(func(spec *command.Spec) {
		if !spec.Container() && (is(strings.Split(spec.Name, "|"), topic...) || is(topic, "@"+spec.Group)) {
			fmt.Fprintf(&b, "%s\n    %s\n", spec.Usage(), spec.Summary)
		}
	})
	if b.Len() == 0 {
		return "redoubt has no such command or group.\n"
	}
	return b.String()
}
