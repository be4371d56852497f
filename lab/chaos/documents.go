package chaos

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"redoubt/lab/probe"
	"redoubt/resp"
)

// documents is a workload whose clients add and delete JSON documents, and then search them through another node. Each
// round has a new index, so searches also meet a backfill.
type documents struct {
	*notes
	index  string // also the prefix of the keys
	owners []owner
}

// owner is what a client knows about its documents. Nobody else writes them.
type owner struct {
	hasIndex  bool
	confirmed []string        // keys that exist, the oldest first
	unknown   map[string]bool // keys of writes with an unknown outcome
}

const documentsPerOwner = 10

func (d *documents) run(ctx context.Context, all clients) {
	d.index, d.owners = fmt.Sprintf("documents:%d:", all.round), make([]owner, len(all.nodes))
	for i := range d.owners {
		d.owners[i].unknown = map[string]bool{}
	}
	all.run(ctx, len(d.owners), func(c *client) time.Duration {
		o := &d.owners[c.number]
		if !o.hasIndex {
			_, err := c.Retry(ctx, []string{"FT._CREATEIFNX", d.index, "ON", "JSON", "PREFIX", "1", d.index,
				"SCHEMA", "$.owner", "AS", "owner", "NUMERIC", "$.text", "AS", "text", "TEXT"})
			o.hasIndex = err == nil
			return probe.RefusedPause
		}
		d.write(c, o)
		c.Next()
		found, out := c.Command(probe.ReplyTimeout, d.search(c.number)...)
		if d.isAcknowledged(out) {
			d.compare(o, found)
		}
		return between(c.rng, 0, 60*time.Millisecond)
	})
}

// write adds a document, or deletes the oldest one.
func (d *documents) write(c *client, o *owner) {
	key := fmt.Sprintf("%s%d:%d", d.index, c.number, c.steps)
	command := []string{"JSON.SET", key, "$", fmt.Sprintf(`{"owner":%d,"text":"searching %d"}`, c.number, c.steps)}
	after := append(slices.Clone(o.confirmed), key)
	if len(o.confirmed) == documentsPerOwner {
		key, after = o.confirmed[0], o.confirmed[1:]
		command = []string{"DEL", key}
	}
	_, out := c.Command(probe.ReplyTimeout, command...)
	switch {
	case d.isAcknowledged(out):
		o.confirmed = after
	case out.Result == probe.UnknownOutcome:
		o.unknown[key] = true
		o.confirmed = slices.DeleteFunc(o.confirmed, func(k string) bool { return k == key })
	}
}

func (d *documents) search(owner int) []string {
	query := fmt.Sprintf("@owner:[%d %d] searches", owner, owner)
	return []string{"FT.SEARCH", d.index, query, "NOCONTENT", "LIMIT", "0", "1000000"}
}

// compare checks that a search has found the confirmed documents, and no deleted one.
func (d *documents) compare(o *owner, found resp.Value) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.counts["searches"]++
	keys := slices.DeleteFunc(probe.Texts(found)[1:], func(key string) bool { return o.unknown[key] })
	if !slices.Equal(slices.Sorted(slices.Values(keys)), slices.Sorted(slices.Values(o.confirmed))) {
		d.mistake("a search finds %q, but %q are confirmed; the outcome is unknown for %q",
			keys, o.confirmed, slices.Sorted(maps.Keys(o.unknown)))
	}
}

// verify searches once more, and drops the index.
func (d *documents) verify(ctx context.Context, c *caller, _ []probe.Operation) error {
	for i := range d.owners {
		if !d.owners[i].hasIndex {
			continue
		}
		found, err := c.Retry(ctx, d.search(i))
		if err != nil {
			return fmt.Errorf("FT.SEARCH: %w", err)
		}
		d.compare(&d.owners[i], found[0])
	}
	if _, err := c.Retry(ctx, []string{"FT._DROPINDEXIFX", d.index}); err != nil {
		return fmt.Errorf("FT.DROPINDEX: %w", err)
	}
	return nil
}
