package metrics

import (
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// Values of the reason label of redoubt_rejected_connections_total.
const (
	RejectedMaxClients = "max_clients" // the limit of --maxclients was reached
	RejectedAuth       = "auth"        // refused by protected mode
	RejectedTLS        = "tls"         // no TLS, or no valid certificate
	RejectedIdle       = "idle"        // it had no login, or was an idle operator, and a newer one needed its place
	RejectedHTTP       = "http"        // the limit of HTTP connections was reached
	RejectedOpenFiles  = "open_files"  // the node needed the descriptor for a file
)

// Values of the class label of redoubt_command_latency_seconds.
const (
	ClassRead  = "read"
	ClassWrite = "write"
	ClassAdmin = "admin"
)

// Server contains the counters for client connections. All methods are safe for concurrent use.
type Server struct {
	ConnectionsReceived prometheus.Counter
	FailedLogins        prometheus.Counter
	NetInputBytes       prometheus.Counter
	NetOutputBytes      prometheus.Counter

	rejected           *prometheus.CounterVec
	calls              *prometheus.CounterVec
	seconds            *prometheus.CounterVec
	failed             *prometheus.CounterVec
	errors             *prometheus.CounterVec
	read, write, admin prometheus.Observer
}

func newServer(b *builder) *Server {
	s := &Server{
		ConnectionsReceived: b.counter("redoubt_connections_received_total", "Accepted client connections."),
		rejected: b.counterVec("redoubt_rejected_connections_total", "Refused client connections.",
			"reason", RejectedMaxClients, RejectedAuth, RejectedTLS, RejectedIdle, RejectedHTTP, RejectedOpenFiles),
		FailedLogins: b.counter("redoubt_failed_logins_total", "Wrong passwords and tokens, and logins that did not get their turn."),
		calls:        b.counterVec("redoubt_commands_total", "Commands executed, by command.", "cmd"),
		seconds:      b.counterVec("redoubt_commands_duration_seconds_total", "Time spent serving commands, by command.", "cmd"),
		failed:       b.counterVec("redoubt_commands_failed_total", "Commands that replied with an error, by command.", "cmd"),
		errors:       b.counterVec("redoubt_errors_total", "Error replies by RESP error code. Codes that scripts invent count as other.", "code"),
	}
	latency := b.histogramVec("redoubt_command_latency_seconds", "Server-side latency from parsed command to reply queued.",
		fastSeconds(), "class", ClassRead, ClassWrite, ClassAdmin)
	s.read = latency.WithLabelValues(ClassRead)
	s.write = latency.WithLabelValues(ClassWrite)
	s.admin = latency.WithLabelValues(ClassAdmin)
	s.NetInputBytes = b.counter("redoubt_net_input_bytes_total", "Bytes read from clients.")
	s.NetOutputBytes = b.counter("redoubt_net_output_bytes_total", "Bytes written to clients.")
	return s
}

// Command contains the counters of one command.
type Command struct {
	Calls   prometheus.Counter
	Seconds prometheus.Counter
	Failed  prometheus.Counter // replies that are errors; included in Calls
}

// Command returns the counters of a command. name must be the lower-case name from the command
// table, never the text that a client has sent. Callers should keep the result, because each
// call looks up three series.
func (s *Server) Command(name string) *Command {
	return &Command{
		Calls:   s.calls.WithLabelValues(name),
		Seconds: s.seconds.WithLabelValues(name),
		Failed:  s.failed.WithLabelValues(name),
	}
}

// Observe records the latency of a command. Any class except ClassRead and ClassWrite counts as
// ClassAdmin.
func (s *Server) Observe(class string, seconds float64) {
	switch class {
	case ClassRead:
		s.read.Observe(seconds)
	case ClassWrite:
		s.write.Observe(seconds)
	default:
		s.admin.Observe(seconds)
	}
}

// ownErrorCodes are the codes of the errors that redoubt itself replies.
const ownErrorCodes = "BUSYGROUP BUSYKEY CLUSTERDOWN DENIED ERR EXECABORT FORGOTTEN GAP INVALIDOBJ IOERR LOADING MISCONF MOVED NOAUTH " +
	"NOGROUP NOPERM NOPROTO NOQUORUM NOSCRIPT NOTBUSY NOTREADY OOM TRYAGAIN UNBLOCKED UNCERTAIN WRONGPASS WRONGTYPE"

// OtherErrors stands for error codes that are not counted by themselves.
const OtherErrors = "other"

// Errors returns the counter of error replies with the given code. Scripts can reply any code, so
// all codes that are not redoubt's own share one series. Callers should keep the result.
func (s *Server) Errors(code string) prometheus.Counter {
	if !slices.Contains(strings.Fields(ownErrorCodes), code) {
		code = OtherErrors
	}
	return s.errors.WithLabelValues(code)
}

// RejectedConnections returns the counter of connections refused for the given reason.
func (s *Server) RejectedConnections(reason string) prometheus.Counter {
	return s.rejected.WithLabelValues(reason)
}
