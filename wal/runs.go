package wal

const (
	runsName = "RUNS"
	// keptRuns limits the size of the file.
	keptRuns = 100
	// maxRunSeconds leaves numbers for more starts, whatever the clock says.
	maxRunSeconds = 3 << 30
)

// Version is a moment in the history of a data directory. A copy of the directory lacks all versions
// that the original reaches afterwards.
type Version struct {
	// Run names the process that used the directory. The upper 32 bits grow with each start, and are
	// at least the time in seconds. So the later start of two copies has the higher number. The lower bits
	// are random, so their starts always differ. 0: no version.
	Run uint64
	// Writes counts the durable writes: the frames of the log, and Runs.Saves.
	Writes uint64
}

// Includes reports whether v is other, or a later version of the same run.
func (v Version) Includes(other Version) bool { return v.Run == other.Run && v.Writes >= other.Writes }

// Runs is the content of the file RUNS. Package replica uses it to recognise copies of a directory.
type Runs struct {
	ClusterID string
	Current   uint64    // the newest run
	Saves     uint64    // the owner raises it for each SaveRuns
	Ended     []Version // the last version of each earlier run, oldest first
	// Frames is the number of a frame that was durable before this file was written; 0: none is known.
	// Open refuses a log that ends before it.
	Frames uint64 `json:",omitempty"`
	// Seen has the newest known version of each other member's directory, by incarnation.
	Seen map[uint64]Version
	// Stale says who has seen a version that this directory lacks; "": nobody.
	Stale string `json:",omitempty"`
	// Rejoined is the newest run that all members have accepted although it was stale; 0: none.
	Rejoined uint64 `json:",omitempty"`
	// LastEntry is the last entry of the log at the newest start. The owner sets it.
	LastEntry LastEntry `json:",omitzero"`
}

// LastEntry is the last entry of a log, and the run that has written it, or a later one.
type LastEntry struct{ Index, Term, Run uint64 }

// End returns the last version of v's run, and reports whether v is part of an ended run. A run that
// is too old to be listed counts as ended, so that no number of restarts makes a node look like a copy.
// But restarts do not clear a node that is stale. Each run before Rejoined counts as ended, because late
// messages may still name it.
func (r *Runs) End(v Version) (Version, bool) {
	for _, end := range r.Ended {
		if end.Includes(v) {
			return end, true
		}
	}
	isTooOld := len(r.Ended) == keptRuns && v.Run>>32 < r.Ended[0].Run>>32
	return v, v.Run < r.Rejoined || isTooOld && r.Stale == ""
}

// BeginRun ends the previous run and records a new one durably. Call it before the first Append.
func (l *Log) BeginRun(clusterID string, unixSeconds int64, random uint32) (Runs, error) {
	r, err := l.endedRuns(clusterID, l.seq)
	if err != nil {
		return r, err
	}
	if r.Current == 0 {
		r.ClusterID, r.Seen = clusterID, map[uint64]Version{}
	}
	start := max(r.Current>>32+1, uint64(min(max(unixSeconds, 0), maxRunSeconds)))
	r.Current = start<<32 | uint64(random)
	return r, l.dir.withBallast(func() error { return l.dir.SaveRuns(&r) })
}

// endedRuns reads the file, and ends its current run after so many frames.
func (l *Log) endedRuns(clusterID string, frames uint64) (r Runs, err error) {
	if _, err := l.dir.load(runsName, &r); err != nil {
		return r, err
	}
	if r.ClusterID != clusterID { // the first run, also after Recover
		return Runs{}, nil
	}
	r.Ended = append(r.Ended, Version{r.Current, r.Saves + l.converted.writtenBy(r.Current, frames)})
	r.Ended = r.Ended[max(0, len(r.Ended)-keptRuns):]
	return r, nil
}

// SaveRuns replaces the file durably. It may run while the log is written.
func (d Dir) SaveRuns(r *Runs) error { return wrap(d.store(runsName, r)) }
