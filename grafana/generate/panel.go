package main

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/grafana/grafana-foundation-sdk/go/cog"
	"github.com/grafana/grafana-foundation-sdk/go/common"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
	"github.com/grafana/grafana-foundation-sdk/go/heatmap"
	"github.com/grafana/grafana-foundation-sdk/go/prometheus"
	"github.com/grafana/grafana-foundation-sdk/go/stat"
	"github.com/grafana/grafana-foundation-sdk/go/statetimeline"
	"github.com/grafana/grafana-foundation-sdk/go/table"
	"github.com/grafana/grafana-foundation-sdk/go/timeseries"
)

// panel gives all kinds of panels the same methods. The builders of the SDK have no common type for that.
type panel struct {
	dashboard.Panel
	format prometheus.PromQueryFormat
}

// newPanel joins the parts of the description with spaces. The unit is an id of Grafana, such as "s" or "Bps".
func newPanel(kind cog.Builder[dashboard.Panel], title, unit string, description []string) *panel {
	p := &panel{must(kind.Build()), prometheus.PromQueryFormatTimeSeries}
	p.Title = &title
	p.Description = new(strings.Join(description, " "))
	p.Datasource = new(datasource())
	if p.FieldConfig == nil {
		p.FieldConfig = dashboard.NewFieldConfigSource()
	}
	p.FieldConfig.Defaults.Unit = &unit
	p.FieldConfig.Defaults.Color = &dashboard.FieldColor{Mode: dashboard.FieldColorModeIdPaletteClassic}
	return p.color("green").whenEmpty("No node reports")
}

// graph shows lines over time.
func graph(title, unit string, description ...string) *panel {
	legend := common.NewVizLegendOptionsBuilder().
		ShowLegend(true).
		DisplayMode(common.LegendDisplayModeTable).
		Calcs([]string{"lastNotNull", "max"})
	kind := timeseries.NewPanelBuilder().
		Min(0).
		FillOpacity(5).
		ShowPoints(common.VisibilityModeNever).
		Legend(legend).
		Tooltip(tooltip(common.TooltipDisplayModeMulti, common.SortOrderDescending))
	return newPanel(kind, title, unit, description)
}

// number shows the newest value, in the color of its threshold, with a small graph behind it.
func number(title, unit string, description ...string) *panel {
	kind := stat.NewPanelBuilder().
		Orientation(common.VizOrientationAuto).
		ReduceOptions(common.NewReduceDataOptionsBuilder().Calcs([]string{"lastNotNull"}))
	p := newPanel(kind, title, unit, description)
	p.FieldConfig.Defaults.Color.Mode = dashboard.FieldColorModeIdThresholds
	return p
}

// timeline shows one bar of states for each series.
func timeline(title string, description ...string) *panel {
	kind := statetimeline.NewPanelBuilder().
		FillOpacity(75).
		RowHeight(0.85).
		DisablePagination().
		Tooltip(tooltip(common.TooltipDisplayModeSingle, common.SortOrderNone))
	return newPanel(kind, title, "none", description)
}

// buckets shows a histogram over time, as a heatmap.
func buckets(title, unit string, description ...string) *panel {
	kind := heatmap.NewPanelBuilder().
		ShowValue(common.VisibilityModeNever).
		RowsFrame(heatmap.NewRowsHeatmapOptionsBuilder().Layout(common.HeatmapCellLayoutAuto)).
		YAxis(heatmap.NewYAxisConfigBuilder().Unit(unit).AxisPlacement(common.AxisPlacementLeft)).
		Tooltip(heatmap.NewHeatmapTooltipBuilder().Mode(common.TooltipDisplayModeSingle))
	p := newPanel(kind, title, unit, description)
	p.format = prometheus.PromQueryFormatHeatmap
	colors := &p.Options.(*heatmap.Options).Color
	colors.Mode, colors.Scale = new(heatmap.HeatmapColorModeScheme), new(heatmap.HeatmapColorScaleExponential)
	return p
}

// column is a query of a table. If it has a label, the table shows this label instead of the value.
type column struct {
	title, unit, expr string
	label, labelTitle string
	states            []state
}

// nodeTable shows one line for each node.
func nodeTable(title, description string, columns ...column) *panel {
	byNode := common.NewTableSortByFieldStateBuilder().DisplayName("Node").Desc(false)
	kind := table.NewPanelBuilder().
		CellOptions(common.TableCellOptions{TableAutoCellOptions: common.NewTableAutoCellOptions()}).
		SortBy([]cog.Builder[common.TableSortByFieldState]{byNode})
	p := newPanel(kind, title, "none", []string{description})
	p.format = prometheus.PromQueryFormatTable
	hidden, order, titles := map[string]bool{"Time": true}, map[string]int{}, map[string]string{}
	add := func(field, title string) { order[field], titles[field] = len(order), title }
	add("instance", "Node")
	for i, c := range columns {
		field := "Value #" + refID(i)
		if c.label != "" {
			add(c.label, c.labelTitle)
			hidden[field] = true
		}
		add(field, c.title)
		style := []property{{Id: "unit", Value: c.unit}}
		if c.states != nil {
			style = append(style,
				property{Id: "mappings", Value: mappings(c.states)},
				property{Id: "custom.cellOptions", Value: map[string]string{"type": "color-text"}})
		}
		p.query("", c.expr).instant().override("byName", c.title, style...)
	}
	fields := map[string]any{"excludeByName": hidden, "indexByName": order, "renameByName": titles}
	p.Transformations = []dashboard.DataTransformerConfig{
		{Id: "merge", Options: struct{}{}},
		{Id: "organize", Options: fields},
	}
	return p
}

