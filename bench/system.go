package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"redoubt/internal/freeport"
	"redoubt/lab/cluster"
)

// SystemReport describes a system in the report.
type SystemReport struct {
	Name     string   `json:"name"`
	Promise  string   `json:"promise"`  // guarantees for writes and reads
	Commands []string `json:"commands"` // command lines that start it
}

// system is a running system that the suite measures.
type system struct {
	SystemReport
	first       *cluster.Node
	waitsForAOF bool // its clients use Options.WaitAOF
	// addrs returns the current addresses for clients. They can change with the leader.
	addrs func(ctx context.Context) ([]string, error)
	stop  func() error
}

// Names of the systems. The ratios refer to them.
const (
	redoubtOne   = "redoubt (1 node)"
	redoubtThree = "redoubt (3 nodes)"
	redoubtAny   = "redoubt (3 nodes, any)"
	redisOne     = "redis (1 node)"
	redisThree   = "redis (2 replicas)"
)

// startRedoubt starts a cluster of real processes in dir. For three nodes it returns two systems:
// one whose clients connect to the leader, and one whose clients are distributed to all nodes.
func startRedoubt(ctx context.Context, program, dir string, nodes int) ([]system, error) {
	c, err := cluster.New(cluster.Config{Program: program, Nodes: nodes, Dir: dir})
	if err != nil {
		return nil, err
	}
	if err := c.Start(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	atLeader := system{first: c.Nodes[0], stop: c.Close, addrs: func(ctx context.Context) ([]string, error) {
		leader, err := c.AwaitLeader(ctx)
		if err != nil {
			return nil, err
		}
		return []string{leader.Addr}, nil
	}}
	if nodes == 1 {
		atLeader.SystemReport = SystemReport{
			redoubtOne, "confirmed writes are fsynced; reads are linearizable",
			[]string{"redoubt serve --data-dir DIR"},
		}
		return []system{atLeader}, nil
	}
	atLeader.Name, atLeader.Promise = redoubtThree, "confirmed writes are fsynced on two of three nodes; reads are linearizable. Clients connect to the leader"
	atLeader.Commands = []string{
		"redoubt serve --id n1 --data-dir DIR/n1 --cluster n1=HOST:PORT,n2=HOST:PORT,n3=HOST:PORT   # the same for n2 and n3",
	}
	spread := system{
		first: c.Nodes[0],
		stop:  c.Close,
		addrs: func(ctx context.Context) (followers []string, err error) {
			leader, err := atLeader.addrs(ctx)
			for _, n := range c.Nodes {
				if !slices.Contains(leader, n.Addr) {
					followers = append(followers, n.Addr)
				}
			}
			return append(followers, leader...), err // last, so that a single client connects to a follower
		},
	}
	spread.Name, spread.Promise = redoubtAny, "the same nodes, but clients are distributed to all three, and followers forward to the leader. A single client connects to a follower"
	return []system{atLeader, spread}, nil
}

// startRedis starts a Redis in dir. All nodes but the first are asynchronous replicas.
func startRedis(ctx context.Context, program, dir string, nodes int) ([]system, error) {
	ports, claim, err := freeport.Reserve(nodes)
	if err != nil {
		return nil, err
	}
	defer claim.Close()
	var running []*cluster.Node
	stop := func() error {
		for _, n := range running {
			n.Kill()
		}
		return nil
	}
	for i, number := range ports {
		port := strconv.Itoa(number)
		data := filepath.Join(dir, port)
		n := &cluster.Node{ID: "redis-server", Addr: "127.0.0.1:" + port, LogFile: filepath.Join(data, "log")}
		running = append(running, n)
		// Redis is as durable as possible. Snapshots would only add load: the append-only file has all data.
		args := []string{
			"--port", port, "--bind", "127.0.0.1", "--dir", data,
			"--appendonly", "yes", "--appendfsync", "always", "--save", "",
		}
		field, ready := "role", "master"
		if i > 0 {
			args = append(args, "--replicaof", "127.0.0.1", strconv.Itoa(ports[0]))
			field, ready = "master_link_status", "up"
		}
		if err = os.MkdirAll(data, 0o700); err == nil {
			err = n.Exec(program, args...)
		}
		if err == nil {
			err = n.Await(ctx, "to report "+field+":"+ready, func() bool {
				value, _ := info(n, field) // it may not listen yet
				return value == ready
			})
		}
		if err != nil {
			return nil, errors.Join(err, stop())
		}
	}
	s := system{
		first: running[0],
		stop:  stop,
		addrs: func(context.Context) ([]string, error) { return []string{running[0].Addr}, nil },
	}
	s.Name, s.Promise = redisOne, "confirmed writes are fsynced; reads see the last write, because there is only one node"
	s.Commands = []string{`redis-server --appendonly yes --appendfsync always --save ""`}
	if nodes > 1 {
		s.Name = redisThree
		s.Promise = "confirmed writes are fsynced on the primary and copied later, so a failover can lose some; reads see the last write of the primary"
		s.Commands = append(s.Commands, s.Commands[0]+" --replicaof HOST PORT   # two replicas")
	}
	return []system{s}, nil
}

// info returns a field of a server's INFO, or "".
func info(n *cluster.Node, field string) (string, error) {
	c, err := n.Dial(DefaultOptions().Timeout)
	if err != nil {
		return "", err
	}
	defer c.Close()
	v, err := c.Do("INFO")
	_, rest, _ := strings.Cut(v.Str, "\n"+field+":")
	value, _, _ := strings.Cut(rest, "\r\n")
	return value, err
}

// call sends one command.
func call(n *cluster.Node, args ...string) error {
	c, err := n.Dial(DefaultOptions().Timeout)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Call(args...)
	return err
}

// infoNumber is info for a field that must be a number.
func infoNumber(n *cluster.Node, field string) (float64, error) {
	text, err := info(n, field)
	if err != nil {
		return 0, err
	}
	number, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return 0, fmt.Errorf("INFO of %s has no %s: %w", n.Addr, field, err)
	}
	return number, nil
}

// work is what servers have done since their start.
type work struct{ cpuSeconds, commands float64 }

func workOf(addrs []string) (sum work, _ error) {
	for _, addr := range addrs {
		n := &cluster.Node{Addr: addr}
		user, errUser := infoNumber(n, "used_cpu_user")
		kernel, errKernel := infoNumber(n, "used_cpu_sys")
		commands, errCommands := infoNumber(n, "total_commands_processed")
		if err := cmp.Or(errUser, errKernel, errCommands); err != nil {
			return work{}, err
		}
		sum = work{sum.cpuSeconds + user + kernel, sum.commands + commands}
	}
	return sum, nil
}

// memory returns used_memory and the resident memory of the first node. In Redis, used_memory is the
// allocated memory. In redoubt it is an estimate of the size of the data, without free memory and
// garbage of the Go runtime.
func (s *system) memory() (used, resident float64, err error) {
	if used, err = infoNumber(s.first, "used_memory"); err != nil {
		return 0, 0, err
	}
	return used, memoryBytes(fmt.Sprintf("/proc/%d/status", s.first.Pid()), "VmRSS"), nil
}

// store stores keys with values of the given size.
func (s *system) store(ctx context.Context, keys, valueBytes int) (err error) {
	o := DefaultOptions()
	o.Keys, o.ValueBytes = keys, Range{valueBytes, valueBytes}
	if o.Addrs, err = s.addrs(ctx); err != nil {
		return err
	}
	return storeKeys(ctx, o, randomBytes(&o))
}
