package main

import (
	"fmt"
	"strings"

	"redoubt/internal/cli"
	"redoubt/server/config"
	"redoubt/server/stats"
)

func settingsTable() string {
	var b strings.Builder
	for _, s := range config.Rows() {
		if s.Group != "" {
			fmt.Fprintf(&b, "\n### %s\n\n| Setting | Value | Default | Live | Meaning |\n|---|---|---|---|---|\n",
				s.Group)
		}
		live := ""
		if s.Live {
			live = "yes"
		}
		fmt.Fprintf(&b, "| `%s` | `%s` | %s | %s | %s |\n", s.Name,
			strings.ReplaceAll(s.Placeholder, "|", `\|`), cli.DefaultText(s.Flag),
			live, strings.ReplaceAll(s.Help, "|", `\|`))
	}
	return b.String()
}

func parametersTable() string {
	var b strings.Builder
	b.WriteString("\n| Parameters | Treatment | Why |\n|---|---|---|\n")
	for _, f := range config.Families() {
		var names []string
		for _, p := range f.Parameters {
			name := "`" + p.Name + "`"
			if p.Alias != "" {
				name += " (`" + p.Alias + "`)"
			}
			if p.AtStart {
				name += "†"
			}
			names = append(names, name)
		}
		fmt.Fprintf(&b, "| %s | %s | %s |\n", strings.Join(names, ", "), f.Treatment, f.Why)
	}
	return b.String()
}

func metricsTable() string {
	var b strings.Builder
	b.WriteString("\n| Series | Type | Labels | Meaning |\n|---|---|---|---|\n")
	for _, s := range stats.Catalogue() {
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", s.Name, s.Type, strings.Join(s.Labels, ", "), s.Help)
	}
	return b.String()
}
