package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"

	"redoubt/internal/await"
	"redoubt/internal/tlsconf"
)

// Node is a node of the cluster. Its process may be running or not. A Node that has only ID, Addr and
// LogFile can run any other server, with Exec.
type Node struct {
	ID       string
	Addr     string // address for clients
	PeerAddr string // address on which it listens for other nodes
	HTTPAddr string // /status, /metrics, /readyz
	DataDir  string
	LogFile  string
	Program  string   // program for its next starts; "" = Config.Program
	Args     []string // more flags for its next starts
	Join     string   // value of --join for its next starts; "" = the node is a founder
	Cgroup   Cgroup   // for its next starts; "" = that of this process
	Output   *os.File // gets the output of its next starts; nil = LogFile

	cluster   *Cluster
	tls       *tlsconf.Dialer // nil = plain text
	proxyAddr string          // address for the other nodes; "" = PeerAddr
	proxy     *proxy          // nil without Config.Links
	namespace namespace
	volume    *Volume      // nil without Config.Machine
	claim     net.Listener // reserves its block of ports; nil = Cluster.claim does

	run    atomic.Pointer[run] // the newest one
	paused atomic.Bool
}

// run is one process of a node, from its start to its end.
type run struct {
	cmd    *exec.Cmd
	exited chan struct{}
}

// Start starts the process. It does not wait until the node is ready.
func (n *Node) Start() error {
	c := n.cluster
	args := append(slices.Clone(c.config.Command), "--id", n.ID, "--addr", n.Addr, "--peer-addr", n.PeerAddr, "--http-addr", n.HTTPAddr,
		"--data-dir", n.DataDir, "--log-format", "json")
	switch {
	case n.Join != "":
		args = append(args, "--join", n.Join, "--announce", n.Announced())
	case len(c.Founders) > 1:
		args = append(args, "--cluster", c.FounderList())
	}
	args = slices.Concat(args, c.config.Args, n.Args)
	program := cmp.Or(n.Program, c.config.Program)
	if c.networks != nil {
		return n.ExecInNamespace(program, append(args, "--protected-mode", "no")...)
	}
	return n.Exec(program, args...)
}

// ExecInNamespace is Exec in the network of the node, see Config.Namespaces.
func (n *Node) ExecInNamespace(program string, args ...string) error {
	// ip replaces itself with the program, so the process ID is that of the node.
	return n.Exec("ip", slices.Concat([]string{"netns", "exec", n.namespace.name, program}, args)...)
}

// Exec starts a program as the process of the node.
func (n *Node) Exec(program string, args ...string) error {
	if n.Running() {
		return fmt.Errorf("%s is already running", n.ID)
	}
	log, err := os.OpenFile(n.LogFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	if n.Cgroup != "" {
		program, args = n.Cgroup.Command(program, args)
	}
	r := &run{cmd: exec.Command(program, args...), exited: make(chan struct{})}
	output := cmp.Or(n.Output, log)
	r.cmd.Stdout, r.cmd.Stderr = output, output
	r.cmd.SysProcAttr = processAttributes()
	started := make(chan error)
	go func() {
		// Linux kills the process when its parent dies. The parent in this sense is the thread, and Go
		// can end any thread that no goroutine has locked.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		started <- r.cmd.Start()
		_ = r.cmd.Wait() // ProcessState has the result
		close(r.exited)
	}()
	if err := <-started; err != nil {
		return fmt.Errorf("%s: %w", n.ID, err)
	}
	n.run.Store(r)
	n.paused.Store(false)
	return nil
}

// Announced returns the addresses of the node for clients and other nodes, in the format of
// --cluster.
func (n *Node) Announced() string {
	_, bus, _ := net.SplitHostPort(cmp.Or(n.proxyAddr, n.PeerAddr))
	return n.Addr + "@" + bus
}

// Name returns the ID.
func (n *Node) Name() string { return n.ID }

// Started reports whether the process was ever started.
func (n *Node) Started() bool { return n.run.Load() != nil }

// Running reports whether the process exists. It may be paused.
func (n *Node) Running() bool {
	r := n.run.Load()
	if r == nil {
		return false
	}
	select {
	case <-r.exited:
		return false
	default:
		return true
	}
}

// Paused reports whether the process is stopped by Pause.
func (n *Node) Paused() bool { return n.paused.Load() }

// Pid returns the ID of the process, or 0 if it does not run.
func (n *Node) Pid() int {
	if !n.Running() {
		return 0
	}
	return n.run.Load().cmd.Process.Pid
}

// Kill sends SIGKILL to the process and waits until it has ended.
func (n *Node) Kill() {
	if n.Running() {
		_ = n.Signal(syscall.SIGKILL) // the process may already have ended
		<-n.run.Load().exited
	}
}

// Terminate sends SIGTERM to the process. It does not wait.
func (n *Node) Terminate() error { return n.Signal(syscall.SIGTERM) }

// Pause stops the process until Continue. It waits until all threads have stopped, because on a
// busy machine that takes some time after the signal.
func (n *Node) Pause() error {
	n.paused.Store(true)
	if err := n.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	if pid := n.Pid(); pid != 0 {
		awaitStop(pid)
	}
	return nil
}

// Continue resumes a paused process.
func (n *Node) Continue() error {
	n.paused.Store(false)
	return n.Signal(syscall.SIGCONT)
}

// Signal sends a signal to the process, if there is one. It does not wait.
func (n *Node) Signal(sig syscall.Signal) error {
	r := n.run.Load()
	if r == nil {
		return nil
	}
	if err := r.cmd.Process.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("%s: %w", n.ID, err)
	}
	return nil
}

