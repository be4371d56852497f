package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"redoubt/backup"
)

const backupUsage = `Back up a running cluster, so that any moment can be restored.

Usage: redoubt backup --to PLACE [--every DURATION] [--keep AGE|COUNT]
       redoubt backup list PLACE
       redoubt backup verify PLACE

PLACE is a directory or s3://BUCKET/PREFIX. Use a separate one for each cluster. The first
backup stores the full state. Later ones store only the new part of the log: every write
with its time. If the nodes no longer have all of that part, the next backup stores a new
full state, and the output says so. It does the same if files were deleted. A cluster that
was created anew, restored or recovered needs a new place.

  list       show which moments can be restored; reads only the names of the files
  verify     read everything, replay the log, and compare the hash of the state

  --to PLACE          where to store the backup
  --every DURATION    repeat the backup at this interval; if the cluster is lost, the
                      writes since the last backup are lost too (default: once)
  --keep AGE|COUNT    delete files that are not needed to restore a moment within this
                      age, such as 7d or 12h; or keep this number of full states and the
                      log after them (default: delete nothing); prefer this to a rule of
                      the bucket, which may delete a full state that is still needed
  --state-every AGE   store a new full state when the last one has this age; a restore
                      replays the log since the last full state (default 1d)
  --endpoint URL      of object storage other than Amazon's (default:
                      AWS_ENDPOINT_URL in the environment)
  --region NAME       of the bucket (default: AWS_REGION in the environment)
` + remoteUsage + `
The credentials for a bucket are AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the
environment, ~/.aws/credentials, or the role of the machine.

Exit code 0: the backup is stored, or correct. 1: it is not, and the last line says why.
2: wrong usage. 74: a file is damaged.
`

// backupCommand is one call of redoubt backup.
type backupCommand struct {
	remote
	verb, place       string // verb "" makes a backup
	every, stateEvery time.Duration
	keep              backup.Retention
	s3                backup.S3Options
}

func runBackup(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	const timeout = 30 * time.Second
	var c backupCommand
	if err := c.parse(args, timeout); err == flag.ErrHelp {
		fmt.Fprintf(stdout, backupUsage, "any member, or several, which are tried in turn", timeout)
		return exitOK
	} else if err != nil {
		return usageError(stderr, err, "redoubt help backup")
	}
	if err := c.run(ctx, stdout); err != nil {
		fmt.Fprintf(stderr, "redoubt: %v\n", err)
		return exitCode(err)
	}
	return exitOK
}

func (c *backupCommand) parse(args []string, timeout time.Duration) error {
	if len(args) > 0 && (args[0] == "list" || args[0] == "verify") {
		c.verb, args = args[0], args[1:]
	}
	f := flag.NewFlagSet("backup", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	c.flags(f, timeout)
	f.StringVar(&c.place, "to", "", "")
	f.DurationVar(&c.every, "every", 0, "")
	keep := f.String("keep", "", "")
	stateEvery := f.String("state-every", "1d", "")
	s3Flags(f, &c.s3)
	operands, err := parseMixed(f, args)
	if err != nil {
		return err
	}
	if c.verb != "" && len(operands) == 1 && c.place == "" {
		c.place, operands = operands[0], nil
	}
	switch {
	case len(operands) > 0:
		return fmt.Errorf("backup takes no argument %q", operands[0])
	case c.place == "" && c.verb == "":
		return errors.New("backup needs --to PLACE")
	case c.place == "":
		return fmt.Errorf("backup %s needs a PLACE", c.verb)
	case c.every < 0:
		return errors.New("--every must not be negative")
	}
	if c.stateEvery, err = parseAge(*stateEvery); err != nil {
		return fmt.Errorf("--state-every: %w", err)
	}
	if n, err := strconv.Atoi(*keep); err == nil && n > 0 {
		c.keep.States = n
	} else if *keep != "" {
		if c.keep.Age, err = parseAge(*keep); err != nil {
			return fmt.Errorf("--keep: %w, or a number of full states", err)
		}
	}
	return c.resolve()
}

// parseMixed reads options and operands in any order.
func parseMixed(f *flag.FlagSet, args []string) (operands []string, err error) {
	for len(args) > 0 {
		if err := f.Parse(args); err != nil {
			return nil, err
		}
		if args = f.Args(); len(args) > 0 {
			operands, args = append(operands, args[0]), args[1:]
		}
	}
	return operands, nil
}

func s3Flags(f *flag.FlagSet, o *backup.S3Options) {
	f.StringVar(&o.Endpoint, "endpoint", "", "")
	f.StringVar(&o.Region, "region", "", "")
}

// parseAge is time.ParseDuration with days.
func parseAge(s string) (time.Duration, error) {
	if days, isDays := strings.CutSuffix(s, "d"); isDays {
		if n, err := strconv.Atoi(days); err == nil && n > 0 && n <= 36500 {
			return time.Duration(n) * 24 * time.Hour, nil
		}
	} else if d, err := time.ParseDuration(s); err == nil && d > 0 {
		return d, nil
	}
	return 0, fmt.Errorf("%q is not an age such as 7d or 12h", s)
}

func (c *backupCommand) run(ctx context.Context, w io.Writer) error {
	place, err := backup.OpenPlace(c.place, c.s3)
	if err != nil {
		return err
	}
	if c.verb == "" {
		return c.backUp(ctx, place, w)
	}
	b, err := backup.Open(ctx, place)
	if err != nil {
		return err
	}
	if c.verb == "list" {
		describeRanges(w, b)
		return nil
	}
	done, err := b.Verify(ctx)
	if err != nil {
		return err
	}
	describeRanges(w, b)
	fmt.Fprintf(w, "All files are intact. Replayed entries: %d. Hashes of the state that were compared: %d.\n", done.Entries, done.Compared)
	return nil
}

func describeRanges(w io.Writer, b *backup.Backup) {
	fmt.Fprintf(w, "Backup of cluster %s. Any moment can be restored\n", b.Cluster())
	for i, r := range b.Ranges() {
		if i > 0 {
			fmt.Fprintf(w, "but not between these, because a part of the log is missing, and\n")
		}
		fmt.Fprintf(w, "  from %v\n  to   %v, with %d full states\n", r.States[0].Point, r.End, len(r.States))
	}
}

// backUp runs once, or until ctx ends.
func (c *backupCommand) backUp(ctx context.Context, place backup.Place, w io.Writer) error {
	claim, err := place.Claim()
	if err != nil {
		return err
	}
	defer claim.Close()
	source := &backup.Nodes{Servers: c.servers()}
	defer source.Close()
	say := func(format string, args ...any) {
		fmt.Fprintf(w, "%s  %s\n", time.Now().UTC().Format(time.DateTime), fmt.Sprintf(format, args...))
	}
	run := backup.Run{Place: place, Source: source, StateEvery: c.stateEvery, Keep: c.keep, Say: say}
	if c.every > 0 {
		return run.Repeat(ctx, c.every, func(err error) bool { return exitCode(err) != exitError })
	}
	if err = run.Once(ctx); err == nil {
		say("backed up to %v", run.End())
	}
	return err
}
