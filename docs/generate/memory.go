package main

import (
	"fmt"
	"strings"

	"redoubt/fsm"
)

// planRows are the shares of fsm.MemoryPlan, and the limits that follow from them.
var planRows = []struct {
	name  string
	bytes func(fsm.MemoryPlan) int64
}{
	{"keys", func(p fsm.MemoryPlan) int64 { return p.KeyBytes }},
	{"their overhead", func(p fsm.MemoryPlan) int64 { return p.OverheadBytes }},
	{"one command", func(p fsm.MemoryPlan) int64 { return p.CommandBytes }},
	{"connections", fsm.MemoryPlan.ClientBytes},
	{"values, at least", func(p fsm.MemoryPlan) int64 { return p.ValueBytes }},
	{"garbage, at least", fsm.MemoryPlan.GarbageBytes},
	{"the longest write", fsm.MemoryPlan.MaxEntryBytes},
	{"the longest reply", fsm.MemoryPlan.MaxClientBytes},
}

func planTable() string {
	var b strings.Builder
	b.WriteString("\n| MB of a node with | 128 MB | 512 MB | 2 GB |\n|---|---:|---:|---:|\n")
	for _, row := range planRows {
		b.WriteString("| " + row.name)
		for _, nodeBytes := range []int64{fsm.MinNodeBytes, 512 << 20, 2 << 30} {
			plan := fsm.PlanMemory(fsm.HeapBytesOf(nodeBytes))
			empty, full := row.bytes(plan.WithKeys(0))>>20, row.bytes(plan)>>20
			fmt.Fprintf(&b, " | %d", empty)
			if full != empty {
				fmt.Fprintf(&b, " → %d", full)
			}
		}
		b.WriteString(" |\n")
	}
	return b.String()
}
