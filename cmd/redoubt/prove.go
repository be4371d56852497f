package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"redoubt/lab/cluster"
	"redoubt/lab/prove"
	"redoubt/resp"
)

const proveUsage = `Count what redoubt, Redis or any such server loses when nodes fail.

Usage: redoubt prove
       redoubt prove --addr SERVER,… [--sentinel NAME] [--duration DURATION]
       redoubt prove --addr SERVER,… [--sentinel NAME] --fault COMMAND… [--rounds N]

Clients write, read, take locks and use a queue, while nodes fail. Then the data is read back.
The report counts lost writes, stale reads, locks with two holders and lost jobs, and shows one
example of each.

Without servers, it starts three nodes of redoubt on this machine, and kills them. With servers,
you kill nodes or cut them off, by hand or with --fault.

A SERVER is HOST:PORT or redis://[USER:PASSWORD@]HOST:PORT[/DATABASE]. Give the nodes of one
cluster, or its Sentinels. They may also stand alone, without --addr; a password with a comma
needs that. The clients send about 1,500 commands per second. They use only their own keys,
which have a random prefix, and delete them at the end.

` + redisURLUsage + `
Exit code 0: there were faults, and nothing is lost. 1: the test could not begin. 2: wrong usage.
5: the server has lost or contradicted something. 6: the data could not be read back.
7: nothing was confirmed. 8: the clients have noticed no fault. 9: undecided for another reason.
`

const (
	// longestProof bounds the memory for the history.
	longestProof = 30 * time.Minute
	// proveSettle is how long a missing write must stay missing.
	proveSettle = 3 * time.Second
)

// shellCommands is no []string, because package cli divides those at commas.
type shellCommands []string

type proveCommand struct {
	Servers    []string      `arg:"" optional:""`
	Addr       []string      `group:"Server" placeholder:"SERVER,…" repeats:"" help:"The servers, separated by commas."`
	Sentinel   string        `placeholder:"NAME" help:"The servers are Sentinels. Ask them for the primary with this name."`
	User       string        `placeholder:"NAME" help:"The user for --password."`
	Password   string        `placeholder:"TEXT" help:"Password of the nodes with the data. Sentinels get only that of their URL." shown:"that of the URL, else REDOUBT_PASSWORD in the environment"`
	Wait       int           `placeholder:"N" help:"Send WAIT after each write. The write counts as confirmed only if N replicas have it."`
	NoEviction bool          `help:"The server evicts no keys and has free memory. Needed only if INFO is forbidden or shows no maxmemory_policy."`
	Duration   time.Duration `group:"Faults" placeholder:"DURATION" default:"1m" help:"Time for faults by hand, without --fault. Ctrl-C ends it early."`
	Fault      shellCommands `placeholder:"COMMAND" repeats:"" sep:"none" help:"A shell command that breaks something and repairs it. Several run one after the other."`
	Rounds     int           `placeholder:"N" default:"1" help:"How often each fault happens."`
	Calm       time.Duration `placeholder:"DURATION" default:"5s" help:"Time with confirmed writes before and after each fault."`
	Patience   time.Duration `placeholder:"DURATION" default:"1m" help:"How long the server may take to work again."`
	JSON       bool          `group:"Output" help:"Print the report as JSON."`
}

func (c *proveCommand) servers() []string {
	all := slices.Clone(c.Addr)
	for _, operand := range c.Servers {
		if strings.Contains(operand, "://") {
			all = append(all, operand)
		} else {
			all = append(all, strings.Split(operand, ",")...)
		}
	}
	return all
}

// config checks the flags. The commands of faults write to output.
func (c *proveCommand) config(output io.Writer) (o prove.Config, err error) {
	o = prove.Config{
		Sentinel: c.Sentinel, User: c.User, Password: c.Password, Wait: c.Wait, NoEviction: c.NoEviction,
		Calm: c.Calm, Duration: c.Duration, Patience: c.Patience, Settle: proveSettle,
	}
	for _, server := range c.servers() {
		if !strings.Contains(server, "://") {
			server = "redis://" + server
		}
		u, err := resp.ParseURL(server)
		if err != nil {
			return o, err
		}
		if u.Password == "" {
			o.User, o.Password = cmp.Or(o.User, u.User), cmp.Or(o.Password, os.Getenv(envPassword))
		}
		o.Servers = append(o.Servers, u)
	}
	switch {
	case len(o.Servers) == 0 && (c.Sentinel != "" || c.Password != "" || c.Fault != nil):
		return o, errors.New("--sentinel, --password and --fault need --addr, the addresses of the servers")
	case c.User != "" && o.Password == "":
		return o, errors.New("--user needs --password")
	case c.Duration <= 0 || c.Duration > longestProof:
		return o, errors.New("--duration must be more than 0 and at most 30m")
	case c.Rounds < 1 || c.Rounds > 1000:
		return o, errors.New("--rounds must be between 1 and 1000")
	case c.Wait < 0 || c.Calm < 0 || c.Patience <= 0:
		return o, errors.New("--wait and --calm must be 0 or more, and --patience more than 0")
	}
	for range c.Rounds {
		for _, command := range c.Fault {
			o.Faults = append(o.Faults, prove.Fault{Name: command, Run: func() error {
				cmd := exec.Command("sh", "-c", command) // it is not killed, because it may have something to repair
				cmd.Stdout, cmd.Stderr = output, output
				return cmd.Run()
			}})
		}
	}
	return o, nil
}

func (c *proveCommand) run(ctx context.Context, stdout, stderr io.Writer) error {
	o, err := c.config(os.Stderr) // a file, so that a command may leave a server running
	if err != nil {
		return failure{exitUsage, err}
	}
	o.Tell = func(line string) { fmt.Fprintln(stderr, line) }
	ctx, cancel := context.WithTimeout(ctx, longestProof)
	defer cancel()
	// If the terminal is gone, the keys must still be deleted. With nohup the run goes on.
	if !signal.Ignored(syscall.SIGHUP) {
		ctx, cancel = signal.NotifyContext(ctx, syscall.SIGHUP, syscall.SIGPIPE)
		defer cancel()
	}
	run := prove.Run
	if len(o.Servers) == 0 {
		run = c.proveOwnCluster
	}
	report, err := run(ctx, o)
	if err != nil {
		return err
	}
	if c.JSON {
		err = writeIndented(stdout, report)
	} else {
		fmt.Fprintln(stderr)
		report.Write(stdout)
	}
	if err != nil || report.Verdict == prove.Kept {
		return err
	}
	return failure{code: map[prove.Verdict]int{
		prove.Broken: 5, prove.NotReadBack: 6, prove.NothingConfirmed: 7, prove.NoFault: 8, prove.Undecided: 9,
	}[report.Verdict]}
}

func (c *proveCommand) proveOwnCluster(ctx context.Context, o prove.Config) (*prove.Report, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	nodes, err := cluster.New(cluster.Config{Program: program, Nodes: 3})
	if err != nil {
		return nil, err
	}
	defer nodes.Close()
	o.Tell("three nodes start in " + nodes.Dir + ", which is deleted at the end")
	if err := nodes.Start(ctx); err != nil {
		return nil, err
	}
	for _, n := range nodes.Nodes {
		o.Servers = append(o.Servers, resp.URL{Addr: n.Addr})
	}
	for range c.Rounds {
		o.Faults = append(o.Faults, prove.KillsOf(nodes, c.Patience)...)
	}
	return prove.Run(ctx, o)
}
