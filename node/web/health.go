package web

import (
	"net/http"
	"strings"

	"redoubt/server/status"

	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// addHealth adds the paths for monitoring tools.
func (s *Server) addHealth(mux *http.ServeMux) {
	metrics := promhttp.HandlerFor(s.config.Gatherer, promhttp.HandlerOpts{EnableOpenMetrics: true})
	mux.Handle("GET /metrics", s.report(metrics))
	// Alive only means that this handler runs. A supervisor must not kill the process because of a
	// problem with peers or the disk. Those are reported by /readyz.
	mux.HandleFunc("GET /healthz", alive)
	mux.HandleFunc("GET /livez", alive)
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		query, _ := parameters(r) // a probe gets its answer whatever they are
		_, isVerbose := query["verbose"]
		ready(w, s.config.Ready(), isVerbose)
	})
	mux.Handle("GET /status", s.report(http.HandlerFunc(s.serveStatus)))
	if s.config.Pprof != nil {
		mux.Handle("GET /debug/pprof/", fewAtATime(s.config.Pprof))
	}
}

func (s *Server) serveStatus(w http.ResponseWriter, _ *http.Request) {
	writeJSON(w, publicStatus(s.config.Server, s.config.Server.StatusPage()))
}

// fewAtATime limits the profiles that run. Each takes megabytes, and may last for minutes.
func fewAtATime(profile http.Handler) http.Handler {
	const maxProfiles = 4
	running := make(chan struct{}, maxProfiles)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case running <- struct{}{}:
			defer func() { <-running }()
			profile.ServeHTTP(w, r)
		case <-displaced(r):
		}
	})
}

const plainText = "text/plain; charset=utf-8"

func alive(w http.ResponseWriter, _ *http.Request) { respond(w, http.StatusOK, plainText, "ok") }

// ready answers 200 or 503. It lists failed checks always, and the others if verbose.
func ready(w http.ResponseWriter, checks []status.Check, verbose bool) {
	status, verdict := http.StatusOK, "ready"
	var lines []string
	for _, c := range checks {
		text := c.Name
		if c.Detail != "" {
			text += ": " + c.Detail
		}
		if !c.OK {
			status, verdict, lines = http.StatusServiceUnavailable, "not ready", append(lines, "[-] "+text)
		} else if verbose {
			lines = append(lines, "[+] "+text)
		}
	}
	respond(w, status, plainText, strings.Join(append(lines, verdict), "\n"))
}
