package main

import (
	"bytes"
	"encoding/json"
	"log"
	"os"

	"github.com/grafana/grafana-foundation-sdk/go/common"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
	"github.com/grafana/grafana-foundation-sdk/go/prometheus"
)

const path = "../dashboards/redoubt.json"

func main() {
	if err := os.WriteFile(path, generate(), 0o644); err != nil {
		log.Fatal(err)
	}
}

func generate() []byte {
	source := dashboard.NewDatasourceVariableBuilder("datasource").Label("Data source").Type("prometheus")
	job := variable("job", "Cluster", `label_values(redoubt_build_info, job)`)
	instance := variable("instance", "Node", `label_values(redoubt_build_info{@cluster}, instance)`).
		Multi(true).
		IncludeAll(true).
		AllValue(".+").
		Current(dashboard.VariableOption{
			Text:  dashboard.StringOrArrayOfString{ArrayOfString: []string{"All"}},
			Value: dashboard.StringOrArrayOfString{ArrayOfString: []string{"$__all"}},
		})
	//lint:ignore SA1019 The SDK prefers its second schema, but older versions of Grafana read only the classic one.
	board := must(dashboard.NewDashboardBuilder("redoubt").
		Uid("redoubt").
		Description("Health, traffic, consensus and disks of a redoubt cluster.").
		Tags([]string{"redoubt"}).
		Version(1).
		Readonly().
		Tooltip(dashboard.DashboardCursorSyncCrosshair).
		Time("now-30m", "now").
		Refresh("10s").
		WithVariable(source).
		WithVariable(job).
		WithVariable(instance).
		Annotation(event("Elections", "orange", "election", `max(changes(redoubt_raft_term{@cluster}[1m])) > 0`)).
		Annotation(event("Restarts", "purple", "{{instance}} restarted",
			`changes(process_start_time_seconds{@cluster}[1m]) > 0`)).
		Build())
	board.Templating.List[0].Refresh = new(dashboard.VariableRefreshOnDashboardLoad) // its builder lacks this
	board.Panels = layOut(rows())
	return format(board)
}

func datasource() common.DataSourceRef {
	return common.DataSourceRef{Type: new("prometheus"), Uid: new("${datasource}")}
}

func variable(name, label, expr string) *dashboard.QueryVariableBuilder {
	const labelValues = 1
	query := map[string]any{"qryType": labelValues, "query": expand(expr), "refId": "variable"}
	return dashboard.NewQueryVariableBuilder(name).
		Label(label).
		Datasource(datasource()).
		Query(dashboard.StringOrMap{Map: query}).
		Refresh(dashboard.VariableRefreshOnTimeRangeChanged).
		Sort(dashboard.VariableSortAlphabeticalAsc)
}

// event marks the times at which expr has a result, in all graphs.
func event(name, color, text, expr string) *dashboard.AnnotationQueryBuilder {
	query := prometheus.NewDataqueryBuilder().RefId("Anno").Expr(expand(expr)).LegendFormat(text).Interval("10s")
	return dashboard.NewAnnotationQueryBuilder().
		Name(name).
		IconColor(color).
		TitleFormat(text).
		Datasource(datasource()).
		Target(query)
}

// format decodes the JSON of the SDK and encodes it again, because the SDK writes each > of a query as \u003e.
func format(board any) []byte {
	var tree any
	check(json.Unmarshal(must(json.Marshal(board)), &tree))
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	check(encoder.Encode(tree))
	return text.Bytes()
}

// The program has no input, so each error is a mistake in its code.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
