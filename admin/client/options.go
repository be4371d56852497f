package client

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"redoubt/internal/cli"
	"redoubt/internal/tlsconf"
)

// Options is a command line of redis-cli. Parse returns it.
type Options struct {
	Help, Version bool // the caller prints them, and does not call Run

	host, socket   string
	port           int
	family         string        // of net.LookupIP; "": any
	connectTimeout time.Duration // 0: none
	db             int
	protocol       int // 0: the default of the format
	name           string
	followRedirect bool

	user                       string
	password                   *string // nil: no login. An empty password is one
	askPassword, noAuthWarning bool

	tls, insecure bool
	serverName    string
	files         tlsconf.Files

	command      []string
	repeat       int // negative: without end
	interval     time.Duration
	lastArgStdin bool
	stdinTag     string
	scriptFile   string

	format                           format // 0: by the kind of standard output
	elementDelimiter, replyDelimiter string
	showPushes                       string // "": on a terminal
	failOnError                      bool

	scan, pipe  bool
	pattern     string
	count       int
	pipeTimeout time.Duration // 0: none
	rdbFile     string

	bigKeys, memKeys, hotKeys bool
	hotSeconds                int
}

// option describes one option. Package cli cannot read them: most have one dash, and the command ends them.
type option struct {
	names       string // separated by ", "
	placeholder string // "": it takes no value
	help        string
	set         func(value string) error
}

func (o *Options) table() []option {
	return slices.Concat(o.connectionOptions(), o.commandOptions(), o.outputOptions())
}

func (o *Options) connectionOptions() []option {
	return []option{
		{"-h", "HOST", "Host of the node. [127.0.0.1]", text(&o.host)},
		{"-p", "PORT", "Its port. [6379]", integer(&o.port, 0, math.MaxUint16)},
		{"--addr", "HOST:PORT", "Both, as in the other subcommands.", o.setAddr},
		{"-4", "", "Prefer IPv4.", constant(&o.family, "ip4")},
		{"-6", "", "Prefer IPv6.", constant(&o.family, "ip6")},
		{"-s", "PATH", "Unix socket, in place of host and port.", text(&o.socket)},
		{"-u", "URL", "redis://USER:PASSWORD@HOST:PORT/DATABASE, or rediss:// for TLS.", o.setURL},
		{"-t", "SECONDS", "Maximum time to wait for the connection.", seconds(&o.connectTimeout)},
		{"-n", "NUMBER", "Database.", integer(&o.db, 0, math.MaxInt32)},
		{"-2", "", "Use RESP2.", constant(&o.protocol, 2)},
		{"-3", "", "Use RESP3.", constant(&o.protocol, 3)},
		{"-c", "", "Follow -MOVED and -ASK to another node.", constant(&o.followRedirect, true)},
		{"--name", "NAME", "Name of the connection in CLIENT LIST.", text(&o.name)},
		{"-a, --pass", "PASSWORD", "Password. [REDISCLI_AUTH or VALKEYCLI_AUTH in the environment]", o.setPassword},
		{"--user", "NAME", "Log in as this user.", text(&o.user)},
		{"--askpass", "", "Read the password from standard input.", constant(&o.askPassword, true)},
		{"--no-auth-warning", "", "Do not warn about a password in an option.", constant(&o.noAuthWarning, true)},
		{"--tls", "", "Use TLS.", constant(&o.tls, true)},
		{"--cacert", "FILE", "Authority of the node. [those of the system]", text(&o.files.CA)},
		{"--cacertdir", "DIR", "Directory with such files.", text(&o.files.CADir)},
		{"--cert", "FILE", "Certificate for a node that requires one.", text(&o.files.Cert)},
		{"--key", "FILE", "Its key.", text(&o.files.Key)},
		{"--sni", "NAME", "Name of the node for TLS. [the host]", text(&o.serverName)},
		{"--insecure", "", "Accept any certificate, so the server may be anyone.", constant(&o.insecure, true)},
	}
}

