// Generate writes ../dashboards/redoubt.json. "make dashboard" runs it. It is a module of its own, so that
// redoubt does not depend on Grafana's SDK.
//
// To add a panel, put it into a grid in rows.go. Its position and its id follow from the order:
//
//	graph("Network in", "Bps", "Bytes received from clients.").
//		query("{{instance}}", `rate(redoubt_net_input_bytes_total{@nodes}[@rate])`),
//
// panel.go has the kinds of panels and their options. Queries are PromQL with three abbreviations:
//
//	@cluster   selects all nodes of the chosen cluster
//	@nodes     selects only the chosen nodes
//	@rate      is the range that Grafana computes for a rate
package main
