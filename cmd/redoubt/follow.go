package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"time"

	"redoubt/resp"
	"redoubt/transfer"
)

const followUsage = `Keep another Redis up to date with a cluster, or move to it.

Usage: redoubt follow --to redis://[[USER:]PASSWORD@]HOST[:PORT] [--addr HOST:PORT]
       redoubt follow --to redis://… --cut-over
       redoubt follow --to redis://… --release

The target is Redis 7.0 or newer, Valkey, or another redoubt. An empty target first gets a copy
of all databases and functions, and then every change in order. The nodes must keep their
changes, so set --changes-retention there. No other client should write to the target. The copy
waits in a temporary file in TMPDIR.

The target stores its position in the key redoubt:follow. So you can restart this command, the
target and the nodes at any time, and no change is lost or repeated.

Keys do not expire by themselves at the target. They are deleted there when they expire in the
cluster. Until --release or the end of --cut-over, their expiry is about 1100 years later.

  --to URL            the target; the URL can also be in REDOUBT_FOLLOW_TO, which other users
                      of the machine cannot see
  --until-caught-up   stop when the target has all writes from before the start of this command
  --release           stop following for good: restore the expiry of all keys, and delete the
                      key redoubt:follow. This works without the nodes
` + liveUsage + redisURLUsage + remoteUsage + `
Exit code 0: finished, or stopped by a signal while it only followed. 1: it cannot continue, and
the last line says why. 2: wrong usage. If a node or the target does not answer, the command
waits and says so.
`

func runFollow(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	const timeout = 10 * time.Second
	var t remote
	var live liveFlags
	f := flag.NewFlagSet("follow", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	t.flags(f, timeout)
	live.define(f)
	to := f.String("to", os.Getenv(envFollowTo), "")
	catchesUp, releases := f.Bool("until-caught-up", false, ""), f.Bool("release", false, "")
	if code, done := parseRemote(f, &t, args, fmt.Sprintf(followUsage, "any member, or several", timeout), stdout, stderr); done {
		return code
	}
	url, err := resp.ParseURL(*to)
	switch {
	case *to == "":
		err = errors.New("follow needs --to redis://HOST:PORT")
	case err != nil:
	case url.DB != 0:
		err = errors.New("--to has no database: the target gets all databases")
	case *releases && (*catchesUp || live.replace.isSet || live.cutsOver):
		err = errors.New("--release stands alone")
	case *catchesUp && live.cutsOver:
		err = errors.New("--cut-over includes --until-caught-up")
	default:
		err = live.check()
	}
	if err != nil {
		return usageError(stderr, err, "redoubt help follow")
	}
	o, out := live.options(ctx, false, stdout, stderr)
	o.Source, o.UntilCaughtUp = transfer.NewServer(ctx, t.servers()), *catchesUp
	o.Target = transfer.NewServer(ctx, url.Servers(max(t.timeout, timeout)))
	if *releases {
		return out.exit(ctx, transfer.Release(ctx, o))
	}
	if err = transfer.Follow(ctx, o); ctx.Err() != nil && !*catchesUp && !live.cutsOver {
		out.Say("stopped")
		return exitOK
	}
	return out.exit(ctx, err)
}
