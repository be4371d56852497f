package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"

	"redoubt/admin"
	"redoubt/backup"
	"redoubt/config"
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

func runRestore(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	var c admin.Restoration
	if err := parseRestore(&c, args); err == flag.ErrHelp {
		io.WriteString(stdout, restoreUsage)
		return exitOK
	} else if err != nil {
		return usageError(stderr, err, "redoubt help restore")
	}
	if err := c.Run(ctx, stdout); err != nil {
		fmt.Fprintf(stderr, "redoubt: %v\n", err)
		return exitCode(err)
	}
	return exitOK
}

func parseRestore(c *admin.Restoration, args []string) error {
	var until, announce string
	f := flag.NewFlagSet("restore", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.StringVar(&c.From.Place, "from", "", "")
	f.StringVar(&until, "until", "", "")
	f.StringVar(&c.DataDir, "data-dir", "", "")
	f.StringVar(&c.ID, "id", "", "")
	f.StringVar(&announce, "announce", "", "")
	f.BoolVar(&c.From.IgnoreHashes, "ignore-hashes", false, "")
	s3Flags(f, &c.From.S3)
	err := f.Parse(args)
	switch {
	case err != nil:
		return err
	case f.NArg() > 0:
		return fmt.Errorf("restore takes no argument %q", f.Arg(0))
	case c.From.Place == "" || c.DataDir == "" || c.ID == "" || announce == "":
		return errors.New("restore needs --from, --data-dir, --id and --announce")
	}
	if c.Addr, c.PeerAddr, err = config.ParseAnnounced(announce); err != nil {
		return fmt.Errorf("--announce: %w", err)
	}
	if until != "" {
		c.From.Until, err = backup.ParseUntil(until)
	}
	return err
}
