package model

import "maps"

// Clone returns an independent copy. Its counts of verdicts start at 0.
func (m *Model) Clone() *Model {
	c := &Model{now: m.now, AheadMs: m.AheadMs, changes: m.changes, soonest: m.soonest, databases: make([]database, len(m.databases)),
		unsure: maps.Clone(m.unsure), unclear: maps.Clone(m.unclear), answered: maps.Clone(m.answered)}
	for i, d := range m.databases {
		keys := make(map[string]*value, len(d.keys))
		for key, v := range d.keys { // the order does not matter
			own := *v
			keys[key] = &own
		}
		c.databases[i] = database{keys, maps.Clone(d.touched), d.hidden}
	}
	return c
}
