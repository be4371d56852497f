package web

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/pprof"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"redoubt/server"
)

// addHealth adds the paths for monitoring tools.
func (s *Server) addHealth(mux *http.ServeMux) {
	mux.Handle("GET /metrics", promhttp.HandlerFor(s.config.Gatherer, promhttp.HandlerOpts{EnableOpenMetrics: true}))
	// Alive only means that this handler runs. A supervisor must not kill the process because of a
	// problem with peers or the disk. Those are reported by /readyz.
	mux.HandleFunc("GET /healthz", alive)
	mux.HandleFunc("GET /livez", alive)
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		ready(w, s.config.Ready(), r.URL.Query().Has("verbose"))
	})
	mux.HandleFunc("GET /status", func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, http.StatusOK, publicStatus(s.config.Server, s.config.Server.StatusPage()))
	})
	if s.config.Pprof {
		mux.HandleFunc("GET /debug/pprof/", pprof.Index)
		mux.HandleFunc("GET /debug/pprof/cmdline", pprof.Cmdline)
		mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
		mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
		mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	}
}

func alive(w http.ResponseWriter, _ *http.Request) {
	plain(w, http.StatusOK)
	io.WriteString(w, "ok\n")
}

// ready answers 200 or 503. It lists failed checks always, and the others if verbose.
func ready(w http.ResponseWriter, checks []server.Check, verbose bool) {
	code := http.StatusOK
	for _, c := range checks {
		if !c.OK {
			code = http.StatusServiceUnavailable
		}
	}
	plain(w, code)
	for _, c := range checks {
		if c.OK && !verbose {
			continue
		}
		mark := "+"
		if !c.OK {
			mark = "-"
		}
		fmt.Fprintf(w, "[%s] %s", mark, c.Name)
		if c.Detail != "" {
			fmt.Fprintf(w, ": %s", c.Detail)
		}
		io.WriteString(w, "\n")
	}
	if code == http.StatusOK {
		io.WriteString(w, "ready\n")
	} else {
		io.WriteString(w, "not ready\n")
	}
}

func plain(w http.ResponseWriter, code int) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(code)
}

func writeJSON(w http.ResponseWriter, code int, v any) {
	body, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		panic(fmt.Sprintf("web: %T cannot be encoded as JSON: %v", v, err))
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(code)
	w.Write(append(body, '\n'))
}
