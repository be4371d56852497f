package backup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"

	"redoubt/fsm"
	"redoubt/internal/progress"
	"redoubt/replica/valuefile"
	"redoubt/wal"
)

// A thin state has the keys, and names the value files that it needs. These never change, and their names have their
// hashes. So states share them, and an interrupted backup keeps those that it has stored. The state is stored last.

func nameOf(id valuefile.FileID) string { return id.String() + valuesSuffix }

// manifestLine returns the first line of a thin state: a checksum, and the ids of its value files.
func manifestLine(values valuefile.Manifest) string {
	return fmt.Sprintf("%08x %s\n", crc32.ChecksumIEEE([]byte(values.String())), values)
}

const maxManifestBytes = 1 << 20

// readState reads the file of a state up to the payload of its snapshot.
func readState(file io.Reader, s State) (values valuefile.Manifest, r *wal.SnapshotReader, err error) {
	if s.IsThin {
		buffered := bufio.NewReaderSize(file, maxManifestBytes)
		line, err := buffered.ReadSlice('\n')
		if err != nil && err != io.EOF && err != bufio.ErrBufferFull {
			return nil, nil, err
		}
		_, ids, _ := strings.Cut(string(line), " ")
		if values, err = valuefile.ParseManifest(ids); err != nil || manifestLine(values) != string(line) {
			return nil, nil, &wal.CorruptError{File: s.name(), Reason: "the list of value files is damaged"}
		}
		file = buffered
	}
	r, err = wal.ReadSnapshot(file, s.name())
	return values, r, err
}

func headOf(payload io.Reader, s State) (fsm.Head, error) {
	if s.IsThin {
		payload = valuefile.StateWithoutValues(payload)
	}
	return fsm.ReadHead(payload)
}

// missing returns those of some value files that the place lacks.
func (c *Catalogue) missing(values valuefile.Manifest) valuefile.Manifest {
	isStored := func(id valuefile.FileID) bool { return slices.Contains(c.values, id) }
	return slices.DeleteFunc(slices.Clone(values), isStored)
}

// rereadValues reads one value file of the newest state, because its size does not show all damage, and new states may
// need it for years. The hash of the state chooses it, so each has its turn. If it fails, it counts as missing.
func (r *Run) rereadValues(ctx context.Context) {
	s := r.known.newestState()
	values := r.heads[s].values
	if len(values) == 0 {
		return
	}
	_ = r.rereadValue(ctx, values[s.Hash%uint64(len(values))]) // it has said so, and the next state mends it
}

// rereadValue lets a value file that fails count as missing.
func (r *Run) rereadValue(ctx context.Context, id valuefile.FileID) error {
	file, err := r.Place.Get(ctx, nameOf(id))
	if err == nil {
		_, err = io.Copy(io.Discard, id.Checked(file, nameOf(id)))
		err = errors.Join(err, file.Close())
	}
	if err != nil && ctx.Err() == nil {
		r.Say("LOST: %v. The next full state does not rely on this copy.", err)
		r.known.values = slices.DeleteFunc(r.known.values, func(other valuefile.FileID) bool { return other == id })
	}
	return err
}

// takeValues stores the value files at the beginning of a stream.
func (r *Run) takeValues(ctx context.Context, stream *StateStream, content io.Reader) error {
	if err := r.admit(stream.Cluster, stream.History); err != nil {
		return err
	}
	for _, id := range r.known.missing(stream.Values) {
		if err := r.Place.Put(ctx, nameOf(id), id.Checked(content, "value file of the node")); err != nil {
			return err
		}
	}
	return nil
}

// unneededValues returns the names of the value files that no state needs, except states that are about to go. If it
// cannot read a state, it returns none.
func (r *Run) unneededValues(outdated []string) (names []string) {
	isNeeded := map[valuefile.FileID]bool{}
	for _, s := range r.known.withBroken().States {
		if !s.IsThin || slices.Contains(outdated, s.name()) {
			continue
		}
		head, isKnown := r.heads[s]
		if !isKnown {
			return nil
		}
		for _, id := range head.values {
			isNeeded[id] = true
		}
	}
	for _, id := range slices.Concat(r.known.values, r.known.broken.values) {
		if !isNeeded[id] {
			names = append(names, nameOf(id))
		}
	}
	return names
}

// fetchValues copies the value files of a state.
func (b *Backup) fetchValues(ctx context.Context, s State, keep func(valuefile.FileID, io.Reader) error) error {
	values := b.heads[s].values
	task := b.Tasks.Begin(progress.Report{Task: "fetch values", TotalBytes: values.Bytes()})
	defer task.End()
	for _, id := range values {
		file, err := b.place.Get(ctx, nameOf(id))
		if err != nil {
			return err
		}
		err = keep(id, id.Checked(task.Reader(file), nameOf(id)))
		if err := errors.Join(err, file.Close(), ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}
