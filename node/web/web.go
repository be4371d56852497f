package web

import (
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/internal/connlimit"
	"redoubt/server"
	"redoubt/server/status"
)

// Config configures the HTTP port. The fields from Changes on are optional.
type Config struct {
	Node     server.Node
	Server   *server.Server // executes requests for keys; its password is valid here, too
	Gatherer prometheus.Gatherer
	Ready    func() []status.Check
	Log      *slog.Logger

	Token    string       // allows actions; "": only on loopback
	Hosts    []string     // valid host names of this port, besides IP addresses and localhost
	Warnings []string     // about risky settings; sent as events
	Pprof    http.Handler // serves /debug/pprof/
}

// Server is the HTTP port of one node.
type Server struct {
	config       Config
	hub          *hub
	cluster      *cluster
	http         *http.Server
	slots        connlimit.Pool
	largeHeaders connlimit.Pool
	openConns    atomic.Int64
	tickets      tickets

	views         chan struct{} // has an element for each request that reads a view
	encoding      sync.Mutex    // one page or command is encoded at a time
	decoding      sync.Mutex    // one body is decoded at a time
	longPage      sync.Mutex    // one page at a time decodes long replies
	changeReaders atomic.Int64
	progressEvery time.Duration
	// loopback: only this machine can connect to the listener.
	loopback atomic.Bool
}

// maxHeaderBytes limits the header of a request. It has room for a key of several kilobytes, which
// percent-encoding makes three times as long.
const maxHeaderBytes = 64 << 10

// maxPathBytes is more than any path has, except that of a key. The mux would repeat a path twice in a redirect.
const maxPathBytes = 256

// New returns the HTTP port. The caller must start Run and Serve.
func New(c Config) *Server {
	s := &Server{
		config: c, hub: newHub(), cluster: newCluster(c),
		slots: connlimit.Pool{Grace: connlimit.Grace}, progressEvery: progressEvery,
	}
	s.largeHeaders.Grace = connlimit.Grace
	s.views = make(chan struct{}, maxViews)
	s.http = &http.Server{
		Handler:             s.handler(),
		ReadHeaderTimeout:   5 * time.Second,
		ReadTimeout:         10 * time.Second,
		WriteTimeout:        90 * time.Second, // a profile takes 30 s by default
		IdleTimeout:         2 * time.Minute,
		MaxHeaderBytes:      maxHeaderBytes,
		MaxHeaderValueCount: maxHeaderItems,
		ConnContext:         s.open,
		ConnState:           s.connState,
		ErrorLog:            slog.NewLogLogger(c.Log.Handler(), slog.LevelWarn),
	}
	return s
}

// Serve answers requests on l until Close. Then it returns http.ErrServerClosed.
func (s *Server) Serve(l net.Listener) error {
	addr, ok := l.Addr().(*net.TCPAddr)
	s.loopback.Store(ok && addr.IP.IsLoopback())
	defer s.config.Server.Heap().OnExhausted(s.letGoOfMemory)()
	return s.http.Serve(listener{l, s})
}

// Close closes all connections.
func (s *Server) Close() error { return s.http.Close() }

func (s *Server) handler() http.Handler {
	mux := http.NewServeMux()
	s.addHealth(mux)
	s.addConsole(mux)
	mux.HandleFunc("GET /v1/cluster", s.serveCluster)
	mux.Handle("GET /v1/changes", handler(s.serveChanges))
	mux.Handle("GET /v1/search", handler(s.serveSearch))
	mux.Handle("GET /v1/value", handler(s.serveValue))
	mux.Handle("GET /v1/indexes", handler(s.serveIndexes))
	mux.Handle("GET /v1/query", handler(s.serveQuery))
	mux.Handle("GET /v1/slowlog", handler(s.serveSlowlog))
	mux.Handle("GET /v1/login", handler(s.serveLogin))
	mux.Handle("POST /v1/ticket", handler(s.serveTicket))
	mux.Handle("POST /v1/command", handler(s.serveCommand))
	mux.Handle("POST /v1/actions/edit", handler(s.serveEdit))
	mux.Handle("GET /events", handler(s.serveEvents))
	mux.Handle("POST /v1/actions/{action}", handler(s.serveAction))
	return handler(func(w http.ResponseWriter, r *http.Request) *problem {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
		endHeader(r)
		if s.loopback.Load() && !s.knownHost(r.Host) {
			return misdirected(r.Host)
		}
		// Not through the mux, which would clean the path and so change the key.
		if key, ok := strings.CutPrefix(r.URL.EscapedPath(), keysPath); ok {
			return s.serveKey(w, r, key)
		}
		if len(r.URL.Path) > maxPathBytes {
			return newProblem(http.StatusNotFound, "NOTFOUND", "there is no such path")
		}
		mux.ServeHTTP(w, r)
		return nil
	})
}
