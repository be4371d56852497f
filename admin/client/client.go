//lint:file-ignore ST1005 The errors have the form of those of redis-cli.

package client

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/term"

	"redoubt/internal/tlsconf"
	"redoubt/internal/typed"
)

// Process is what the client gets from its program.
type Process struct {
	Name           string // redis-cli or valkey-cli
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	LookupEnv      func(name string) (string, bool)
}

// errReported ends the client with code 1. It has printed the reason already.
var errReported = errors.New("reported")

// Run does what the options say, and returns the exit code. Signals must end the process, except that the
// prompt handles SIGINT. If the client ends early, a goroutine may still wait for standard input.
func Run(o Options, p Process) int {
	s := &session{Options: o, Process: p}
	err := s.prepare()
	if err == nil {
		err = s.run()
	}
	s.disconnect()
	if err != nil {
		s.report(err)
		return 1
	}
	return 0
}

// prepare completes the options from the process.
func (s *session) prepare() error {
	_, onTerminal := terminalOf(s.Stdout)
	if onTerminal {
		s.format, s.showPushes = cmp.Or(s.format, formatTerminal), cmp.Or(s.showPushes, "yes")
	}
	s.format = cmp.Or(s.format, formatRaw)
	if s.format == formatJSON {
		s.protocol = cmp.Or(s.protocol, 3)
	}
	if s.tls {
		certificates, err := tlsconf.Load(s.files)
		if err != nil {
			return fmt.Errorf("Could not negotiate a TLS connection: %w", err)
		}
		s.dialer = certificates.Dialer(tlsconf.Protocols{}, false)
		s.dialer.Insecure, s.dialer.ServerName = s.insecure, s.serverName
	}
	if _, isKeyboard := terminalOf(s.Stdin); !isKeyboard && !s.lastArgStdin && s.stdinTag == "" && !s.pipe {
		s.Stdin = typed.NewReader(s.Stdin)
	}
	return s.findPassword()
}

func (s *session) findPassword() error {
	if s.password != nil && !s.noAuthWarning {
		fmt.Fprintln(s.Stderr,
			"Warning: Using a password with '-a' or '-u' option on the command line interface may not be safe.")
	}
	if s.askPassword {
		password, err := s.readPassword()
		s.password = &password
		return err
	}
	variables := []string{"REDISCLI_AUTH", "VALKEYCLI_AUTH"}
	if s.Name == "valkey-cli" {
		slices.Reverse(variables)
	}
	for _, name := range variables {
		if password, ok := s.LookupEnv(name); ok && s.password == nil {
			s.password = &password
		}
	}
	return nil
}

// readPassword reads no byte after its line, because commands or a value may follow.
func (s *session) readPassword() (string, error) {
	if fd, ok := terminalOf(s.Stdin); ok {
		fmt.Fprint(s.Stderr, "Password: ")
		defer fmt.Fprintln(s.Stderr)
		password, err := term.ReadPassword(fd)
		return string(password), err
	}
	var line []byte
	for b := make([]byte, 1); ; line = append(line, b[0]) {
		if _, err := io.ReadFull(s.Stdin, b); err != nil || b[0] == '\n' {
			return strings.TrimSuffix(string(line), "\r"), nil
		}
	}
}

// terminalOf returns the file descriptor of a stream, if that is a terminal.
func terminalOf(stream any) (fd int, ok bool) {
	file, ok := stream.(*os.File)
	if !ok {
		return 0, false
	}
	return int(file.Fd()), term.IsTerminal(int(file.Fd()))
}

func (s *session) run() error {
	switch {
	case s.rdbFile != "":
		return s.afterLogin(s.saveRDB)
	case s.pipe:
		return s.afterLogin(s.sendPipeline)
	case s.scan:
		return s.afterLogin(s.listKeys)
	case s.bigKeys, s.memKeys:
		return s.afterLogin(s.findBigKeys)
	case s.hotKeys:
		return s.afterLogin(s.findHotKeys)
	case len(s.command) == 0 && s.scriptFile == "":
		return s.runLines()
	case s.scriptFile != "":
		return s.afterLogin(s.runCommand)
	}
	return s.runCommand()
}

func (s *session) runCommand() error {
	args, err := s.arguments()
	if err != nil {
		return err
	}
	if err := s.execute(args, s.repeat); err != nil {
		return err
	}
	for s.isSubscribed() {
		if err := s.showMessage(<-s.conn.next()); err != nil {
			return err
		}
	}
	return nil
}

// afterLogin runs a mode that is useless if the server refuses the password or the database.
func (s *session) afterLogin(mode func() error) error {
	if err := s.connect(); err != nil {
		return err
	}
	return mode()
}

// arguments returns the command, with what -x, -X and --eval add to it.
func (s *session) arguments() ([]string, error) {
	args := slices.Clone(s.command)
	if s.lastArgStdin || s.stdinTag != "" {
		value, err := io.ReadAll(s.Stdin)
		if err != nil {
			return nil, fmt.Errorf("Reading from standard input: %w", err)
		}
		if s.lastArgStdin {
			args = append(args, string(value))
		} else {
			args[slices.Index(args, s.stdinTag)] = string(value)
		}
	}
	if s.scriptFile == "" {
		return args, nil
	}
	script, err := typed.ReadFile(s.scriptFile)
	if err != nil {
		return nil, fmt.Errorf("Can't open file '%s': %s", s.scriptFile, reason(err))
	}
	keys := len(args)
	if comma := slices.Index(args, ","); comma >= 0 {
		keys, args = comma, slices.Delete(args, comma, comma+1)
	}
	return append([]string{"EVAL", string(script), strconv.Itoa(keys)}, args...), nil
}

func (s *session) report(err error) {
	if err != errReported {
		fmt.Fprintln(s.Stderr, strings.TrimSpace(err.Error()))
	}
}
