package transfer

import (
	"context"
	"fmt"
	"io"

	"redoubt/internal/humanize"
)

// Export writes one state of the cluster o.Source to w as an RDB file. It writes only when the whole
// file has arrived and is intact. After a broken connection it begins again, for up to
// o.Source.Timeout.
func Export(ctx context.Context, o Options, w io.Writer) error {
	p := newProcess(ctx, o, o.Source.Timeout)
	began := p.World.Now()
	source := newFeedSource(p)
	defer source.close()
	file, err := p.newSpool()
	if err != nil {
		return err
	}
	defer file.close()
	whole, err := source.snapshot(file)
	if err != nil {
		return err
	}
	s, err := p.checkSnapshot(whole, false)
	if err != nil {
		return fmt.Errorf("the data from %s: %w", source.addr, err)
	}
	if _, err := io.Copy(w, whole); err != nil {
		return err
	}
	p.say("exported %s, %s, %.1f s", humanize.Count(s.keys, "key"), megabytes(whole.Size()), p.since(began).Seconds())
	return nil
}
