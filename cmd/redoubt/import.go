package main

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"time"

	"redoubt/admin/backup"
	"redoubt/admin/transfer"
	"redoubt/resp"
	"redoubt/server/config"
)

const importUsage = `Load a file of Redis or a backup into a running cluster, or migrate a running Redis.

Usage: redoubt import FILE [--replace] [--addr HOST:PORT]
       redis-cli -h OLD --rdb - | redoubt import -
       redoubt import --backup PLACE [--until TIME|INDEX] [--replace] [--addr HOST:PORT]
       redoubt import --from redis://[USER:PASSWORD@]HOST:PORT [--cut-over] [--addr HOST:PORT]

It reads files of Redis up to 8.8 and of Valkey up to 9.1: all databases, types, expiry times
and functions. Each key is read back and compared. Clients never see an incomplete value. After
an interruption, run the same command again. --replace overwrites existing keys and libraries.

FILE is an RDB file, an append-only file, or a directory such as appendonlydir. The command
executes an append-only file in its own memory first.

With --from, the cluster becomes a copy of a running Redis and follows its changes. Users and
settings are not copied. In a terminal, Enter does the same as --cut-over. The data waits in a
temporary file in TMPDIR.

` + redisURLUsage + `
Exit code 0: all data is loaded. 1: it is not, and the last line says why; loaded keys stay.
2: wrong usage.
`

// sourceTimeout is the maximum time without data from a Redis. It sends a PING every ten seconds.
const sourceTimeout = time.Minute

const envFromPassword = config.EnvPrefix + "FROM_PASSWORD"

type importCommand struct {
	File        string  `arg:"" optional:""`
	SkipModules bool    `help:"Leave out and name what redoubt lacks: keys, commands and indexes of Redis modules, and extensions of other servers. Otherwise they stop the import."`
	Backup      string  `group:"From a backup" placeholder:"PLACE" help:"A backup, as for redoubt restore --from."`
	Until       *string `placeholder:"TIME|INDEX" help:"The moment of the backup, as for redoubt restore."`
	s3Flags
	From string `group:"From a running Redis" placeholder:"URL" help:"A running Redis or Valkey. The password can also be in REDOUBT_FROM_PASSWORD in the environment."`
	liveFlags
	remote
}

func (c *importCommand) run(ctx context.Context, stdout, stderr io.Writer) error {
	var source resp.URL
	var err error
	stored := backup.Moment{Place: c.Backup, S3: backup.S3Options(c.s3Flags)}
	if c.Until != nil { // an empty value is an error, because the wrong moment could replace keys
		stored.Until, err = backup.ParseUntil(*c.Until)
	}
	switch given := min(len(c.File), 1) + min(len(c.From), 1) + min(len(c.Backup), 1); {
	case err != nil:
	case given != 1:
		err = errors.New("import needs a FILE, or - for standard input, or --backup, or --from")
	case c.Backup == "" && c.Until != nil:
		err = errors.New("--until belongs to --backup")
	case c.From == "" && (c.CutOver || len(c.Match) > 0 || c.IgnoreDifferences || c.Replace.name != ""):
		err = errors.New("--cut-over, --match, --ignore-differences and --replace=NAME belong to --from")
	case c.From != "":
		source, err = parseSource(c.From)
	}
	if err := cmp.Or(err, c.check()); err != nil {
		return failure{exitUsage, err}
	}
	o, out := c.options(ctx, c.From != "", stdout, stderr)
	o.Target, o.SkipModules = transfer.NewServer(ctx, c.servers()), c.SkipModules
	if c.From != "" {
		o.Source = transfer.NewServer(ctx, source.Servers(sourceTimeout))
		return out.exit(ctx, transfer.Migrate(ctx, o))
	}
	o.Overwrite = c.Replace.isSet
	switch c.File {
	case "":
		err = loadBackup(ctx, o, stored)
	case "-":
		err = transfer.Load(ctx, o, os.Stdin)
	default:
		err = transfer.LoadPath(ctx, o, c.File)
	}
	return out.exit(ctx, err)
}

// parseSource reads the URL of a running Redis. The password may be in the environment.
func parseSource(text string) (resp.URL, error) {
	u, err := resp.ParseURL(text)
	if err == nil && u.DB != 0 {
		err = errors.New("--from has no database: it stands for all databases")
	}
	u.Password = cmp.Or(u.Password, os.Getenv(envFromPassword))
	return u, err
}

func loadBackup(ctx context.Context, o transfer.Options, m backup.Moment) error {
	replay, err := m.Load(ctx)
	if err != nil {
		return err
	}
	file := transfer.FileOf(replay.Store())
	defer file.Close()
	return transfer.Load(ctx, o, file)
}
