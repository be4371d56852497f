// Package grafana has the configuration of Prometheus and Grafana, and the tests of these files:
//
//	dashboards/redoubt.json     the dashboard
//	provisioning/               makes Grafana load the dashboard and its data source
//	prometheus/prometheus.yml   scrapes the nodes in targets.yml
//	prometheus/alerts.yml       the alerts; alerts_test.yml tests each of them
//
// To change the dashboard, make it editable in Grafana and change it there. Then export it as JSON in
// the classic model, replace the file, and set "editable" to false again. Each alert needs a rule, a
// test, and a section in docs/PROBLEMS.md that says what to do.
//
// Tests in lab/e2e run each query on a Prometheus that scrapes a cluster.
package grafana
