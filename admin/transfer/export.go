package transfer

import (
	"context"
	"fmt"
	"io"

	"redoubt/fsm/rdb"
	"redoubt/internal/humanize"
)

// Export writes one state of the cluster o.Source to w as an RDB file. It writes only when the whole
// file has arrived and is intact. After a broken connection it begins again, for up to
// o.Source.Timeout. It names the keys that other servers than those of o.Dialect cannot read.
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
	if o.Dialect != nil && s.dialect != *o.Dialect {
		return refuse("the cluster has functions or indexes that the server of --for cannot load: " +
			"remove them, or name another server")
	}
	unsuited, err := s.describeUnsuited()
	if err != nil {
		return err
	}
	if unsuited != "" && o.Dialect != nil {
		return refuse("%s", unsuited)
	}
	if _, err := io.Copy(w, whole); err != nil {
		return err
	}
	p.say("exported %s, %s, %.1f s", humanize.Count(s.keys, "key"), megabytes(whole.Size()), p.since(began).Seconds())
	if unsuited != "" {
		p.say("%s", unsuited)
	}
	if s.atBorder.count > 0 {
		p.say("%s", describeBorder(s))
	}
	return nil
}

// describeBorder names the keys that tie a file to some servers.
func describeBorder(s *snapshot) string {
	suited, others := "Redis up to 8.6 and Valkey up to 9.0", "Redis since 8.8 and Valkey since 9.1"
	if s.backlen == rdb.ShortBacklen {
		suited, others = others, suited
	}
	return fmt.Sprintf("the file is only for %s, because of the lengths of items in %s: %s. "+
		"%s would abort when they read these; name such a server with --for",
		suited, humanize.Count(s.atBorder.count, "stream"), &s.atBorder, others)
}