func (o *Options) commandOptions() []option {
	return []option{
		{"-x", "", "Standard input is the last argument of the command.", constant(&o.lastArgStdin, true)},
		{"-X", "WORD", "Standard input replaces this argument.", text(&o.stdinTag)},
		{"-r", "NUMBER", "Send the command so many times; -1 is forever.", integer(&o.repeat, -1, math.MaxInt)},
		{"-i", "SECONDS", "Pause between the commands of -r, and between the steps of a scan.", seconds(&o.interval)},
		{"--eval", "FILE", "Run this Lua script. Its keys follow, then a comma, then its arguments.",
			text(&o.scriptFile)},
		{"--scan", "", "List all keys.", constant(&o.scan, true)},
		{"--pattern", "PATTERN", "List only these keys.", text(&o.pattern)},
		{"--count", "NUMBER", "Keys that each SCAN examines. [10]", integer(&o.count, 1, math.MaxInt)},
		{"--bigkeys", "", "Find the longest key of each type. Each node has all keys.", constant(&o.bigKeys, true)},
		{"--memkeys", "", "The same by memory.", constant(&o.memKeys, true)},
		{"--hotkeys", "", "Find the busiest keys of the clients of all nodes.", constant(&o.hotKeys, true)},
		{"--hotkeys-time", "SECONDS", "How long it counts. [5]", integer(&o.hotSeconds, 1, 1_000_000)},
		{"--pipe", "", "Send standard input as one pipeline, and count the replies.", constant(&o.pipe, true)},
		{"--pipe-timeout", "SECONDS", "Maximum time between its last replies. [30]", seconds(&o.pipeTimeout)},
		{"--rdb", "FILE", `Save all data as an RDB file; "-" is standard output.`, text(&o.rdbFile)},
	}
}

func (o *Options) outputOptions() []option {
	return []option{
		{"-e", "", "Exit with code 1 if the reply to the command is an error.", constant(&o.failOnError, true)},
		{"--raw", "", "Print values as they are. [unless the output is a terminal]", constant(&o.format, formatRaw)},
		{"--no-raw", "", "Print types, quotes and numbered elements.", constant(&o.format, formatTerminal)},
		{"--csv", "", "Print CSV.", constant(&o.format, formatCSV)},
		{"--json", "", "Print JSON, and use RESP3 unless there is -2.", constant(&o.format, formatJSON)},
		{"-d", "TEXT", "Separator of raw elements. [a new line]", text(&o.elementDelimiter)},
		{"-D", "TEXT", "End of a raw reply. [a new line]", text(&o.replyDelimiter)},
		{"--show-pushes", "yes|no", "Print the pushes of RESP3. [on a terminal]", text(&o.showPushes)},
		{"-v, --version", "", "Print the version.", constant(&o.Version, true)},
		{"--help", "", "Print this text.", constant(&o.Help, true)},
	}
}

// OptionsHelp returns the part of a help text that lists the options.
func OptionsHelp() string {
	var b strings.Builder
	for _, opt := range new(Options).table() {
		head := opt.names + " " + opt.placeholder
		for _, line := range cli.Wrap(opt.help, 54) {
			fmt.Fprintf(&b, "  %-24s%s\n", head, line)
			head = ""
		}
	}
	return b.String()
}

// Flags returns the options with two dashes, for the completion in a shell.
func Flags() (flags []*cli.Flag) {
	for _, opt := range new(Options).table() {
		if _, name, ok := strings.Cut(opt.names, "--"); ok {
			flags = append(flags, &cli.Flag{Name: name, Placeholder: opt.placeholder, Help: opt.help})
		}
	}
	return flags
}

// Parse reads a command line. The first argument without a dash begins the command.
func Parse(args []string) (Options, error) {
	o := Options{
		host: "127.0.0.1", port: 6379, repeat: 1, elementDelimiter: "\n", replyDelimiter: "\n",
		pattern: "*", count: 10, pipeTimeout: 30 * time.Second, hotSeconds: 5,
	}
	table := o.table()
	for len(args) > 0 && strings.HasPrefix(args[0], "-") {
		name, value := args[0], ""
		args = args[1:]
		if name == "-h" && len(args) == 0 {
			name = "--help"
		}
		i := slices.IndexFunc(table, func(opt option) bool {
			return slices.Contains(strings.Split(opt.names, ", "), name)
		})
		if i < 0 {
			return o, unknownOption(name)
		}
		if table[i].placeholder != "" {
			if len(args) == 0 {
				return o, fmt.Errorf("%s needs a value: %[1]s %s", name, table[i].placeholder)
			}
			value, args = args[0], args[1:]
		}
		if err := table[i].set(value); err != nil {
			return o, fmt.Errorf("%s: %w", name, err)
		}
	}
	o.command = args
	return o, o.check()
}

