package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"redoubt/backup"
	"redoubt/resp"
	"redoubt/transfer"
)

const importUsage = `Load an RDB file or a backup into a running cluster, or migrate a running Redis.

Usage: redoubt import FILE [--replace] [--addr HOST:PORT]
       redis-cli -h OLD --rdb - | redoubt import -
       redoubt import --backup PLACE [--until TIME|INDEX] [--replace] [--addr HOST:PORT]
       redoubt import --from redis://[USER:PASSWORD@]HOST:PORT [--cut-over] [--addr HOST:PORT]

It reads files of Redis up to 8.8 and of Valkey up to 9.1: all databases, types, expiry times
and functions. Each key is read back and compared. Clients never see an incomplete value. After
an interruption, run the same command again.

  --replace           overwrite existing keys and libraries
  --skip-modules      ignore keys with types of Redis modules, and commands of modules;
                      otherwise the import stops at the first one
  --backup PLACE      a backup, as for redoubt restore --from
  --until TIME|INDEX  the moment of the backup, as for redoubt restore
  --endpoint URL      of object storage, as for redoubt backup
  --region NAME       of the bucket

With --from, the cluster becomes a copy of a running Redis and follows its changes. Users and
settings are not copied. In a terminal, Enter does the same as --cut-over. The data waits in a
temporary file in TMPDIR.

  --from URL          a running Redis or Valkey; the password can also be in
                      REDOUBT_FROM_PASSWORD in the environment
` + liveUsage + redisURLUsage + remoteUsage + `
Exit code 0: all data is loaded. 1: it is not, and the last line says why; loaded keys stay.
2: wrong usage.
`

// sourceTimeout is the maximum time without data from a Redis. It sends a PING every ten seconds.
const sourceTimeout = time.Minute

func runImport(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	const timeout = time.Minute
	var t remote
	var live liveFlags
	var stored backup.Moment
	f := flag.NewFlagSet("import", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	t.flags(f, timeout)
	live.define(f)
	skipsModules, from := f.Bool("skip-modules", false, ""), f.String("from", "", "")
	f.StringVar(&stored.Place, "backup", "", "")
	f.Func("until", "", func(text string) (err error) { stored.Until, err = backup.ParseUntil(text); return err })
	s3Flags(f, &stored.S3)
	path, args := takeFile(args)
	if code, done := parseRemote(f, &t, args, fmt.Sprintf(importUsage, "any member, or several", timeout), stdout, stderr); done {
		return code
	}
	var source resp.URL
	err := live.check()
	switch given := min(len(path), 1) + min(len(*from), 1) + min(len(stored.Place), 1); {
	case given != 1:
		err = errors.New("import needs a FILE, or - for standard input, or --backup, or --from")
	case stored.Place == "" && stored.Until != backup.Until{}:
		err = errors.New("--until belongs to --backup")
	case *from == "" && (live.cutsOver || live.ignoresDifferences || live.replace.name != ""):
		err = errors.New("--cut-over, --ignore-differences and --replace=NAME belong to --from")
	case *from != "" && err == nil:
		source, err = parseSource(*from)
	}
	if err != nil {
		return usageError(stderr, err, "redoubt help import")
	}
	o, out := live.options(ctx, *from != "", stdout, stderr)
	o.Target, o.SkipModules = transfer.NewServer(ctx, t.servers()), *skipsModules
	if *from != "" {
		o.Source = transfer.NewServer(ctx, source.Servers(sourceTimeout))
		return out.exit(ctx, transfer.Migrate(ctx, o))
	}
	file := io.ReadCloser(os.Stdin)
	if stored.Place != "" {
		file, err = fileOf(ctx, stored)
	} else if path != "-" {
		file, err = os.Open(path)
	}
	if err != nil {
		return out.exit(ctx, err)
	}
	defer file.Close()
	o.Overwrite = live.replace.isSet
	return out.exit(ctx, transfer.Load(ctx, o, file))
}

// parseSource reads the URL of a running Redis. The password may be in the environment.
func parseSource(text string) (resp.URL, error) {
	u, err := resp.ParseURL(text)
	if err == nil && u.DB != 0 {
		err = errors.New("--from has no database: all databases are copied")
	}
	u.Password = cmp.Or(u.Password, os.Getenv(envFromPassword))
	return u, err
}

// fileOf returns a moment of a backup as an RDB file.
func fileOf(ctx context.Context, m backup.Moment) (io.ReadCloser, error) {
	replay, err := m.Load(ctx)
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

// takeFile returns the argument that is not a flag. It is the first or the last one.
func takeFile(args []string) (path string, rest []string) {
	isFile := func(arg string) bool { return arg == "-" || !strings.HasPrefix(arg, "-") }
	switch last := len(args) - 1; {
	case last < 0:
		return "", args
	case isFile(args[0]):
		return args[0], args[1:]
	case isFile(args[last]) && (last == 0 || !takesValue(args[last-1])):
		return args[last], args[:last]
	}
	return "", args
}

// takesValue reports whether the next argument is the value of this flag.
func takesValue(arg string) bool {
	switch strings.TrimLeft(arg, "-") {
	case "addr", "user", "password", "timeout", "from", "pause", "backup", "until", "endpoint", "region", "cacert", "cacertdir", "cert", "key":
		return strings.HasPrefix(arg, "-")
	}
	return false
}
