package bench

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"redoubt/lab/cluster"
)

// TableOptions are the options of RunApps, RunZones and RunShapes.
type TableOptions struct {
	SuiteOptions
	Previous  string        // path of another redoubt, which is measured too; "" = none
	Only      []string      // beginnings of the names of rows; nil = all
	Seed      uint64        // for RunApps: of the sizes and the requests
	BullMQDir string        // for RunApps: a directory from which Node.js finds BullMQ
	LinkDelay time.Duration // for RunZones: in each direction
}

// Table is the result of RunApps, RunZones or RunShapes.
type Table struct {
	Began   time.Time  `json:"began"`
	Note    string     `json:"note"`
	Machine Machine    `json:"machine"`
	Rounds  int        `json:"rounds"`
	Columns []string   `json:"columns"`
	Rows    [][]string `json:"rows"`
	Remarks []string   `json:"remarks"`
	Runs    []TableRun `json:"runs"`
}

// TableRun is one measurement for a Table.
type TableRun struct {
	Round   int     `json:"round"`
	Row     string  `json:"row"`
	System  string  `json:"system"`
	Figures figures `json:"figures"`
}

// figures are measured values by name.
type figures map[string]float64

func (f figures) String() string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(f)) {
		parts = append(parts, name+" "+figureText(f[name]))
	}
	return strings.Join(parts, "  ")
}

// Markdown returns the report.
func (t *Table) Markdown() string {
	m := &markdown{}
	fmt.Fprintln(m, strings.TrimSpace(fmt.Sprintf("Measured on %s with %d cores of %s, on %s. Medians of %d rounds. %s",
		t.Began.Format(time.DateOnly), t.Machine.Cores, t.Machine.CPU, t.Machine.FileSystem, t.Rounds, t.Note)))
	m.table(2, t.Columns...)
	for _, cells := range t.Rows {
		m.row(cells...)
	}
	for _, remark := range t.Remarks {
		m.text("%s", remark)
	}
	return m.String()
}

// Names of the systems in a Table.
const thisRedoubt, previousRedoubt, plainRedis = "redoubt", "previous", "Redis"

// tableTrial is the state while a Table is measured.
type tableTrial struct {
	*trial
	o     TableOptions
	table *Table
}

// tableRow measures one row of a Table, and returns its cells.
type tableRow struct {
	name, what string
	measure    func(t *tableTrial) []string
}

// runTable measures the rows that o selects. columns are the names of their cells.
func runTable(ctx context.Context, o TableOptions, columns []string, rows []tableRow,
	say func(format string, args ...any),
) (table *Table, err error) {
	if rows, err = selectRows(rows, o.Only); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(o.Dir, "redoubt-bench-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	table = &Table{Began: time.Now().UTC().Truncate(time.Second), Note: o.Note, Rounds: o.Rounds}
	table.Columns = append([]string{"Row", "What"}, columns...)
	if table.Machine, err = inspect(dir); err != nil {
		return nil, err
	}
	for _, row := range rows {
		t := &tableTrial{&trial{ctx: ctx, name: row.name, dir: dir, say: say}, o, table}
		t.SuiteOptions = o.SuiteOptions
		if cells := row.measure(t); cells != nil {
			table.Rows = append(table.Rows, append([]string{"`" + row.name + "`", row.what}, cells...))
		}
		t.stopAll()
		if t.err != nil {
			return nil, fmt.Errorf("%s: %w", row.name, t.err)
		}
		if t.failed > 0 {
			t.remark("**`%s` had %d failed requests or elections.**", row.name, t.failed)
		}
	}
	return table, nil
}

func selectRows(rows []tableRow, only []string) ([]tableRow, error) {
	var names []string
	for _, row := range rows {
		names = append(names, row.name)
	}
	for _, prefix := range only {
		if !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, prefix) }) {
			return nil, fmt.Errorf("no row begins with %q; there are %s", prefix, strings.Join(names, ", "))
		}
	}
	return slices.DeleteFunc(rows, func(row tableRow) bool {
		isSelected := slices.ContainsFunc(only, func(prefix string) bool { return strings.HasPrefix(row.name, prefix) })
		return only != nil && !isSelected
	}), nil
}

// redoubts returns the names of the versions of redoubt.
func (o *TableOptions) redoubts() []string {
	if o.Previous == "" {
		return []string{thisRedoubt}
	}
	return []string{previousRedoubt, thisRedoubt}
}

// systems returns the names of all systems.
func (o *TableOptions) systems() []string {
	if o.Redis == "" {
		return o.redoubts()
	}
	return append(o.redoubts(), plainRedis)
}

func (o *TableOptions) program(system string) string {
	return map[string]string{thisRedoubt: o.Redoubt, previousRedoubt: o.Previous, plainRedis: o.Redis}[system]
}

func (t *tableTrial) remark(format string, args ...any) {
	t.say(format, args...)
	t.table.Remarks = append(t.table.Remarks, fmt.Sprintf(format, args...))
}

// startEach starts one empty server of each system.
func (t *tableTrial) startEach() map[string]*server {
	servers := map[string]*server{}
	for _, system := range t.o.redoubts() {
		servers[system] = t.newNode(cluster.Config{Program: t.o.program(system)})
		t.start(servers[system])
	}
	if t.Redis != "" {
		servers[plainRedis] = t.other(t.Redis, noLimit, "--appendonly", "yes", "--appendfsync", "always", "--save", "")
	}
	return servers
}

// medians lets the systems take turns in each round. It returns the medians of their figures, by system.
func (t *tableTrial) medians(systems []string, measure func(system string) figures) map[string]figures {
	values, medians := map[[2]string][]float64{}, map[string]figures{}
	for round := range t.Rounds {
		for _, i := range turns(len(systems), round) {
			system := systems[i]
			measured := measure(system)
			if t.err != nil {
				return nil
			}
			t.table.Runs = append(t.table.Runs, TableRun{round + 1, t.name, system, measured})
			t.say("%s  round %d  %-8s  %v", t.name, round+1, system, measured)
			medians[system] = figures{}
			for name, value := range measured {
				key := [2]string{system, name}
				values[key] = append(values[key], value)
				medians[system][name] = median(values[key])
			}
		}
	}
	return medians
}

// besideRedis describes the columns of a table that compares with Redis.
type besideRedis struct {
	main, unit string // the figure that is shown for each system, and over that of Redis
	second     string // a figure that is shown only over that of Redis
}

func (b besideRedis) columns(o *TableOptions) (names []string) {
	for _, system := range o.systems() {
		names = append(names, system+", "+b.unit)
	}
	for _, figure := range []string{b.main, b.second} {
		for _, system := range o.redoubts() {
			names = append(names, figure+": "+system+" / Redis")
		}
	}
	return names
}

func (b besideRedis) cells(o *TableOptions, medians map[string]figures) (cells []string) {
	for _, system := range o.systems() {
		cells = append(cells, figureText(medians[system][b.main]))
	}
	for _, figure := range []string{b.main, b.second} {
		for _, system := range o.redoubts() {
			ratio := math.NaN()
			if theirs := medians[plainRedis][figure]; theirs > 0 {
				ratio = medians[system][figure] / theirs
			}
			cells = append(cells, ratioText(ratio))
		}
	}
	return cells
}
