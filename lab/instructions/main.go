package main

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"

	"redoubt/lab/traffic"
)

type options struct {
	Record, Print, IsWorker bool
	Rows, Functions         regexp.Regexp
	Top                     int
	Redoubt, Redis          string
}

func main() {
	var o options
	all := regexp.MustCompile("")
	flag.BoolVar(&o.Record, "record", false, "write the counts to "+recordPath)
	flag.BoolVar(&o.Print, "print", false, "print the counts, and compare nothing. The flags below need it")
	flag.TextVar(&o.Rows, "rows", all, "count only the rows that match this `expression`")
	flag.TextVar(&o.Functions, "functions", all, "count only the functions that match this `expression`")
	flag.IntVar(&o.Top, "top", 0, "also print this many functions of each row")
	flag.StringVar(&o.Redoubt, "redoubt", "", "count this whole `program`, and not fsm.Store")
	flag.StringVar(&o.Redis, "redis", "", "count this redis-server `program`, which must have its symbols")
	flag.BoolVar(&o.IsWorker, "worker", false, "be the process that valgrind watches")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := o.run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "instructions:", err)
		os.Exit(1)
	}
}

func (o *options) run(ctx context.Context) error {
	loads := slices.DeleteFunc(rows(), func(l traffic.Load) bool { return !o.Rows.MatchString(l.Name) })
	if o.IsWorker {
		return runStore(loads, os.Stdout)
	}
	if !o.Print && o.Rows.String()+o.Functions.String()+o.Redoubt+o.Redis != "" {
		return fmt.Errorf("%s has all rows and functions of fsm.Store: add --print", recordPath)
	}
	platform, err := thisPlatform(ctx)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "redoubt-instructions-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	counts, err := o.measure(ctx, dir, loads)
	switch now := (record{platform, counts}); {
	case err != nil:
		return err
	case o.Print:
		_, err := fmt.Print(now)
		return err
	case o.Record:
		return os.WriteFile(recordPath, []byte(now.String()), 0o666)
	}
	recorded, err := recordFor(ctx, platform, dir)
	if err != nil {
		return err
	}
	return compare(os.Stdout, counts, recorded.counts)
}

// recordFor returns the counts to compare with. Those of another platform say nothing, so it counts them again.
func recordFor(ctx context.Context, platform, dir string) (record, error) {
	text, err := os.ReadFile(recordPath)
	if err != nil {
		return record{}, err
	}
	recorded, err := parseRecord(string(text))
	if err != nil || recorded.platform == platform {
		return recorded, err
	}
	fmt.Printf("The record is of %s, and this is %s. So its commit is counted again.\n", recorded.platform, platform)
	return recount(ctx, dir)
}

func (o *options) measure(ctx context.Context, dir string, loads []traffic.Load) (counts []count, err error) {
	if o.Redoubt != "" || o.Redis != "" {
		counts, err = make([]count, len(loads)), o.runServer(ctx, dir, loads)
	} else {
		counts, err = o.runWorker(ctx, dir)
	}
	if err != nil {
		return nil, err
	}
	for i, l := range loads {
		profile, err := readProfile(dir, i, &o.Functions)
		if err != nil {
			return nil, err
		}
		total := 0
		for _, instructions := range profile {
			total += instructions
		}
		if total == 0 {
			return nil, fmt.Errorf("callgrind has counted nothing for %s", l.Name)
		}
		counts[i].Row, counts[i].Instructions = l.Name, total/l.Requests
		names := slices.SortedFunc(maps.Keys(profile), func(a, b string) int { return cmp.Compare(profile[b], profile[a]) })
		for _, name := range names[:min(o.Top, len(names))] {
			fmt.Printf("%-21s %9d  %.90s\n", l.Name, profile[name]/l.Requests, strings.TrimPrefix(name, "redoubt/"))
		}
	}
	return counts, nil
}

func (o *options) runWorker(ctx context.Context, dir string) (counts []count, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	out, err := callgrind(ctx, dir, "main.mark", self, "--worker", "--rows", o.Rows.String()).Output()
	if err != nil {
		return nil, fmt.Errorf("valgrind: %w", err)
	}
	err = json.Unmarshal(out, &counts)
	return counts, err
}
