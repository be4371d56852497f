package main

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"redoubt/admin/backup"
	"redoubt/internal/humanize"
	"redoubt/internal/progress"
)

const backupUsage = `Back up a running cluster, so that any moment can be restored.

Usage: redoubt backup --to PLACE [--every DURATION] [--keep AGE|COUNT]
       redoubt backup list PLACE
       redoubt backup verify PLACE

PLACE is a directory or s3://BUCKET/PREFIX. Use a separate one for each cluster. The first
backup stores the full state. Later ones store only the new part of the log: every write
with its time. If the nodes no longer have all of that part, the next backup stores a new
full state, and the output says so. It does the same if files were deleted or cut. A
cluster that was created anew, restored or recovered needs a new place.

  list       show which moments can be restored; checks only the sizes of the files
  verify     read everything, replay the log, and compare the hash of the state

The credentials for a bucket are AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the
environment, ~/.aws/credentials, or the role of the machine.

Exit code 0: the backup is stored, or correct. 1: it is not, and the last line says why.
2: wrong usage. 4: the backup needs redoubt-convert, or another version. 74: a file is
damaged.
`

type backupCommand struct {
	Words      []string      `arg:"" optional:""`
	To         string        `placeholder:"PLACE" help:"Where to store the backup."`
	Every      time.Duration `placeholder:"DURATION" help:"Repeat the backup at this interval. If the cluster is lost, the writes since the last backup are lost too." shown:"once"`
	Keep       string        `placeholder:"AGE|COUNT" help:"Delete files that are not needed to restore a moment within this age, such as 7d or 12h. Or keep this number of full states and the log after them. Prefer this to a rule of the bucket, which may delete an old file that is still needed." shown:"delete nothing"`
	StateEvery string        `placeholder:"AGE" default:"1d" help:"Store a new full state when the last one has this age. A restore replays the log since the last full state."`
	s3Flags
	remote
}

// s3Flags are backup.S3Options as flags.
type s3Flags struct {
	Endpoint string `placeholder:"URL" help:"Address of object storage other than Amazon's." shown:"AWS_ENDPOINT_URL in the environment"`
	Region   string `placeholder:"NAME" help:"Region of the bucket." shown:"AWS_REGION in the environment"`
}

func (c *backupCommand) run(ctx context.Context, stdout, _ io.Writer) error {
	verb, operands := "", c.Words
	if len(operands) > 0 && (operands[0] == "list" || operands[0] == "verify") {
		verb, operands = operands[0], operands[1:]
	}
	if verb != "" && len(operands) == 1 && c.To == "" {
		c.To, operands = operands[0], nil
	}
	switch {
	case len(operands) > 0:
		return wrongUsage("backup takes no argument %q", operands[0])
	case c.To == "" && verb == "":
		return wrongUsage("backup needs --to PLACE")
	case c.To == "":
		return wrongUsage("backup %s needs a PLACE", verb)
	case c.Every < 0:
		return wrongUsage("--every must not be negative")
	}
	var run backup.Run
	var err error
	if run.StateEvery, err = parseAge(c.StateEvery); err != nil {
		return wrongUsage("--state-every: %w", err)
	}
	if n, err := strconv.Atoi(c.Keep); err == nil && n > 0 {
		run.Keep.States = n
	} else if c.Keep != "" {
		if run.Keep.Age, err = parseAge(c.Keep); err != nil {
			return wrongUsage("--keep: %w, or a number of full states", err)
		}
	}
	if run.Place, err = backup.OpenPlace(c.To, backup.S3Options(c.s3Flags)); err != nil {
		return withExitCode(err)
	}
	if verb == "" {
		return withExitCode(c.backUp(ctx, &run, stdout))
	}
	return withExitCode(describeBackup(ctx, run.Place, verb == "verify", stdout))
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

func describeBackup(ctx context.Context, place backup.Place, verifies bool, w io.Writer) error {
	b, err := backup.Open(ctx, place)
	if err != nil {
		return err
	}
	if !verifies {
		return listBackup(ctx, b, w)
	}
	b.Tasks = announcedTasks(w)
	done, err := b.Verify(ctx)
	if err != nil {
		return err
	}
	describeRanges(w, b)
	describeVerified(w, done)
	return nil
}

func listBackup(ctx context.Context, b *backup.Backup, w io.Writer) error {
	unchecked, err := b.CheckLogs(ctx)
	if err != nil {
		return err
	}
	describeRanges(w, b)
	for _, damage := range b.Damage() {
		fmt.Fprintf(w, "Left out: %v\n", damage)
	}
	if unchecked > 0 {
		fmt.Fprintf(w, "The sizes of the oldest %s were not checked. \"redoubt backup verify\" reads them.\n",
			humanize.Count(unchecked, "log file"))
	}
	return nil
}

func describeVerified(w io.Writer, done backup.Verified) {
	fmt.Fprintln(w, "The backup is intact. This was checked:")
	fmt.Fprintln(w, "  All files were read, and their checksums are right.")
	fmt.Fprintf(w, "  %s could be loaded.\n", humanize.Count(done.States, "full state"))
	fmt.Fprintf(w, "  The log has no unexplained gap. Entries that were replayed: %d.\n", done.Entries)
	if done.Compared == 0 {
		fmt.Fprintln(w, "  No hash was due: the cluster has recorded none since the full state.")
		return
	}
	fmt.Fprintf(w, "  The replay gave the hash that the cluster had recorded, at %s.\n",
		humanize.Count(done.Compared, "point"))
}

func describeRanges(w io.Writer, b *backup.Backup) {
	fmt.Fprintf(w, "Backup of cluster %s. Any moment can be restored\n", b.Cluster())
	for i, r := range b.Ranges() {
		if i > 0 {
			fmt.Fprintf(w, "but not between these, because a part of the log is missing, and\n")
		}
		fmt.Fprintf(w, "  from %v\n  to   %v, with %s\n",
			r.States[0].Point, r.End, humanize.Count(len(r.States), "full state"))
	}
}

// backUp runs once, or until ctx ends.
func (c *backupCommand) backUp(ctx context.Context, run *backup.Run, w io.Writer) error {
	claim, err := run.Place.Claim()
	if err != nil {
		return err
	}
	defer claim.Close()
	source := &backup.Nodes{Servers: c.servers()}
	defer source.Close()
	say := func(format string, args ...any) {
		fmt.Fprintf(w, "%s  %s\n", time.Now().UTC().Format(time.DateTime), fmt.Sprintf(format, args...))
	}
	run.Source, run.Say, run.Tasks = source, say, announcedTasks(w)
	if c.Every > 0 {
		return run.Repeat(ctx, c.Every, func(err error) bool { return exitCode(err) != exitError })
	}
	if err = run.Once(ctx); err == nil {
		say("backed up to %v", run.End())
	}
	return err
}

// announcedTasks prints a line every few seconds while a task runs.
func announcedTasks(w io.Writer) *progress.Tracker {
	tasks := &progress.Tracker{}
	tasks.Announce(func(r progress.Report) { fmt.Fprintf(w, "%s  %v\n", time.Now().UTC().Format(time.DateTime), r) })
	return tasks
}
