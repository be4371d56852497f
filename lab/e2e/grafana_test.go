package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"redoubt/internal/freeport"
	"redoubt/internal/tlsconf"
)

// Every query of the dashboard and every series in an alert has data, in a real Prometheus that
// scrapes a healthy cluster under load. So no panel is empty because there is no error. The alerts
// themselves and the annotations have no data then. The first panel shows what happens to the
// cluster. The test runs alone, because a cluster that is short of CPU is shown as degraded.
func TestGrafanaShowsACluster(t *testing.T) {
	nightly(t)
	path := tool(t, "prometheus")
	settings := append(settingsOf(tlsconf.Optional, newTestAuthority(t).node),
		"--changes-retention", "10mb", "--max-process-memory", littleMemory)
	c := newCluster(t, 3, settings...)
	c.startAll()
	pipelined(t, dialRedis(t, c.leader().Addr), coldKeys, func(i int) ([]string, string) {
		return []string{"SET", fmt.Sprint("cold", i), coldValue(i, 0)}, "OK"
	})
	var said strings.Builder
	if code := runCommand(t.Context(), "backup", []string{"--to", t.TempDir() + "/backup", "--addr", c.addrs()}, &said, &said); code != exitOK {
		t.Fatalf("backup: exit code %d, %s", code, &said)
	}
	prom := c.startPrometheus(path)
	c.keepBusy()

	board := readDashboard(t)
	hasData := func(what, expr string) {
		t.Helper()
		c.await("data for "+what+": "+expr, func() bool { return len(prom.query(expr)) > 0 })
	}
	state := ""
	for _, p := range board.Panels {
		for _, q := range p.Targets {
			if strings.Contains(q.Expr, "redoubt_task_") {
				c.duringBackup(func() { hasData(p.Title, q.Expr) })
			} else {
				hasData(p.Title, q.Expr)
			}
		}
		if p.Title == "Cluster" {
			state = p.Targets[0].Expr
		}
	}
	for _, r := range prom.rules() {
		for _, selector := range selectors(r.Query) {
			hasData(r.Name, selector)
		}
	}
	if firing := prom.query(`ALERTS{alertstate="firing",alertname!~"RedoubtSlowFsync|RedoubtFrequentElections"}`); len(firing) > 0 {
		t.Errorf("alerts fire on a healthy cluster: %v", firing) // the two depend on the machine
	}

	shows := func(what string, want float64) {
		t.Helper()
		c.await("the dashboard says "+what, func() bool {
			return slices.Equal(slices.Collect(maps.Values(prom.query(state))), []float64{want})
		})
	}
	shows("HEALTHY", 2)
	leader := c.leader()
	followers := slices.DeleteFunc(slices.Clone(c.nodes), func(n *testNode) bool { return n == leader })
	followers[0].Kill()
	shows("DEGRADED", 1)
	leader.Kill()
	shows("DOWN", 0)
	c.await("RedoubtNoLeader fires", func() bool {
		return len(prom.query(`ALERTS{alertname="RedoubtNoLeader",alertstate="firing"}`)) == 1
	})
	c.start(followers[0])
	c.start(leader)
	shows("HEALTHY", 2)
	for _, a := range board.Annotations.List {
		hasData(a.Name, a.Target.Expr)
	}
	for _, r := range prom.rules() {
		if r.Health != "ok" {
			t.Errorf("alert %s: %s: %s", r.Name, r.Health, r.LastError)
		}
	}
}

// duringBackup calls f while a task runs. The backup does not finish, because nobody reads it. After a while the node
// closes such a client.
func (c *testCluster) duringBackup(f func()) {
	client := c.dialled(c.leader().Addr)
	defer client.Close()
	client.Send("REDOUBT", "BACKUP", "FILES")
	check(c.t, client.Flush())
	f()
}

// keepBusy sends all kinds of commands to every node until the test ends.
func (c *testCluster) keepBusy() {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		pause := time.NewTicker(20 * time.Millisecond)
		defer pause.Stop()
		for i := 0; ctx.Err() == nil; i++ {
			for _, n := range c.nodes {
				client := n.client()
				pipe := client.Pipeline()
				pipe.Set(ctx, fmt.Sprint("k", i%100), i, 0)
				pipe.Set(ctx, "short", i, 50*time.Millisecond)
				pipe.Incr(ctx, "n")
				_, _ = pipe.Exec(ctx) // errors are normal, because nodes are killed
				client.Get(ctx, fmt.Sprint("k", i%100))
				client.Get(ctx, "missing")
				client.Get(ctx, fmt.Sprint("cold", i%coldKeys))
				client.Do(ctx, "INCR", "n", "too", "many")
				client.Append(ctx, "text", "x")
				client.Incr(ctx, "text") // not a number
				client.Do(ctx, "FT.CREATE", "books", "PREFIX", 1, "book:", "SCHEMA", "year", "NUMERIC")
				client.Do(ctx, "FT.SEARCH", "books", "*")
				if i%100 == 0 {
					client.Do(ctx, "BGSAVE")
				}
				client.Close()
			}
			<-pause.C
		}
	}()
	c.t.Cleanup(func() {
		cancel()
		<-done
	})
}

