package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"strconv"
	"time"

	"redoubt/backup"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/server"
	"redoubt/wal"
)

const restoreUsage = `Create a new cluster from any moment of a backup.

Usage: redoubt restore --from PLACE [--until TIME|INDEX] --data-dir DIR --id NAME
                       --announce ADDR

DIR becomes the data directory of the only member of a new cluster with a new id. If the
old cluster still runs, the two refuse each other. DIR must be empty or not exist. Other
nodes join with empty data directories.

  --from PLACE        where the backup is: a directory or s3://BUCKET/PREFIX
  --until TIME|INDEX  the last moment to restore, such as 2026-03-01T14:05:09Z, or
                      "2026-03-01 14:05:09" in local time, with optional fractions;
                      or the last log entry (default: everything in the backup)
  --data-dir DIR      data directory to create
  --id NAME           name of the node; a name of the old cluster is allowed
  --announce ADDR     address of the node, HOST:PORT[@[BUSHOST:]BUSPORT]
  --ignore-hashes     restore even if the log has another hash than the replay gives
  --endpoint URL      of object storage, as for redoubt backup
  --region NAME       of the bucket

Keys keep their expiry times, so some may expire as soon as the node starts.

Exit code 0: restored. 1: not restored, and the last line says why. 2: wrong usage. 3: a
hash differs. 74: a file is damaged.
`

type restoreCommand struct {
	from           string
	s3             backup.S3Options
	until          backup.Until
	dataDir, id    string
	addr, peerAddr string
	ignoreHashes   bool
}

func runRestore(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	var c restoreCommand
	if err := c.parse(args); err == flag.ErrHelp {
		io.WriteString(stdout, restoreUsage)
		return exitOK
	} else if err != nil {
		return usageError(stderr, err, "redoubt help restore")
	}
	if err := c.run(ctx, stdout); err != nil {
		fmt.Fprintf(stderr, "redoubt: %v\n", err)
		return exitCode(err)
	}
	return exitOK
}

func (c *restoreCommand) parse(args []string) error {
	var until, announce string
	f := flag.NewFlagSet("restore", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.StringVar(&c.from, "from", "", "")
	f.StringVar(&until, "until", "", "")
	f.StringVar(&c.dataDir, "data-dir", "", "")
	f.StringVar(&c.id, "id", "", "")
	f.StringVar(&announce, "announce", "", "")
	f.BoolVar(&c.ignoreHashes, "ignore-hashes", false, "")
	s3Flags(f, &c.s3)
	err := f.Parse(args)
	switch {
	case err != nil:
		return err
	case f.NArg() > 0:
		return fmt.Errorf("restore takes no argument %q", f.Arg(0))
	case c.from == "" || c.dataDir == "" || c.id == "" || announce == "":
		return errors.New("restore needs --from, --data-dir, --id and --announce")
	}
	if c.addr, c.peerAddr, err = server.ParseAnnounced(announce); err != nil {
		return fmt.Errorf("--announce: %w", err)
	}
	if until != "" {
		c.until, err = parseUntil(until)
	}
	return err
}

// parseUntil reads the index of an entry, or a time.
func parseUntil(s string) (backup.Until, error) {
	if index, err := strconv.ParseUint(s, 10, 64); err == nil && index > 0 {
		return backup.Until{Index: index}, nil
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02 15:04:05", "2006-01-02T15:04:05"} {
		if t, err := time.ParseInLocation(layout, s, time.Local); err == nil {
			return backup.Until{Ms: t.UnixMilli()}, nil
		}
	}
	return backup.Until{}, fmt.Errorf("--until: %q is neither an index nor a time such as 2026-03-01T14:05:09Z", s)
}

func (c *restoreCommand) run(ctx context.Context, w io.Writer) error {
	place, err := backup.OpenPlace(c.from, c.s3)
	if err != nil {
		return err
	}
	b, err := backup.Open(ctx, place)
	if err != nil {
		return err
	}
	b.IgnoreHashes = c.ignoreHashes
	replay, err := b.At(ctx, c.until)
	if errors.Is(err, replica.ErrDiverged) {
		return fmt.Errorf("%w; --ignore-hashes restores the result of the replay", err)
	} else if err != nil {
		return err
	}
	if err := replay.Contradiction(); err != nil {
		fmt.Fprintf(w, "WARNING: %v. Some keys may differ from what clients saw.\n", err)
	}
	id := wal.Identity{
		ClusterID: randomClusterID(), NodeID: raft.NodeID(c.id), Incarnation: randomUint64() | 1, Databases: replay.Databases(),
	}
	id.Bootstrap, err = (&raft.Configuration{}).Alone(raft.Member{ID: id.NodeID, Addr: c.addr, PeerAddr: c.peerAddr, Incarnation: id.Incarnation})
	if err != nil {
		return err
	}
	files, err := filesOf(c.dataDir)
	if errors.Is(err, fs.ErrNotExist) {
		files, err = wal.OS(), nil
	}
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return err
	}
	if err := replay.Write(wal.Dir{Path: c.dataDir, FS: files}, id); err != nil {
		return err
	}
	fmt.Fprintf(w, `Restored: %v, state hash %016x
Node %s is the only member of the new cluster %s. The backup was made from cluster %s.

`, replay.Now(), replay.Store().Hash(), c.id, id.ClusterID, b.Cluster())
	describeStart(w, 1, &id, id.Bootstrap.Members[0], c.dataDir)
	return nil
}

// file returns the state of the backup as an RDB file.
func (c *restoreCommand) file(ctx context.Context) (io.ReadCloser, error) {
	place, err := backup.OpenPlace(c.from, c.s3)
	if err != nil {
		return nil, err
	}
	b, err := backup.Open(ctx, place)
	if err != nil {
		return nil, err
	}
	replay, err := b.At(ctx, c.until)
	if err != nil {
		return nil, err
	}
	r, w := io.Pipe()
	go func() {
		w.CloseWithError(replay.Store().WriteRDB(false, func(piece []byte) error {
			_, err := w.Write(piece)
			return err
		}))
	}()
	return r, nil
}
