package chaos

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"

	"redoubt/fsm"
	"redoubt/fsm/command"
	kinds "redoubt/fsm/keyspace"
	"redoubt/fsm/rdb"
	"redoubt/fsm/registry"
	"redoubt/lab/probe"
	"redoubt/resp"
)

// batchKeys is the number of keys that are read together.
const batchKeys = 500

// keyspaceCopy executes the commands of all changes again.
type keyspaceCopy struct {
	store *fsm.Store
	index uint64
}

func newCopy() *keyspaceCopy {
	store := fsm.New(fsm.Config{})
	_ = store.RaiseLevel(fsm.HighestLevel) // each Store supports it
	return &keyspaceCopy{store: store}
}

// do executes a command with the given log time. It returns an error reply as an error.
func (k *keyspaceCopy) do(db int, timeMs int64, args ...string) (resp.Value, error) {
	c := fsm.Command{DB: db, Proto: 2}
	for _, arg := range args {
		c.Args = append(c.Args, []byte(arg))
	}
	var errText string
	c.Spec, errText = registry.Commands.Resolve(c.Args)
	if errText != "" {
		return resp.Value{}, fmt.Errorf("%q: %s", args, errText)
	}
	var reply []byte
	if c.Class() == command.Write {
		entry := fsm.AppendEntry(nil, []fsm.Command{c})
		fsm.Stamp(entry, timeMs, 0)
		k.index++
		reply = k.store.Apply(k.index, entry, nil).Replies
	} else {
		reply = k.store.ReadBatch([]fsm.Command{c}, 0, nil)
	}
	v, err := resp.ReadValue(bufio.NewReader(bytes.NewReader(reply)))
	if err == nil {
		err = v.Err()
	}
	if err != nil {
		return v, fmt.Errorf("%q: %w", args, err)
	}
	return v, nil
}

// read is the keyspace of the copy.
func (k *keyspaceCopy) read(_ context.Context, commands ...[]string) (values []resp.Value, err error) {
	for _, args := range commands {
		v, err := k.do(0, 0, args...)
		if err != nil {
			return nil, err
		}
		values = append(values, v)
	}
	return values, nil
}

// keyspace executes commands that read.
type keyspace func(ctx context.Context, commands ...[]string) ([]resp.Value, error)

// errDifferent means that two keyspaces were read and are not equal.
var errDifferent = errors.New("the copy differs")

// compare returns the number of keys, or an error with the first difference. It ignores the key in
// which redoubt follow keeps its position.
func compare(ctx context.Context, original, copied keyspace) (int, error) {
	a, b, err := readBoth(ctx, original, copied, []string{"KEYS", "*"})
	if err != nil {
		return 0, err
	}
	isMark := func(key string) bool { return key == "redoubt:follow" }
	keys, copies := probe.Texts(a[0]), slices.DeleteFunc(probe.Texts(b[0]), isMark)
	slices.Sort(keys)
	slices.Sort(copies)
	if !slices.Equal(keys, copies) {
		return 0, fmt.Errorf("%w: the cluster has %d keys, but the copy has %d%s",
			errDifferent, len(keys), len(copies), firstDifference(keys, copies))
	}
	for some := range slices.Chunk(keys, batchKeys) {
		if err := compareValues(ctx, original, copied, some); err != nil {
			return 0, err
		}
	}
	return len(keys), nil
}

func readBoth(ctx context.Context, original, copied keyspace, commands ...[]string) (a, b []resp.Value, err error) {
	if len(commands) == 0 {
		return nil, nil, nil
	}
	if a, err = original(ctx, commands...); err == nil {
		b, err = copied(ctx, commands...)
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", commands[0][0], err)
	}
	return a, b, err
}

// rdbHash begins the DUMP of a hash.
const rdbHash = "\x04"

// compareValues compares the DUMP of each key. Each cluster has its own order for the fields of a hash, so hashes
// that seem to differ are read again.
func compareValues(ctx context.Context, original, copied keyspace, keys []string) error {
	var dumps, hashes [][]string
	for _, key := range keys {
		dumps = append(dumps, []string{"DUMP", key})
	}
	a, b, err := readBoth(ctx, original, copied, dumps...)
	if err != nil {
		return err
	}
	for i, key := range keys {
		switch {
		case a[i].Str == b[i].Str, areEqualStreams(a[i].Str, b[i].Str):
		case strings.HasPrefix(a[i].Str, rdbHash) && strings.HasPrefix(b[i].Str, rdbHash):
			hashes = append(hashes, []string{"HGETALL", key})
		default:
			return fmt.Errorf("%w: %s is %.200q, but %.200q in the copy", errDifferent, key, a[i].Str, b[i].Str)
		}
	}
	if a, b, err = readBoth(ctx, original, copied, hashes...); err != nil {
		return err
	}
	for i, command := range hashes {
		if !maps.Equal(fields(a[i]), fields(b[i])) {
			return fmt.Errorf("%w: %s is %.200s, but %.200s in the copy", errDifferent, command[1], a[i], b[i])
		}
	}
	return nil
}

// areEqualStreams compares the DUMPs of two streams with IDMP. It leaves out only the count of duplicates, because a
// duplicate is no change, and so no copy learns of it.
func areEqualStreams(a, b string) bool {
	headA, entriesA := readIDMPStream(a)
	headB, entriesB := readIDMPStream(b)
	return headA != nil && reflect.DeepEqual(headA, headB) && slices.Equal(entriesA, entriesB)
}

// readIDMPStream returns nil for any other value.
func readIDMPStream(dump string) (head *rdb.Stream, entries []string) {
	v, ok := rdb.OpenAnyVersion([]byte(dump), math.MaxInt32)
	if !ok || v.Kind != kinds.Stream {
		return nil, nil
	}
	head, err := v.Stream(func(id rdb.StreamID, fields [][]byte) {
		entries = append(entries, fmt.Sprintf("%v %q", id, fields))
	})
	if err != nil || head.IDMP == nil {
		return nil, nil
	}
	head.IDMP.Duplicates = 0
	return head, entries
}

// fields converts a reply to HGETALL.
func fields(v resp.Value) map[string]string {
	values := map[string]string{}
	for pair := range slices.Chunk(v.Array, 2) {
		values[pair[0].Str] = pair[1].Str
	}
	return values
}

// firstDifference names a key that only one of two sorted lists contains.
func firstDifference(keys, copied []string) string {
	for i := range min(len(keys), len(copied)) {
		if keys[i] != copied[i] {
			return ": one of them lacks " + min(keys[i], copied[i])
		}
	}
	return ""
}
