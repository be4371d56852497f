package machine

import "redoubt/fsm"

// ProblemImportStalled means that import-mode is on, and no import seems to run.
const ProblemImportStalled = "import_stalled"

// importPatienceMs is how long import-mode may be on without a renewal before that is a problem.
const importPatienceMs = 5 * 60 * 1000

// importWatch is what the machine knows about import-mode.
type importWatch struct {
	fsm.ImportStats
	renewedUpMs int64 // when this node saw the mode begin or be renewed
}

func (m *Machine) appliedImport(now fsm.ImportStats) {
	w := &m.imports
	if now.IsOn != w.IsOn || now.RenewedMs != w.RenewedMs {
		w.renewedUpMs = m.upMs()
	}
	w.ImportStats = now
}

func (m *Machine) tickImport() {
	if w := &m.imports; !w.IsOn || m.upMs()-w.renewedUpMs < importPatienceMs {
		m.Resolve(ProblemImportStalled)
		return
	}
	m.Raise(Problem{
		Name: ProblemImportStalled,
		Text: "import-mode is on, and no import has renewed it for five minutes: " +
			"no key expires or is evicted. If no import runs, send CONFIG SET import-mode no",
	})
}
