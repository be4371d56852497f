package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"redoubt/bench"
	"redoubt/cli"
)

const benchUsage = `Measure a server that speaks RESP: redoubt or Redis.

Usage: redoubt bench [--addr LIST] [--name value]…
       redoubt bench suite [--name value]…   (redoubt bench suite --help)

It writes and reads keys with prefixes such as bench: and may overwrite data, so
do not use it on a server with important data. Errors are counted by kind, and
never as successes. Ctrl-C ends the run early and prints the results so far.

Load
  --addr LIST         HOST:PORT,…; the connections are spread over all addresses
                      [127.0.0.1:6379]
  --connections N     [50]
  --pipeline N        requests that a connection sends together [1]
  --rate N            open loop: requests per second of all connections
                      together; the latency includes the delay of late
                      requests. 0 is a closed loop [0]
  --duration TIME     [10s]
  --requests N        stop after this number of requests instead [0]
  --warmup TIME       time before the measurement begins [1s]
  --timeout TIME      maximum time to wait for a reply [5s]
  --compat            use go-redis instead of raw connections

Requests
  --commands LIST     commands with weights, for example get=4,set=1, which is
                      also called "mixed" [get=4,set=1]. Available commands:
                      COMMANDS
  --keys N            [100000]
  --zipf S            use some keys more often than others: exponent of Zipf's
                      law, above 1; 0 uses all keys equally [0]
  --value-bytes N     or a range, such as 64-1024 [64]
  --fill yes|no       first store all keys if one of the commands reads [yes]
  --seed N            the same seed gives each connection the same requests [1]

Access
  --user NAME         or REDOUBT_USER in the environment [default]
  --password TEXT     or REDOUBT_PASSWORD in the environment, which other
                      users of the machine cannot see
  --db N              [0]
` + tlsUsage + `
Results
  --json FILE         all results; "-" writes them to standard output
                      instead of the text
  --csv FILE          one line per interval; "-" works as for --json
  --svg FILE          chart of throughput and latency over time
  --interval TIME     length of an interval [a fiftieth of the duration]
`

type benchOutputs struct{ json, csv, svg string }

func runBench(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	if len(args) > 0 && args[0] == "suite" {
		return runBenchSuite(ctx, args[1:], stdout, stderr)
	}
	o := bench.DefaultOptions()
	o.User, o.Password = os.Getenv(envUser), os.Getenv(envPassword)
	var out benchOutputs
	var tls tlsOptions
	f := benchFlags(&o, &out, &tls)
	switch err := f.Parse(args); {
	case err == flag.ErrHelp:
		io.WriteString(stdout, benchHelp())
		return exitOK
	case err != nil:
		return usageError(stderr, err, "redoubt help bench")
	case f.NArg() > 0:
		return usageError(stderr, fmt.Sprintf("bench takes no argument %q", f.Arg(0)), "redoubt help bench")
	}
	node, err := nodeOfEnvironment()
	if err == nil {
		o.TLS, err = tls.resolve(node)
	}
	if err := errors.Join(err, o.Check()); err != nil {
		return usageError(stderr, err, "redoubt help bench")
	}
	p := newBenchProgress(stderr, &o)
	res, err := bench.Run(ctx, o, p.show)
	p.end()
	if err == nil {
		err = out.write(res, stdout)
	}
	if err == nil && res.OK == 0 {
		err = errors.New("no request succeeded")
	}
	if err != nil {
		fmt.Fprintf(stderr, "redoubt: %v\n", err)
		return exitError
	}
	return exitOK
}

func benchHelp() string {
	list := cli.Wrap(strings.Join(bench.CommandNames(), ", "), 55)
	return strings.Replace(benchUsage, "COMMANDS", strings.Join(list, "\n                      "), 1)
}

func benchFlags(o *bench.Options, out *benchOutputs, tls *tlsOptions) *flag.FlagSet {
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.Func("addr", "", func(s string) error { o.Addrs = strings.Split(s, ","); return nil })
	f.IntVar(&o.Connections, "connections", o.Connections, "")
	f.IntVar(&o.Pipeline, "pipeline", o.Pipeline, "")
	f.Float64Var(&o.Rate, "rate", o.Rate, "")
	f.DurationVar(&o.Duration, "duration", o.Duration, "")
	f.Int64Var(&o.Requests, "requests", o.Requests, "")
	f.DurationVar(&o.Warmup, "warmup", o.Warmup, "")
	f.DurationVar(&o.Timeout, "timeout", o.Timeout, "")
	f.BoolVar(&o.Compat, "compat", o.Compat, "")
	f.TextVar(&o.Commands, "commands", o.Commands, "")
	f.IntVar(&o.Keys, "keys", o.Keys, "")
	f.Float64Var(&o.Zipf, "zipf", o.Zipf, "")
	f.TextVar(&o.ValueBytes, "value-bytes", o.ValueBytes, "")
	f.Func("fill", "", func(s string) (err error) {
		o.Fill, err = strconv.ParseBool(strings.NewReplacer("yes", "true", "no", "false").Replace(s))
		return err
	})
	f.Uint64Var(&o.Seed, "seed", o.Seed, "")
	f.StringVar(&o.User, "user", o.User, "")
	f.StringVar(&o.Password, "password", o.Password, "")
	f.IntVar(&o.DB, "db", o.DB, "")
	tls.flags(f)
	f.StringVar(&out.json, "json", "", "")
	f.StringVar(&out.csv, "csv", "", "")
	f.StringVar(&out.svg, "svg", "", "")
	f.DurationVar(&o.Interval, "interval", o.Interval, "")
	return f
}

// write writes the files that the user asked for. It writes the text to standard output, unless a
// file goes there.
func (out *benchOutputs) write(res *bench.Result, stdout io.Writer) error {
	for _, form := range []struct {
		file  string
		write func(io.Writer) error
	}{{out.json, res.WriteJSON}, {out.csv, res.WriteCSV}, {out.svg, res.WriteSVG}} {
		var err error
		if form.file == "-" {
			err = form.write(stdout)
		} else if form.file != "" {
			err = writeTo(form.file, form.write)
		}
		if err != nil {
			return err
		}
	}
	if out.json != "-" && out.csv != "-" && out.svg != "-" {
		res.WriteText(stdout)
	}
	return nil
}

func writeTo(path string, write func(io.Writer) error) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	if err := write(file); err != nil {
		file.Close()
		return fmt.Errorf("writing %s: %w", path, err)
	}
	return file.Close()
}
