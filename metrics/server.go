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
	RejectedMemory     = "memory"      // the heap was exhausted
	RejectedOpenFiles  = "open_files"  // the node needed the descriptor for a file
)

// Server contains the series for client connections. Package stats counts the others itself.
type Server struct {
	FailedLogins prometheus.Counter
	// The latencies of commands, by class.
	ReadSeconds, WriteSeconds, AdminSeconds *Histogram

	rejected *prometheus.CounterVec
	errors   *prometheus.CounterVec
}

func newServer(b *builder) *Server {
	s := &Server{
		rejected: b.counterVec("redoubt_rejected_connections_total", "Refused client connections.",
			"reason", RejectedMaxClients, RejectedAuth, RejectedTLS, RejectedIdle, RejectedHTTP, RejectedOpenFiles,
			RejectedMemory),
		FailedLogins: b.counter("redoubt_failed_logins_total",
			"Wrong passwords and tokens, and logins that did not get their turn."),
		errors: b.counterVec("redoubt_errors_total",
			"Error replies by RESP error code. Codes that scripts invent count as other.", "code"),
	}
	latency := b.histogramVec("redoubt_command_latency_seconds",
		"Time in the node from the parsed command to the queued reply.",
		fastSeconds(), "class")
	s.ReadSeconds = latency.with("read")
	s.WriteSeconds = latency.with("write")
	s.AdminSeconds = latency.with("admin")
	return s
}

// ownErrorCodes are the codes of the errors that redoubt itself replies.
const ownErrorCodes = "BUSYGROUP BUSYKEY CLUSTERDOWN DENIED ERR EXECABORT FORGOTTEN GAP INVALIDOBJ IOERR LOADING " +
	"MISCONF MOVED NOAUTH NOGROUP NOMASTERLINK NOPERM NOPROTO NOQUORUM NOSCRIPT NOTBUSY NOTEXECUTED NOTREADY OOM " +
	"TRYAGAIN UNBLOCKED UNCERTAIN WRONGPASS WRONGTYPE"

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
