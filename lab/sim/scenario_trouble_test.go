package sim

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// troubles are the steps that cause faults.
var troubles = []verb{
	{syntax: "isolate NODES", meaning: "disconnect each of them from all others", run: eachNode(func(s *scene, n *node) {
		s.links(func(from, to *node) bool { return from == n || to == n }, (*link).cut)
	})},
	{syntax: "split NODES from NODES", meaning: "disconnect the two groups from each other", run: done(func(s *scene, a []string) {
		left, right := s.named(a[0]), s.named(a[1])
		s.links(func(from, to *node) bool {
			return slices.Contains(left, from) && slices.Contains(right, to) || slices.Contains(right, from) && slices.Contains(left, to)
		}, (*link).cut)
	})},
	{syntax: "cut NODE -> NODE", meaning: "messages from the first to the second are lost", run: done(func(s *scene, a []string) {
		s.links(s.direction(a), (*link).cut)
	})},
	{syntax: "slow NODE -> NODE TIME", meaning: "messages from the first to the second take this much longer", run: done(func(s *scene, a []string) {
		s.links(s.direction(a), func(l *link) { l.slowUs = microseconds(a[2]) })
	})},
	{syntax: "hold NODE -> NODE [MESSAGE]", meaning: "hold back messages from the first to the second: all, or only those of one type (`Append`, `AppendReply`, `TimeoutNow`, …)", run: func(s *scene, a []string) error {
		names := slices.Concat(slices.Collect(maps.Values(messageNames)), slices.Collect(maps.Values(replicaMessageNames)))
		if a[2] != "" && !slices.Contains(names, a[2]) {
			return fmt.Errorf("no message has that name")
		}
		s.links(s.direction(a), func(l *link) { s.held[l] = &hold{only: a[2]} })
		return nil
	}},
	{syntax: "release NODE -> NODE", meaning: "the messages that were held back arrive", run: done(func(s *scene, a []string) {
		s.links(s.direction(a), func(l *link) { s.release(l, true) })
	})},
	{syntax: "drop NODE -> NODE", meaning: "the messages that were held back are lost", run: done(func(s *scene, a []string) {
		s.links(s.direction(a), func(l *link) { s.release(l, false) })
	})},
	{syntax: "heal [NODE -> NODE]", meaning: "repair this link, or all; messages that were held back arrive", run: done(func(s *scene, a []string) {
		if a[0] == "" {
			s.healLinks()
			return
		}
		s.links(s.direction(a), s.healLink)
	})},

	{syntax: "kill NODES", meaning: "SIGKILL: written data stays in the page cache", run: eachNode(func(s *scene, n *node) {
		s.absent[n] = true
		n.kill()
	})},
	{syntax: "power NODES [HOW]", meaning: "cut the power. Unsynced data is lost (`loses`), kept (`keeps`), or the seed decides", run: func(s *scene, a []string) error {
		for _, n := range s.named(a[0]) {
			s.absent[n] = true
			n.disk.settleAs(a[1])
			n.powerOff("by the script")
		}
		return nil
	}},
	{syntax: "power NODE at OP NUMBER [of FILE] [HOW]", meaning: "cut the power instead of operation number NUMBER of its disk, counted from now. " +
		"OP is `write`, `sync`, `read`, `name` (create, rename or remove a file, or sync a directory) or any `operation`", run: func(s *scene, a []string) error {
		return s.onDisk(a[0], diskRule{op: a[1], nth: a[2], files: a[3]}, func(n *node, op diskOp, file string) error {
			s.absent[n] = true
			n.disk.settleAs(a[4])
			panic(powerCut{op, file})
		})
	}},
	{syntax: "restart NODES [every TIME]", meaning: "start the processes that are not running, in this order", run: done(func(s *scene, a []string) {
		for i, n := range s.named(a[0]) {
			if i > 0 && a[1] != "" {
				s.runUntil(s.nowUs + microseconds(a[1]))
			}
			delete(s.absent, n)
			n.removed = false // it will get the answer again
			n.start()
		}
	})},
	{syntax: "upgrade NODE", meaning: "from its next start on, it has a version with a higher command level", run: done(func(s *scene, a []string) { s.node(a[0]).level++ })},
	{syntax: "downgrade NODE", meaning: "the opposite of `upgrade`", run: done(func(s *scene, a []string) { s.node(a[0]).level-- })},
	{syntax: "pause NODE", meaning: "SIGSTOP", run: done(func(s *scene, a []string) { s.node(a[0]).faults.pauses++ })},
	{syntax: "resume NODE [late TIME]", meaning: "SIGCONT; `late`: the machine was suspended, and its clock is behind by this time", run: done(func(s *scene, a []string) {
		n := s.node(a[0])
		n.faults.pauses = 0
		if a[1] != "" {
			n.faults.clockMs -= microseconds(a[1]) / 1000
		}
		n.releaseEvents()
	})},

	{syntax: "disk NODE fails at OP NUMBER [of FILE]", meaning: "only operation number NUMBER, counted from now, fails with EIO; a failed fsync loses its pages", run: func(s *scene, a []string) error {
		return s.onDisk(a[0], diskRule{op: a[1], nth: a[2], files: a[3]}, s.failsOnDisk)
	}},
	{syntax: "disk NODE fails at every OP [of FILE]", meaning: "all these operations fail", run: func(s *scene, a []string) error {
		return s.onDisk(a[0], diskRule{op: a[1], nth: "every", files: a[2]}, s.failsOnDisk)
	}},
	{syntax: "disk NODE hangs", meaning: "its syncs do not return", run: done(func(s *scene, a []string) { s.node(a[0]).faults.stalls++ })},
	{syntax: "disk NODE slow NUMBER", meaning: "a sync takes NUMBER milliseconds", run: done(func(s *scene, a []string) {
		s.plan.Knobs.DiskUs = 1000
		s.node(a[0]).faults.slowDisk, _ = strconv.ParseInt(a[1], 10, 64)
	})},
	{syntax: "disk NODE full NUMBER", meaning: "the disk has room for NUMBER more bytes", run: done(func(s *scene, a []string) {
		n := s.node(a[0])
		left, _ := strconv.ParseInt(a[1], 10, 64)
		n.disk.capacity = n.disk.used + left
	})},
	{syntax: "disk NODE works", meaning: "end all disk faults", run: done(func(s *scene, a []string) {
		n := s.node(a[0])
		s.diskLaw[n] = nil
		n.disk.capacity, n.faults.slowDisk, n.faults.stalls = 0, 0, 0
		n.releaseEvents()
	})},
	{syntax: "rot NODE FILE", meaning: "flip a bit in the middle of the newest matching file; the node must be down", run: func(s *scene, a []string) error {
		return s.damageFile(a, func(n *node, name string) {
			i := n.disk.names[name]
			used := len(strings.TrimRight(string(i.data), "\x00"))
			i.data[used/2] ^= 1
			i.durable = slices.Clone(i.data)
		})
	}},
	{syntax: "remove NODE FILE", meaning: "remove the newest matching file; the node must be down", run: func(s *scene, a []string) error {
		return s.damageFile(a, func(n *node, name string) {
			delete(n.disk.names, name)
			delete(n.disk.durable, name)
		})
	}},
	{syntax: "wipe NODE", meaning: "replace its disk by an empty one", run: done(func(s *scene, a []string) {
		n := s.node(a[0])
		s.absent[n] = true
		n.powerOff("before its disk is lost")
		s.wipe(n)
	})},
}

