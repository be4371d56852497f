package main

import (
	"log"
	"os"
)

//go:generate go run .

// pages are the functions that make the pages, by file.
var pages = map[string]func() ([]byte, error){
	"../COMMANDS.md": commandsPage,
	"../PROBLEMS.md": written("../PROBLEMS.md"),
	"../SETTINGS.md": written("../SETTINGS.md", table{"settings", settingsTable},
		table{"parameters", parametersTable}, table{"metrics", metricsTable}),

	"../dev/REDIS_SUITE.md": suitePage,

	"../operations/BACKUP.md":   written("../operations/BACKUP.md"),
	"../operations/LIMITS.md":   written("../operations/LIMITS.md"),
	"../operations/MEMORY.md":   written("../operations/MEMORY.md", table{"plan", planTable}),
	"../operations/SECURITY.md": written("../operations/SECURITY.md"),
}

func main() {
	for name, generate := range pages {
		text, err := generate()
		if err == nil {
			err = os.WriteFile(name, text, 0o644)
		}
		if err != nil {
			log.Fatal(err)
		}
	}
}