// scraper is a running Prometheus that scrapes the cluster.
type scraper struct {
	c   *testCluster
	url string
}

// startPrometheus runs Prometheus with the files of grafana/, but with the addresses of this
// cluster and shorter intervals.
func (c *testCluster) startPrometheus(path string) *scraper {
	t := c.t
	t.Helper()
	dir := t.TempDir()
	var targets strings.Builder
	for _, n := range c.nodes {
		fmt.Fprintf(&targets, "- targets: [%q]\n  labels: {instance: %s}\n", n.HTTPAddr, n.ID)
	}
	files := map[string]string{"targets.yml": targets.String()}
	for _, name := range []string{"prometheus.yml", "alerts.yml"} {
		text, err := os.ReadFile("../../grafana/prometheus/" + name)
		if err != nil {
			t.Fatal(err)
		}
		files[name] = strings.NewReplacer("_interval: 5s", "_interval: 250ms", "for: 10s", "for: 1s").Replace(string(text))
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	addr := freeport.Addrs(t, 1)[0]
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command(path, "--config.file", filepath.Join(dir, "prometheus.yml"),
		"--storage.tsdb.path", filepath.Join(dir, "data"), "--web.listen-address", addr)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // killed
		if text, _ := os.ReadFile(log.Name()); t.Failed() {
			t.Logf("log of Prometheus (its end):\n%s", text[max(0, len(text)-2000):])
		}
	})
	p := &scraper{c, "http://" + addr}
	c.await("Prometheus is ready", func() bool {
		res, err := http.Get(p.url + "/-/ready")
		if err != nil {
			return false
		}
		res.Body.Close()
		return res.StatusCode == http.StatusOK
	})
	return p
}

// get sends a request to the API of Prometheus. An error fails the test.
func (p *scraper) get(path string, values url.Values, data any) {
	p.c.t.Helper()
	res, err := http.PostForm(p.url+path, values)
	if path != "/api/v1/query" {
		res, err = http.Get(p.url + path)
	}
	if err != nil {
		p.c.t.Fatal(err)
	}
	defer res.Body.Close()
	answer := struct {
		Status, Error string
		Data          any
	}{Data: data}
	if err := json.NewDecoder(res.Body).Decode(&answer); err != nil || answer.Status != "success" {
		p.c.t.Fatalf("Prometheus refuses %v: %s, %v", values, answer.Error, err)
	}
}

// query returns the value of every series, without those that are not a number.
func (p *scraper) query(expr string) map[string]float64 {
	p.c.t.Helper()
	expr = strings.NewReplacer("$job", "redoubt", "$instance", ".+", "$__rate_interval", "10s").Replace(expr)
	var data struct {
		ResultType string
		Result     json.RawMessage
	}
	p.get("/api/v1/query", url.Values{"query": {expr}}, &data)
	var vector []struct {
		Metric map[string]string
		Value  [2]any
	}
	if err := json.Unmarshal(data.Result, &vector); err != nil {
		p.c.t.Fatalf("%s is a %s: %v", expr, data.ResultType, err)
	}
	values := map[string]float64{}
	for _, s := range vector {
		var v float64
		if _, err := fmt.Sscan(s.Value[1].(string), &v); err == nil && v == v {
			values[fmt.Sprint(s.Metric)] = v
		}
	}
	return values
}

type rule struct{ Name, Query, Health, LastError string }

func (p *scraper) rules() []rule {
	p.c.t.Helper()
	var data struct{ Groups []struct{ Rules []rule } }
	p.get("/api/v1/rules", nil, &data)
	if len(data.Groups) != 1 || len(data.Groups[0].Rules) < 10 {
		p.c.t.Fatalf("Prometheus has other alerts: %+v", data)
	}
	return data.Groups[0].Rules
}

// selectors returns the series in a query.
func selectors(query string) []string {
	return regexp.MustCompile(`\b(?:(?:redoubt|process)_\w+|up)\b(?:\{[^}]*\})?`).FindAllString(query, -1)
}

type panel struct {
	Title   string
	Targets []struct{ Expr string }
	Panels  []panel // of a collapsed row
}

type dashboard struct {
	Panels      []panel
	Annotations struct {
		List []struct {
			Name   string
			Target struct{ Expr string }
		}
	}
}

func readDashboard(t *testing.T) (d dashboard) {
	t.Helper()
	text, err := os.ReadFile("../../grafana/dashboards/redoubt.json")
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(text, &d); err != nil {
		t.Fatal(err)
	}
	for _, row := range d.Panels {
		d.Panels = append(d.Panels, row.Panels...)
	}
	return d
}

// promtool accepts the metrics page of a node after some traffic.
func TestMetricsPageIsSound(t *testing.T) {
	t.Parallel()
	nightly(t)
	promtool := tool(t, "promtool")
	c := newCluster(t, 1)
	c.startAll()
	c.set("a", "1")
	res, err := http.Get("http://" + c.nodes[0].HTTPAddr + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	cmd := exec.Command(promtool, "check", "metrics")
	cmd.Stdin = res.Body
	if out, err := cmd.CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("promtool check metrics: %v\n%s", err, out)
	}
}
