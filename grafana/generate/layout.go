package main

import "github.com/grafana/grafana-foundation-sdk/go/dashboard"

const fullWidth = 24

// row is a part of the dashboard that a user can open and close.
type row struct {
	title string
	grids []grid
}

// grid has panels of one size. They fill its columns from left to right, line by line.
type grid struct {
	columns, height uint32
	panels          []*panel
}

func newGrid(columns, height uint32, panels ...*panel) grid { return grid{columns, height, panels} }

// position returns the place of panel i, if the grid begins at top. The first column takes the spare width.
func (g grid) position(i, top uint32) *dashboard.GridPos {
	width, spare := fullWidth/g.columns, fullWidth%g.columns
	column, y := i%g.columns, top+i/g.columns*g.height
	if column == 0 {
		return &dashboard.GridPos{Y: y, W: width + spare, H: g.height}
	}
	return &dashboard.GridPos{X: spare + column*width, Y: y, W: width, H: g.height}
}

// layOut gives each row and each panel its id and its position. Only the first row is open, because Grafana runs
// the queries of all open rows.
func layOut(rows []row) []dashboard.PanelOrRowPanel {
	var all []dashboard.PanelOrRowPanel
	var id, bottom uint32
	for i, r := range rows {
		id++
		place := dashboard.GridPos{Y: bottom, W: fullWidth, H: 1}
		head := must(dashboard.NewRowBuilder(r.title).Id(id).GridPos(place).Collapsed(i > 0).Build())
		all = append(all, dashboard.PanelOrRowPanel{RowPanel: &head})
		bottom++
		for _, g := range r.grids {
			top := bottom
			for j, p := range g.panels {
				id++
				p.Id, p.GridPos = new(id), g.position(uint32(j), top)
				bottom = p.GridPos.Y + g.height
				if head.Collapsed { // a closed row contains its panels, and an open row precedes them
					head.Panels = append(head.Panels, p.Panel)
				} else {
					all = append(all, dashboard.PanelOrRowPanel{Panel: &p.Panel})
				}
			}
		}
	}
	return all
}