func unknownOption(arg string) error {
	name, _, hasValue := strings.Cut(arg, "=") // the value may be a secret
	if hasValue {
		return fmt.Errorf("%s: write a space between an option and its value", name)
	}
	hint := ""
	switch name {
	case "--stat":
		hint = `; "redoubt watch" shows a cluster live`
	case "--latency", "--latency-history", "--latency-dist":
		hint = `; "redoubt bench" measures latency`
	case "--cluster":
		hint = `; "redoubt member" changes a cluster`
	}
	return fmt.Errorf("this client has no option %s%s", name, hint)
}

func (o *Options) check() error {
	switch {
	case o.lastArgStdin && o.stdinTag != "":
		return errors.New("-x and -X exclude each other")
	case o.stdinTag != "" && !slices.Contains(o.command, o.stdinTag):
		return errors.New("the word of -X is no argument of the command")
	case o.followRedirect && o.socket != "":
		return errors.New("-c and -s exclude each other")
	case (o.files.Cert == "") != (o.files.Key == ""):
		return errors.New("--cert and --key belong together")
	}
	return nil
}

func (o *Options) setPassword(password string) error {
	o.password = &password
	return nil
}

// setAddr takes the first address of a list.
func (o *Options) setAddr(list string) error {
	first, _, _ := strings.Cut(list, ",")
	host, port, err := net.SplitHostPort(first)
	if err != nil {
		return errors.New("an address has the format HOST:PORT")
	}
	o.host = cmp.Or(host, o.host)
	return integer(&o.port, 0, math.MaxUint16)(port)
}

// escapeLogin escapes the characters at which package url would end the login. For redis-cli only @ ends it.
func escapeLogin(s string) string {
	scheme, rest, _ := strings.Cut(s, "://")
	end := max(0, strings.LastIndexByte(rest, '@'))
	login := regexp.MustCompile(`[^\w%:]`).ReplaceAllStringFunc(rest[:end], url.PathEscape)
	return scheme + "://" + login + rest[end:]
}

// setURL changes only what the URL names, unlike resp.ParseURL. Errors never contain the URL, because it may
// have a password.
func (o *Options) setURL(s string) error {
	u, err := url.Parse(escapeLogin(s))
	if err != nil || !slices.Contains([]string{"redis", "rediss", "valkey", "valkeys"}, u.Scheme) {
		return errors.New("the URL has the format redis://[[USER:]PASSWORD@]HOST[:PORT][/DATABASE]; " +
			"write special characters of a password as %XX")
	}
	o.tls = o.tls || u.Scheme == "rediss" || u.Scheme == "valkeys"
	o.host = cmp.Or(u.Hostname(), o.host)
	if password, hasUser := u.User.Password(); hasUser {
		o.user, o.password = u.User.Username(), &password
	} else if u.User != nil {
		o.password = new(u.User.Username())
	}
	port := cmp.Or(u.Port(), strconv.Itoa(o.port))
	db := cmp.Or(strings.Trim(u.Path, "/"), strconv.Itoa(o.db))
	if integer(&o.port, 0, math.MaxUint16)(port) != nil || integer(&o.db, 0, math.MaxInt32)(db) != nil {
		return errors.New("the port or the database of the URL is wrong")
	}
	return nil
}

func text(field *string) func(string) error {
	return func(value string) error {
		*field = value
		return nil
	}
}

func constant[T any](field *T, value T) func(string) error {
	return func(string) error {
		*field = value
		return nil
	}
}

func integer(field *int, lowest, highest int) func(string) error {
	return func(value string) error {
		n, err := strconv.Atoi(value)
		if err != nil || n < lowest || n > highest {
			return fmt.Errorf("%q is not a number from %d to %d", value, lowest, highest)
		}
		*field = n
		return nil
	}
}

func seconds(field *time.Duration) func(string) error {
	return func(value string) error {
		d, err := time.ParseDuration(value + "s")
		if _, notPlain := strconv.ParseFloat(value, 64); err != nil || notPlain != nil || d < 0 {
			return fmt.Errorf("%q is not a number of seconds", value)
		}
		*field = d
		return nil
	}
}
