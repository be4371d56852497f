package server

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/metrics"
	"redoubt/replica"
	"redoubt/resp"
	"redoubt/server/config"
)

// loadingNode is a node that has read a part of its snapshot.
type loadingNode struct {
	*replica.Handle
	at replica.Loading
}

func (n loadingNode) Recent() *replica.Status { return &replica.Status{Loading: &n.at} }

func (n loadingNode) Status() replica.Status { return *n.Recent() }

// While a node loads, it answers as Redis does: commands that need data get an error, and INFO shows
// the remaining time.
func TestLoading(t *testing.T) {
	began := time.Now().Add(-10 * time.Second)
	node := loadingNode{replica.NewHandle("n1"), replica.Loading{Task: "loads", Since: began, DoneBytes: 250, TotalBytes: 1000}}
	v := config.Default()
	v.RequirePass = "secret"
	s := New(Config{
		Node: node, Settings: NewSettings(v), Metrics: metrics.New(prometheus.NewRegistry()).Server,
		Log: slog.New(slog.DiscardHandler), Version: "test",
	})
	clients := listen(t)
	go s.Serve(clients)
	defer s.Shutdown(t.Context())
	w := dial(t, "tcp", clients.Addr().String())
	loading := "-" + resp.ErrLoading + "\r\n"
	w.want(t, "GET a", "-"+resp.ErrNoAuth+"\r\n")
	w.want(t, "AUTH app x", loading)
	w.want(t, "HELLO 3 AUTH app x", loading)
	w.want(t, "AUTH secret", "+OK\r\n")
	for _, line := range []string{"GET a", "SET a 1", "PING", "DBSIZE", "SAVE", "WAIT 1 0", "REDOUBT MEMBER LIST", "REDOUBT TRANSFER",
		"SHUTDOWN", "CONFIG GET requirepass", "CONFIG SET requirepass evil", "CLIENT PAUSE 1", "MONITOR"} {
		w.want(t, line, loading)
	}
	w.want(t, "SELECT 1", "+OK\r\n")
	w.want(t, "REDOUBT READY", "-NOTREADY loading: loads, 250 of 1000 bytes\r\n")
	w.want(t, "MULTI", "+OK\r\n")
	w.want(t, "GET a", loading)
	w.want(t, "EXEC", "-"+resp.ErrExecAbort+"\r\n")
	info := w.do(t, "INFO")
	for _, want := range []string{
		"loading:1", fmt.Sprint("loading_start_time:", began.Unix()), "loading_total_bytes:1000", "loading_loaded_bytes:250",
		"loading_loaded_perc:25.00", "loading_eta_seconds:3",
	} {
		if !strings.Contains(info, "\r\n"+want) {
			t.Errorf("INFO lacks %s: %s", want, info)
		}
	}
}
