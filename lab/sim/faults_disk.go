package sim

import (
	"bytes"
	"slices"
	"strings"
	"syscall"

	"redoubt/raft"
	"redoubt/wal"
)

// mayLose reports whether a node may lose its disk now. The incarnations must be recorded, and
// only a minority may lose their disks.
func (w *World) mayLose(n *node) bool {
	config := w.oracle.config
	if slices.ContainsFunc(w.asked, func(r *request) bool { return r.open }) {
		return false // the request was checked for safety before this loss
	}
	lost := w.count(func(o *node) bool {
		m, _ := member(&config, o.id)
		return m.Role == raft.Voter && o != n && (o.lost || o.damaged)
	})
	for _, o := range w.nodes {
		if o.up() && !slices.Equal(o.machine.Core.Status().Config.Members, config.Members) {
			return false // a change is in progress
		}
	}
	isUncommitted := func(p placedConfig) bool { return p.index > uint64(len(w.oracle.commits)) }
	if slices.ContainsFunc(w.oracle.configs, isUncommitted) {
		return false // a change may continue when more nodes are up
	}
	me, _ := member(&config, n.id)
	return me.Role == raft.Voter && !config.Joint() && lost < (voters(&config)-1)/2 && w.oracle.recordedEverywhere()
}

// diskFault makes a disk slow, full or faulty. The returned function also restarts a process
// that stopped because of the fault.
func (w *World) diskFault(f Fault, n *node) func() {
	switch f.Kind {
	case FaultDiskStall:
		n.faults.stalls++
		if f.ForMs == longHangMs && len(w.plan.Faults) == 1 {
			w.othersContinue(n)
		}
		return func() { n.faults.stalls--; n.releaseEvents() }
	case FaultDiskSlow:
		n.faults.slowDisk = f.Arg
		return func() { n.faults.slowDisk = 0 }
	case FaultDiskFull:
		n.disk.capacity = n.disk.used + f.Arg
		return func() { n.disk.capacity = 0; n.start() }
	}
	ops := map[FaultKind][]diskOp{
		FaultReadError:  {opRead},
		FaultWriteError: {opWrite},
		FaultSyncError:  {opSync, opSyncDir},
		FaultMetaError:  {opMeta, opRename},
	}[f.Kind]
	left := f.Arg
	n.disk.failOp = func(o diskOp, _ string) error {
		if !slices.Contains(ops, o) {
			return nil
		}
		left--
		if left != 0 {
			return nil
		}
		w.Marks.DiskErrorInjected.reach()
		w.Marks.DiskErrorAtRename.reachIf(o == opRename)
		w.Marks.DiskErrorAtSyncDir.reachIf(o == opSyncDir)
		return injected{syscall.EIO}
	}
	return func() { n.disk.failOp = nil; n.start() }
}

// damage changes the disk of a node that is down.
func (w *World) damage(f Fault, n *node) func() {
	rng := w.plan.stream(streamDisk, n.index, int(f.AtMs)+1)
	isNoted := n.up() && n.saved.Frames == n.log.Stats().LastSeq
	n.powerOff("before damage")
	if f.Kind == FaultWipe {
		w.wipe(n)
		return n.start
	}
	n.damaged = true
	files := n.disk.files("/data/")
	files = slices.DeleteFunc(files, func(name string) bool {
		return len(n.disk.names[name].data) == 0 || strings.HasSuffix(name, "LOCK")
	})
	if len(files) == 0 {
		return n.start
	}
	name := files[rng.IntN(len(files))]
	victim := n.disk.names[name]
	w.tracef("%s: %s in %s of %d bytes", n.id, f.Kind, name, len(victim.data))
	// Damage to the last frame after an unclean stop cannot be distinguished from an unfinished
	// frame (wal/doc.go, "Some damage cannot be detected"). So the last frame is damaged only if RUNS
	// names it.
	limit := len(victim.data)
	segments := n.disk.files(dataDir + "/wal/")
	newest := len(segments) > 0 && name == segments[len(segments)-1] && !isNoted
	if newest {
		limit = max(0, bytes.LastIndex(victim.data, []byte{0xa5, 0xb3, 0xd2, 0x9f}))
	}
	switch f.Kind {
	case FaultRot:
		if limit == 0 {
			return n.start
		}
		victim.data[rng.IntN(limit)] ^= byte(1 + rng.IntN(255))
		victim.durable = slices.Clone(victim.data)
	case FaultLoseFile:
		if newest { // the loss of the newest segment leaves no gap and cannot be detected
			return n.start
		}
		delete(n.disk.names, name)
		delete(n.disk.durable, name)
	case FaultMisdirect:
		from := n.disk.names[files[rng.IntN(len(files))]].data
		sector := rng.IntN((len(from)+sectorBytes-1)/sectorBytes) * sectorBytes
		to := rng.IntN((len(victim.data)+sectorBytes-1)/sectorBytes) * sectorBytes
		if to+sectorBytes > limit && limit < len(victim.data) {
			return n.start
		}
		copy(victim.data[to:], slices.Clone(from[sector:min(sector+sectorBytes, len(from))]))
		victim.durable = slices.Clone(victim.data)
	}
	return n.start
}

// wipe gives a node an empty disk and a new incarnation.
func (w *World) wipe(n *node) {
	n.disk = newDisk(n.disk.rng)
	n.dir = wal.Dir{Path: "/data", FS: n.disk}
	n.identity.Incarnation += 1000
	for i := range w.net.links {
		w.net.links[i][n.index].sent = nil // they were sent to the old incarnation
	}
	n.damaged, n.saved = true, wal.Runs{}
	w.oracle.wiped(n)
}
