package server

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"redoubt/resp/redistest"
	"redoubt/server/config"
)

// The files in testdata are transcripts over real sockets. The replies in testdata/redis were recorded
// from Redis. redoubt must send the same bytes, and TestRedisAgrees checks that Redis still does. The
// replies in testdata/redoubt are those of redoubt only.
//
//	server requirepass=secret       starts a new server with these settings
//	run                             steps, one per line:
//	  a: PING | GET k               connection a sends both in one write
//	  a: ~CLIENT REPLY OFF          no reply is expected
//	  a: ?HELLO 3                   a reply is expected, but not shown
//	  a: %*0\r\n*1\r\n$4\r\nPING    raw bytes, one reply
//	  a: EOF                        the server closes the connection
//	counts                          the numbers of commands and errors in INFO
//	slowlog                         the commands of SLOWLOG GET, oldest first
func TestTranscripts(t *testing.T) {
	t.Parallel()
	playAll(t, func(in *instance) string { return in.addr })
}

// The replies do not depend on how the requests are divided into packets.
func TestTranscriptsByteByByte(t *testing.T) {
	t.Parallel()
	playAll(t, func(in *instance) string {
		l := listen(t)
		in.work.Go(func() { _ = in.Serve(slowly{l}) })
		return l.Addr().String()
	})
}

// slowly accepts connections whose Read returns one byte at a time.
type slowly struct{ net.Listener }

func (l slowly) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return byteByByte{nc.(*net.TCPConn)}, nil
}

type byteByByte struct{ *net.TCPConn }

func (c byteByByte) Read(p []byte) (int, error) { return c.TCPConn.Read(p[:min(len(p), 1)]) }

// playAll runs all transcripts. serve returns the address to use for a server.
func playAll(t *testing.T, serve func(in *instance) (addr string)) {
	for _, dir := range []string{"testdata/redis", "testdata/redoubt"} {
		datadriven.Walk(t, dir, func(t *testing.T, path string) {
			play(t, path, func(t *testing.T, args []datadriven.CmdArg) (network, addr string) {
				return "tcp", serve(start(t, func(v *config.Settings) {
					v.SlowerThanMicros = -1 // on a busy machine any command may be slow
					for _, arg := range args {
						if errText := setAll(v, [][]byte{[]byte(arg.Key), []byte(arg.Vals[0])}); errText != "" {
							t.Fatal(errText)
						}
					}
				}))
			})
		})
	}
}

func TestRedisAgrees(t *testing.T) {
	t.Parallel()
	datadriven.Walk(t, "testdata/redis", func(t *testing.T, path string) {
		play(t, path, func(t *testing.T, args []datadriven.CmdArg) (network, addr string) {
			flags := []string{"--slowlog-log-slower-than", "-1"}
			for _, arg := range args {
				flags = append(flags, "--"+arg.Key, arg.Vals[0])
			}
			return "unix", redistest.Start(t, flags...)
		})
	})
}

func play(t *testing.T, path string, begin func(t *testing.T, args []datadriven.CmdArg) (network, addr string)) {
	var network, addr string
	conns := map[string]*wire{}
	datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
		switch d.Cmd {
		case "server":
			network, addr = begin(t, d.CmdArgs)
			conns = map[string]*wire{}
			return ""
		case "run":
			if addr == "" {
				network, addr = begin(t, nil)
			}
			var out strings.Builder
			for _, line := range strings.Split(d.Input, "\n") {
				step(t, &out, line, func(name string) *wire {
					if conns[name] == nil {
						conns[name] = dial(t, network, addr)
					}
					return conns[name]
				})
			}
			return out.String()
		case "counts":
			return counts(dial(t, network, addr).do(t, "INFO all"))
		case "slowlog":
			return slowCommands(t, dial(t, network, addr))
		}
		d.Fatalf(t, "unknown directive %s", d.Cmd)
		return ""
	})
}

func step(t *testing.T, out *strings.Builder, line string, conn func(name string) *wire) {
	name, rest, ok := strings.Cut(strings.TrimSpace(line), ": ")
	if !ok {
		t.Fatalf("not a step: %q", line)
	}
	w := conn(name)
	if rest == "EOF" {
		fmt.Fprintf(out, "%s: EOF %s\n", name, strconv.Quote(w.rest(t)))
		return
	}
	var send strings.Builder
	var shown []bool
	for _, command := range strings.Split(rest, " | ") {
		silent := strings.HasPrefix(command, "~")
		hidden := strings.HasPrefix(command, "?")
		command = strings.TrimLeft(command, "~?")
		if raw, ok := strings.CutPrefix(command, "%"); ok {
			text, err := strconv.Unquote(`"` + raw + `"`)
			if err != nil {
				t.Fatalf("%s: %v", command, err)
			}
			send.WriteString(text)
		} else {
			send.WriteString(command + "\r\n")
		}
		if !silent {
			shown = append(shown, !hidden)
		}
	}
	w.send(t, send.String())
	for _, show := range shown {
		raw, err := w.readReply(nil)
		if err != nil {
			t.Fatalf("%s: %v (so far %q)", line, err, raw)
		}
		reply := strings.ReplaceAll(strings.TrimSuffix(string(raw), "\r\n"), "\r\n", " ")
		if !show {
			reply = "(a reply)"
		}
		fmt.Fprintf(out, "%s: %s\n", name, idInHello.ReplaceAllString(reply, "id :N"))
	}
}

// idInHello matches the ID of a client, which differs in each run.
var idInHello = regexp.MustCompile(`id :\d{16}\b`)

// counts returns the fields of INFO that do not depend on time.
func counts(info string) string {
	var lines []string
	for line := range strings.Lines(info) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		if from, to := strings.Index(value, ",usec="), strings.Index(value, ",rejected_calls="); from >= 0 && to >= 0 {
			value = value[:from] + value[to:]
		}
		if strings.HasPrefix(name, "cmdstat_") || strings.HasPrefix(name, "errorstat_") || name == "total_error_replies" || name == "total_commands_processed" {
			lines = append(lines, name+" "+value)
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