// links calls do for all links that meant selects.
func (s *scene) links(meant func(from, to *node) bool, do func(*link)) {
	for _, from := range s.nodes {
		for _, to := range s.nodes {
			if from != to && meant(from, to) {
				do(s.net.link(from, to))
			}
		}
	}
}

// direction selects the link from the first node to the second.
func (s *scene) direction(a []string) func(from, to *node) bool {
	return func(from, to *node) bool { return from == s.node(a[0]) && to == s.node(a[1]) }
}

func (l *link) cut() { l.cuts = 1 }

// hold keeps back messages on a link.
type hold struct {
	only string // only this type; "": all
	kept []*envelope
}

// watchMessages gives the network envelopes that call the scene before they arrive.
func (s *scene) watchMessages() {
	for len(s.net.spare) < 1000 {
		e := &envelope{net: &s.net}
		e.run = func() {
			if h := s.held[e.link]; h != nil && (h.only == "" || h.only == messageName(&e.msg)) {
				h.kept = append(h.kept, e)
				return
			}
			e.arrive()
		}
		s.net.spare = append(s.net.spare, e)
	}
}

// release ends a hold. The messages arrive in the order in which they were sent.
func (s *scene) release(l *link, arrives bool) {
	h := s.held[l]
	delete(s.held, l)
	if h == nil || !arrives {
		return
	}
	for _, e := range h.kept {
		s.after(0, e.run)
	}
}

