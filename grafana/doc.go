// Package grafana has the configuration of Prometheus and Grafana, and the tests of these files:
//
//	dashboards/redoubt.json     the dashboard
//	generate/                   the program that writes the dashboard
//	provisioning/               makes Grafana load the dashboard and its data source
//	prometheus/prometheus.yml   scrapes the nodes in targets.yml
//	prometheus/alerts.yml       the alerts; alerts_test.yml tests each of them
//
// To change the dashboard, change generate/rows.go and run "make dashboard". generate/doc.go has an example.
// Each alert needs a rule, a test, and a section in docs/PROBLEMS.md that says what to do.
//
// Tests in lab/e2e run each query on a Prometheus that scrapes a cluster.
package grafana
