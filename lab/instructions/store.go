package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"regexp"
	"runtime"
	"strings"

	"redoubt/fsm"
	"redoubt/fsm/registry"
	"redoubt/lab/traffic"
)

// mark makes callgrind write what it has counted since the last call.
//
//go:noinline
func mark() {}

// runStore is the process that callgrind watches. It writes the counts that it knows itself, as JSON.
func runStore(loads []traffic.Load, w io.Writer) error {
	var counts []count
	for _, l := range loads {
		c, err := newNode().measure(&l)
		if err != nil {
			return fmt.Errorf("%s: %w", l.Name, err)
		}
		counts = append(counts, c)
	}
	return json.NewEncoder(w).Encode(counts)
}

// node is a Store with the limits of a node with 16 GB.
type node struct {
	store   *fsm.Store
	index   uint64
	replies []byte
}

const boot = 1

type batch struct {
	commands []fsm.Command
	index    uint64
	entry    []byte // nil: it has only reads
	effects  []byte
}

func newNode() *node {
	plan := fsm.PlanMemory(16 << 30)
	n := &node{store: fsm.New(fsm.Config{Budget: plan.Budget()})}
	_ = n.store.RaiseLevel(fsm.HighestLevel) // each Store supports it
	for _, entry := range [][]byte{
		fsm.MaxPinnedEntry(plan.KeyBytes), fsm.MaxMemoryEntry(40 << 30),
	} {
		n.stamp(entry)
		n.store.Apply(n.index, entry, nil)
	}
	return n
}

// errorReply finds an error also within a transaction. No value of a row begins with a minus and a capital.
var errorReply = regexp.MustCompile(`(?m)^-[A-Z].*`)

func (n *node) measure(l *traffic.Load) (count, error) {
	isFollower := strings.HasPrefix(l.Name, followerPrefix)
	first, measured := pipelinesOf(l)
	filling := n.prepare(first)
	postponed := n.run(filling)
	batches, repliesBefore := n.prepare(measured), n.replies
	n.replies = make([]byte, 0, 1<<20)

	var allocatedBytes int
	if isFollower {
		postponed += n.run(batches)
		follower := newNode()
		err := follower.play(filling)
		if err == nil {
			allocatedBytes = counted(func() { err = follower.play(batches) })
		}
		if err != nil {
			return count{}, err
		}
	} else {
		allocatedBytes = counted(func() { postponed += n.run(batches) })
	}

	// A command that fails or does not run is cheap, so it would pass the gate.
	if refusal := errorReply.Find(append(repliesBefore, n.replies...)); refusal != nil || postponed > 0 {
		return count{}, fmt.Errorf("%d commands were postponed; the first error is %q", postponed, refusal)
	}
	return count{
		Row: l.Name, AllocatedBytes: allocatedBytes / l.Requests,
		Outcome: fmt.Sprintf("%016x/%08x", n.store.Hash(), crc32.ChecksumIEEE(n.replies)),
	}, nil
}

// counted calls work between two marks.
func counted(work func()) (allocatedBytes int) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	mark()
	work()
	mark()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

func (n *node) stamp(entry []byte) {
	n.index++
	fsm.Stamp(entry, 1_800_000_000_000+int64(n.index), n.index)
	fsm.SetOrigin(entry, fsm.Origin{Boot: boot, Seq: n.index})
}

// prepare does the work of package server, which is not counted.
func (n *node) prepare(pipelines [][]traffic.Command) (batches []batch) {
	for _, pipeline := range pipelines {
		var b batch
		queue := &b.commands
		for _, args := range pipeline {
			switch {
			case bytes.Equal(args[0], []byte("multi")):
				transaction := &fsm.Exec{}
				b.commands, queue = append(b.commands, fsm.Command{Proto: 2, Exec: transaction}), &transaction.Commands
			case bytes.Equal(args[0], []byte("exec")):
				queue = &b.commands
			default:
				spec, args, _ := fsm.ForLog(registry.Commands.LookupArgs(args), args) // the Store repeats a refusal
				*queue = append(*queue, fsm.Command{Proto: 2, Spec: spec, Args: args})
			}
		}
		if entry := fsm.AppendEntry(nil, b.commands); fsm.HasCommands(entry) {
			n.stamp(entry)
			b.index, b.entry = n.index, entry
		}
		batches = append(batches, b)
	}
	return batches
}

func (n *node) run(batches []batch) (postponed int) {
	for i := range batches {
		var result fsm.Result
		switch b := &batches[i]; {
		case b.entry == nil:
			result = n.store.ReadPart(b.commands, 1, fsm.ReadLimits{Steps: fsm.AllSteps}, n.replies)
		default:
			n.store.BeginRound(b.index, fsm.RoundOptions{Boot: boot})
			result = n.store.ApplyBatch(b.index, b.entry, b.commands, n.replies)
			b.effects = n.store.EndRound()
			n.store.Commit(b.index, b.effects, nil)
			n.store.SpillAfterEntry()
		}
		n.replies, postponed = result.Replies, postponed+result.Postponed
	}
	return postponed
}

// play takes batches that a leader has run.
func (n *node) play(batches []batch) error {
	for _, b := range batches {
		if err := n.store.Play(b.index, b.effects, nil); err != nil {
			return err
		}
		n.store.SpillAfterEntry()
	}
	return nil
}