// AwaitExit waits until the process has ended.
func (n *Node) AwaitExit(ctx context.Context) error {
	r := n.run.Load()
	if r == nil {
		return nil
	}
	select {
	case <-r.exited:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("waiting for the end of %s: %w", n.ID, context.Cause(ctx))
	}
}

// ProcessState tells how the newest process has ended. It is nil if the process runs or never ran.
func (n *Node) ProcessState() *os.ProcessState {
	if !n.Started() || n.Running() {
		return nil
	}
	return n.run.Load().cmd.ProcessState
}

// ExitCode returns the exit code of the newest process, or -1 if it runs, was killed or never ran.
// If a process has just begun and does not handle signals yet, SIGTERM ends it immediately. This
// also counts as 0.
func (n *Node) ExitCode() int {
	state := n.ProcessState()
	if state == nil {
		return -1
	}
	if s, ok := state.Sys().(syscall.WaitStatus); ok && s.Signaled() && s.Signal() == syscall.SIGTERM {
		return 0
	}
	return state.ExitCode()
}

// Restart kills the process if it is running, starts it again and waits until it is ready.
func (n *Node) Restart(ctx context.Context) error {
	n.Kill()
	if err := n.Start(); err != nil {
		return err
	}
	return n.AwaitReady(ctx)
}

// ExitError means that a process ended unexpectedly.
type ExitError struct {
	Node string
	Code int    // -1 = ended by a signal
	Last string // last line of its output
}

func (e *ExitError) Error() string {
	return fmt.Sprintf("%s exited with code %d: %s", e.Node, e.Code, e.Last)
}

// Await waits until the condition is true. If the process ends, it returns an *ExitError.
func (n *Node) Await(ctx context.Context, what string, condition func() bool) error {
	return await.Done(ctx, n.ID+" "+what, func() (bool, error) {
		if !n.Running() {
			return false, &ExitError{n.ID, n.ExitCode(), n.lastLine()}
		}
		return condition(), nil
	})
}

// AwaitReady waits until the node can serve clients: it knows a leader, has caught up and can
// write. If the process ends, it returns an *ExitError.
func (n *Node) AwaitReady(ctx context.Context) error {
	return n.Await(ctx, "to be ready", func() bool {
		_, err := n.Page("/readyz", httpTimeout)
		return err == nil
	})
}

// lastLine returns the last line of the node's output.
func (n *Node) lastLine() string {
	text, _ := os.ReadFile(n.LogFile) // only for an error message
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return lines[len(lines)-1]
}
