package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"

	"redoubt/admin"
	"redoubt/config"
)

const recoverUsage = `Create a new cluster from one surviving node, when a majority is lost for good.

Usage: redoubt recover --data-dir DIR --id NAME [--announce ADDR]
                       [--compare DIR,…] [--dry-run] [--yes] [--force]

If a majority can still be started, start those nodes instead: then no data is lost.
This command may lose writes that a majority had without this node, and writes that
were never acknowledged may appear. It describes this and asks before it changes
anything. Choose the node with the best log; --compare finds it.

The node keeps all its entries and becomes the only member of a new cluster with a
new id. Nodes of the old cluster cannot take part in it. Add them again with empty
data directories and new names.

  --data-dir DIR    data directory of the node, which must not be running
  --id NAME         name of the node, as a check
  --announce ADDR   new address of the node, HOST:PORT[@[BUSHOST:]BUSPORT]
                    (default: the address in the log)
  --compare DIR,…   data directories of all other surviving nodes; the command shows
                    which has the best log, and refuses to recover a worse one
  --dry-run         describe everything and change nothing
  --yes             do not ask
  --force           recover even if a node of --compare is better, or if all of them
                    are a majority

Exit code 0: recovered, or possible with --dry-run. 1: refused. 2: wrong usage. 74: the
data is damaged.
`

type recoverOptions struct {
	admin.Recovery
	yes bool
}

func runRecover(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	o, err := parseRecover(args)
	switch {
	case errors.Is(err, flag.ErrHelp):
		io.WriteString(stdout, recoverUsage)
		return exitOK
	case err != nil:
		return usageError(stderr, err, "redoubt help recover")
	}
	o.Confirm = func() bool { return o.yes || isConfirmed(ctx, o.ID, stdout) }
	if err := o.Run(stdout); err != nil {
		fmt.Fprintf(stderr, "redoubt: %v\n", err)
		if code := exitCode(err); code == exitDisk || code == exitFull {
			return code
		}
		return exitError
	}
	return exitOK
}

func parseRecover(args []string) (o recoverOptions, err error) {
	var announce, compare string
	f := flag.NewFlagSet("recover", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.StringVar(&o.DataDir, "data-dir", "", "")
	f.StringVar(&o.ID, "id", "", "")
	f.StringVar(&announce, "announce", "", "")
	f.StringVar(&compare, "compare", "", "")
	f.BoolVar(&o.DryRun, "dry-run", false, "")
	f.BoolVar(&o.yes, "yes", false, "")
	f.BoolVar(&o.Force, "force", false, "")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	switch {
	case f.NArg() > 0:
		return o, fmt.Errorf("recover takes no argument %q", f.Arg(0))
	case o.DataDir == "" || o.ID == "":
		return o, errors.New("recover needs --data-dir and --id")
	}
	if compare != "" {
		o.Compare = strings.Split(compare, ",")
	}
	if announce != "" {
		if o.Addr, o.PeerAddr, err = config.ParseAnnounced(announce); err != nil {
			return o, fmt.Errorf("--announce: %w", err)
		}
	}
	return o, nil
}

// isConfirmed asks for the name of the node. Any other answer means no.
func isConfirmed(ctx context.Context, id string, w io.Writer) bool {
	fmt.Fprintf(w, "This cannot be undone. Type %s to continue: ", id)
	defer fmt.Fprintln(w)
	return isAnswer(ctx, linesOf(os.Stdin), id)
}
