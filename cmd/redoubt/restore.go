package main

import (
	"context"
	"io"

	"redoubt/admin"
	"redoubt/admin/backup"
	"redoubt/server/config"
)

const restoreUsage = `Create a new cluster from any moment of a backup.

Usage: redoubt restore --from PLACE [--until TIME|INDEX] --data-dir DIR --id NAME
                       --announce ADDR

DIR becomes the data directory of the only member of a new cluster with a new id. If the
old cluster still runs, the two refuse each other. DIR must be empty or not exist. Other
nodes join with empty data directories.

Keys keep their expiry times, so some may expire as soon as the node starts.

Exit code 0: restored. 1: not restored, and the last line says why. 2: wrong usage. 3: a
hash differs. 4: the backup needs redoubt-convert, or another version.
74: a file is damaged.
`

type restoreCommand struct {
	From         string `placeholder:"PLACE" help:"Where the backup is: a directory or s3://BUCKET/PREFIX."`
	Until        string `placeholder:"TIME|INDEX" help:"The last moment to restore, such as 2026-03-01T14:05:09Z, or \"2026-03-01 14:05:09\" in local time, with optional fractions. Or the last log entry." shown:"everything in the backup"`
	DataDir      string `placeholder:"DIR" help:"Data directory to create."`
	ID           string `placeholder:"NAME" help:"Name of the node. A name of the old cluster is allowed."`
	Announce     string `placeholder:"ADDR" help:"Address of the node, HOST:PORT[@[BUSHOST:]BUSPORT]."`
	IgnoreHashes bool   `help:"Restore even if the log has another hash than the replay gives."`
	s3Flags
}

func (c *restoreCommand) run(ctx context.Context, stdout, _ io.Writer) (err error) {
	if c.From == "" || c.DataDir == "" || c.ID == "" || c.Announce == "" {
		return wrongUsage("restore needs --from, --data-dir, --id and --announce")
	}
	r := admin.Restoration{DataDir: c.DataDir, ID: c.ID}
	if r.Addr, r.PeerAddr, err = config.ParseAnnounced(c.Announce); err != nil {
		return wrongUsage("--announce: %w", err)
	}
	r.From = backup.Moment{Place: c.From, S3: backup.S3Options(c.s3Flags), IgnoreHashes: c.IgnoreHashes}
	r.From.ScratchDir, r.From.Tasks = c.DataDir, announcedTasks(stdout)
	if c.Until != "" {
		if r.From.Until, err = backup.ParseUntil(c.Until); err != nil {
			return failure{exitUsage, err}
		}
	}
	return withExitCode(r.Run(ctx, stdout))
}
