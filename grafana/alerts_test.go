package grafana

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

func promtool(t *testing.T, args ...string) {
	t.Helper()
	path, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("promtool is not installed")
	}
	cmd := exec.Command(path, args...)
	cmd.Dir = "prometheus"
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool %v: %v\n%s", args, err, out)
	}
}

func TestPrometheusAcceptsTheConfiguration(t *testing.T) {
	promtool(t, "check", "config", "prometheus.yml")
}

func TestPrometheusAcceptsTheAlerts(t *testing.T) { promtool(t, "check", "rules", "alerts.yml") }

func TestAlertsFireWhenTheyShould(t *testing.T) {
	if testing.Short() {
		t.Skip("make nightly runs it")
	}
	promtool(t, "test", "rules", "alerts_test.yml")
}

// rules returns the text of each alert, by name.
func rules(t *testing.T) map[string]string {
	t.Helper()
	text, err := os.ReadFile("prometheus/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]string{}
	for _, rule := range strings.Split(string(text), "- alert: ")[1:] {
		name, body, _ := strings.Cut(rule, "\n")
		if all[name] != "" {
			t.Errorf("%s is defined twice", name)
		}
		all[name] = body
	}
	if len(all) < 10 {
		t.Fatalf("only %d alerts found", len(all))
	}
	return all
}

// Every alert needs an explanation of what to do.
func TestAlertsAreExplainedAndTested(t *testing.T) {
	page, err := os.ReadFile("../docs/PROBLEMS.md")
	if err != nil {
		t.Fatal(err)
	}
	tests, err := os.ReadFile("prometheus/alerts_test.yml")
	if err != nil {
		t.Fatal(err)
	}
	all := rules(t)
	for name, body := range all {
		for _, needed := range []string{
			"expr:", "labels: {severity: ", "summary: ", "description: ", "runbook: docs/PROBLEMS.md#" + strings.ToLower(name) + "\n",
		} {
			if !strings.Contains(body, needed) {
				t.Errorf("%s lacks %q", name, needed)
			}
		}
		_, severity, _ := strings.Cut(body, "{severity: ")
		severity, _, _ = strings.Cut(severity, "}")
		if !regexp.MustCompile(`\n### ` + name + `\n\n(?i:` + severity + `)\. \*\*`).Match(page) {
			t.Errorf("docs/PROBLEMS.md has no section %s that begins with its severity and, in bold, what to do", name)
		}
		if fires := regexp.MustCompile(`alertname: ` + name + `\n +exp_alerts:`); !fires.Match(tests) {
			t.Errorf("no test fires %s", name)
		}
		if !strings.Contains(string(tests), "alertname: "+name+"}") {
			t.Errorf("no test checks that %s does not always fire", name)
		}
	}
	for _, m := range regexp.MustCompile(`(?m)^### (Redoubt\w+)$`).FindAllStringSubmatch(string(page), -1) {
		if all[m[1]] == "" {
			t.Errorf("docs/PROBLEMS.md explains %s, which does not exist", m[1])
		}
	}
}