func tooltip(mode common.TooltipDisplayMode, order common.SortOrder) *common.VizTooltipOptionsBuilder {
	return common.NewVizTooltipOptionsBuilder().Mode(mode).Sort(order)
}

func (p *panel) query(legend, expr string) *panel {
	query := prometheus.NewDataqueryBuilder().
		RefId(refID(len(p.Targets))).
		Datasource(datasource()).
		EditorMode(prometheus.QueryEditorModeCode).
		Format(p.format).
		Range().
		LegendFormat(legend).
		Expr(expand(expr))
	p.Targets = append(p.Targets, must(query.Build()))
	return p
}

func refID(i int) string { return string(rune('A' + i)) }

func expand(expr string) string {
	return strings.NewReplacer(
		"@cluster", `job="$job"`,
		"@nodes", `job="$job",instance=~"$instance"`,
		"@rate", "$__rate_interval",
	).Replace(expr)
}

// quantile returns the query for a quantile of the buckets, with one result for each value of the labels.
func quantile(q float64, buckets string, labels ...string) string {
	by := strings.Join(append([]string{"le"}, labels...), ", ")
	return fmt.Sprintf("histogram_quantile(%v, sum by (%s) (rate(%s[@rate])))", q, by, buckets)
}

func (p *panel) percentiles(buckets string) *panel {
	return p.query("p50", quantile(0.5, buckets)).
		query("p90", quantile(0.9, buckets)).
		query("p99", quantile(0.99, buckets)).
		query("p99.9", quantile(0.999, buckets))
}

// instant makes the last query ask only for the present value.
func (p *panel) instant() *panel {
	query := p.Targets[len(p.Targets)-1].(prometheus.Dataquery)
	query.Instant, query.Range = new(true), new(false)
	p.Targets[len(p.Targets)-1] = query
	return p
}

// whenEmpty sets the text that the panel shows if it has no data.
func (p *panel) whenEmpty(text string) *panel {
	p.FieldConfig.Defaults.NoValue = &text
	return p
}

func (p *panel) max(value float64) *panel {
	p.FieldConfig.Defaults.Max = &value
	return p
}

func (p *panel) decimals(count float64) *panel {
	p.FieldConfig.Defaults.Decimals = &count
	return p
}

// color sets the color below the first threshold. Call it before from.
func (p *panel) color(color string) *panel {
	p.FieldConfig.Defaults.Thresholds = &dashboard.ThresholdsConfig{
		Mode:  dashboard.ThresholdsModeAbsolute,
		Steps: []dashboard.Threshold{{Color: color}},
	}
	return p
}

// from adds a threshold. A graph draws it as a dashed line.
func (p *panel) from(value float64, color string) *panel {
	thresholds := p.FieldConfig.Defaults.Thresholds
	thresholds.Steps = append(thresholds.Steps, dashboard.Threshold{Value: &value, Color: color})
	if style, ok := p.FieldConfig.Defaults.Custom.(*timeseries.FieldConfig); ok {
		style.ThresholdsStyle = &common.GraphThresholdsStyleConfig{Mode: common.GraphThresholdsStyleModeDashed}
	}
	return p
}

// state gives a value a text and a color.
type state struct {
	value       int
	text, color string
}

func (p *panel) states(states ...state) *panel {
	p.FieldConfig.Defaults.Mappings = mappings(states)
	return p
}

func mappings(states []state) []dashboard.ValueMapping {
	values := dashboard.NewValueMap()
	for i, s := range states {
		result := dashboard.ValueMappingResult{Index: new(int32(i)), Text: &s.text, Color: &s.color}
		values.Options[strconv.Itoa(s.value)] = result
	}
	return []dashboard.ValueMapping{{ValueMap: values}}
}

type property = dashboard.DynamicConfigValue

func (p *panel) override(matcher, argument string, properties ...property) *panel {
	p.FieldConfig.Overrides = append(p.FieldConfig.Overrides, dashboard.DashboardFieldConfigSourceOverrides{
		Matcher:    dashboard.MatcherConfig{Id: matcher, Options: argument},
		Properties: properties,
	})
	return p
}

// limit adds a query that a graph draws as a dashed red line.
func (p *panel) limit(legend, expr string) *panel {
	return p.query(legend, expr).override("byName", legend,
		property{Id: "color", Value: map[string]string{"mode": "fixed", "fixedColor": "red"}},
		property{Id: "custom.lineStyle", Value: map[string]any{"fill": "dash", "dash": []int{10, 10}}},
		property{Id: "custom.fillOpacity", Value: 0})
}

// rightAxis gives the last query of a graph an axis of its own.
func (p *panel) rightAxis(unit string) *panel {
	return p.override("byFrameRefID", refID(len(p.Targets)-1),
		property{Id: "unit", Value: unit},
		property{Id: "custom.axisPlacement", Value: "right"})
}

// stacked makes a graph add its lines up.
func (p *panel) stacked() *panel {
	style := p.FieldConfig.Defaults.Custom.(*timeseries.FieldConfig)
	style.Stacking = &common.StackingConfig{Mode: new(common.StackingModeNormal), Group: new("A")}
	style.FillOpacity = new(30.0)
	return p
}

// withoutGraph removes the small graph behind a number.
func (p *panel) withoutGraph() *panel {
	p.Options.(*stat.Options).GraphMode = common.BigValueGraphModeNone
	return p
}

// filled colors the background of a number instead of its text.
func (p *panel) filled() *panel {
	p.Options.(*stat.Options).ColorMode = common.BigValueColorModeBackground
	return p
}

// legendOnly makes a number show the legend instead of the value.
func (p *panel) legendOnly() *panel {
	p.Options.(*stat.Options).TextMode = common.BigValueTextModeName
	return p
}
