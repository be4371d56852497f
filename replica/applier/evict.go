package applier

const (
	// accessReportMs is the least time between two reports of a node.
	accessReportMs = 20
	// MaxUnmergedBytes limits the reports that wait for an applier which is busy, or waits for the disk.
	MaxUnmergedBytes = 4 << 20
)

// MergeAccesses is the report of another member.
type MergeAccesses struct{ Report []byte }

func (MergeAccesses) isItem() {}

// mergeAccesses merges the report of another member. If mustReport is true, the round must call the hook Applied.
// The machine then passes on more reports.
func (a *Applier) mergeAccesses(report []byte) (mustReport bool) {
	a.store.MergeAccesses(report)
	a.mergedBytes += len(report)
	if a.mergedBytes < MaxUnmergedBytes/4 || a.store.LacksKeys() {
		return false
	}
	a.mergedBytes = 0
	return true
}

// reportAccesses is called after each round. The check of readiness causes one when no client does.
func (a *Applier) reportAccesses() {
	a.store.RecordAccesses()
	if a.UpMs < a.nextReportMs {
		return
	}
	if report := a.store.AccessReport(); report != nil {
		a.nextReportMs = a.UpMs + accessReportMs
		a.Hooks.Accesses(report)
	}
}
