package main

import (
	"fmt"
	"os"
	"strings"

	"redoubt/cli"
	"redoubt/config"
	"redoubt/stats"
)

// operationsPage returns docs/OPERATIONS.md with new tables.
func operationsPage() ([]byte, error) {
	text, err := os.ReadFile("../OPERATIONS.md")
	if err != nil {
		return nil, err
	}
	page := string(text)
	for name, table := range map[string]string{"settings": settingsTable(), "parameters": parametersTable(), "metrics": metricsTable()} {
		begin, end := "<!-- generated: "+name+" -->\n", "<!-- end -->\n"
		head, rest, ok := strings.Cut(page, begin)
		_, tail, ok2 := strings.Cut(rest, end)
		if !ok || !ok2 {
			return nil, fmt.Errorf("OPERATIONS.md has no place for the table of %s", name)
		}
		page = head + begin + table + "\n" + end + tail
	}
	return []byte(page), nil
}

func settingsTable() string {
	var b strings.Builder
	for _, s := range config.Rows() {
		if s.Group != nil {
			fmt.Fprintf(&b, "\n**%s**\n\n| Setting | Value | Default | Live | Meaning |\n|---|---|---|---|---|\n", s.Group.Title)
		}
		live := ""
		if s.Live {
			live = "yes"
		}
		fmt.Fprintf(&b, "| `%s` | `%s` | %s | %s | %s |\n", s.Name,
			strings.ReplaceAll(s.PlaceHolder, "|", `\|`), cli.DefaultText(s.Flag), live, strings.ReplaceAll(s.Help, "|", `\|`))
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