func (s *scene) healLinks() { s.links(func(*node, *node) bool { return true }, s.healLink) }

func (s *scene) healLink(l *link) {
	l.cuts = 0
	s.release(l, true)
	l.slowUs = 0
}

// diskRule runs a function at certain operations of a disk.
type diskRule struct {
	op    string
	nth   string // a number, or every
	files string
	seen  int
	do    func(n *node, op diskOp, file string) error
}

func (s *scene) failsOnDisk(*node, diskOp, string) error {
	s.Marks.DiskErrorInjected.reach()
	return injected{syscall.EIO}
}

var diskOps = map[string][]diskOp{
	"write": {opWrite}, "sync": {opSync}, "read": {opRead}, "name": {opMeta, opRename, opSyncDir},
	"operation": {opRead, opWrite, opSync, opMeta, opRename, opSyncDir},
}

func (r *diskRule) meets(op diskOp, file string) bool {
	if !slices.Contains(diskOps[r.op], op) || r.files != "" && !isFile(file, r.files) {
		return false
	}
	r.seen++
	return r.nth == "every" || r.nth == strconv.Itoa(r.seen)
}

func (s *scene) onDisk(id string, r diskRule, do func(n *node, op diskOp, file string) error) error {
	if r.nth == "0" {
		return fmt.Errorf("operations are counted from 1")
	}
	n := s.node(id)
	r.do = do
	s.diskLaw[n] = append(s.diskLaw[n], &r)
	n.disk.failOp = func(op diskOp, file string) error {
		for _, r := range s.diskLaw[n] {
			if r.meets(op, file) {
				return r.do(n, op, file)
			}
		}
		return nil
	}
	return nil
}

// isFile compares a file name with a pattern. Both are relative to the data directory.
func isFile(name, pattern string) bool {
	ok, err := path.Match(pattern, strings.TrimPrefix(name, dataDir+"/"))
	return ok && err == nil
}

// settleAs decides what remains of unsynced data before a power cut.
func (d *disk) settleAs(how string) {
	switch how {
	case "loses":
		d.pending = nil
		for _, n := range d.durable {
			n.data, n.dirty = slices.Clone(n.durable), nil
		}
	case "keeps":
		for _, r := range d.pending {
			r.apply(d.durable)
		}
		d.pending = nil
		for _, n := range d.durable {
			n.sync()
		}
	}
}

func (s *scene) damageFile(a []string, do func(n *node, name string)) error {
	n := s.node(a[0])
	if n.up() {
		return fmt.Errorf("%s is up", n.id)
	}
	var found string
	for _, name := range n.disk.files(dataDir + "/") {
		if isFile(name, a[1]) {
			found = name
		}
	}
	if found == "" {
		return fmt.Errorf("there is none of %s", n.disk.files(dataDir+"/"))
	}
	n.damaged = true
	do(n, found)
	return nil
}
