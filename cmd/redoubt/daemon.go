package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"redoubt/server/config"
)

// This file has what Redis does for those who start it: daemonize, pidfile and supervised.

// daemonVariable is set in the process that daemonize has started.
const daemonVariable = "DAEMON_OF_REDOUBT"

// commandLine is os.Args with its secrets, see hideSecrets.
var commandLine []string

func mustDaemonize(c *config.Settings) bool {
	p := c.Process()
	isSupervised := p.NotifiesSystemd && os.Getenv("NOTIFY_SOCKET") != ""
	return p.Daemonize && !isSupervised && os.Getenv(daemonVariable) == ""
}

// daemonize starts the program again in a session of its own, because Go cannot fork. It plays systemd for that
// process, and returns when the node has started or has ended. So a script learns of a start that fails.
func daemonize(ctx context.Context, stdin io.Reader, stderr io.Writer) error {
	dir, err := os.MkdirTemp("", "redoubt")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	socket := filepath.Join(dir, "notify")
	notifications, err := net.ListenPacket("unixgram", socket)
	if err != nil {
		return err
	}
	defer notifications.Close()
	// After run-as, the node is another user.
	if err := errors.Join(os.Chmod(dir, 0o711), os.Chmod(socket, 0o666)); err != nil {
		return err
	}
	daemon := exec.Command(commandLine[0], commandLine[1:]...)
	daemon.Env = append(os.Environ(), daemonVariable+"=yes", "NOTIFY_SOCKET="+socket)
	daemon.Stdin, daemon.SysProcAttr = stdin, &syscall.SysProcAttr{Setsid: true}
	daemon.Stderr = struct{ io.Writer }{stderr} // a pipe, so that the daemon does not keep the terminal open
	if err := daemon.Start(); err != nil {
		return err
	}
	done := make(chan error, 2)
	go func() {
		_ = daemon.Wait() // it has printed its error
		done <- failure{code: daemon.ProcessState.ExitCode()}
	}()
	go func() {
		_, _, err := notifications.ReadFrom(make([]byte, 64))
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return errors.Join(ctx.Err(), daemon.Process.Signal(syscall.SIGTERM))
	}
}

// reportStart tells those who wait for the node. Tools that start Redis wait for its line in the output.
func reportStart(c *config.Settings, greeting io.Writer, log *slog.Logger) {
	if c.AsRedis {
		fmt.Fprintln(greeting, "Ready to accept connections")
	}
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" || !c.Process().NotifiesSystemd && os.Getenv(daemonVariable) == "" {
		return
	}
	conn, err := net.Dial("unixgram", socket)
	if err == nil {
		_, err = io.WriteString(conn, "READY=1\n")
		conn.Close()
	}
	if err != nil {
		log.Warn("the supervisor was not told that the node has started", "event", "start", "err", err)
	}
}

// writePIDFile returns the function that removes the file. As in Redis, the node also runs without it.
func writePIDFile(path string, log *slog.Logger) (remove func()) {
	if path == "" {
		return func() {}
	}
	if err := os.WriteFile(path, fmt.Appendln(nil, os.Getpid()), 0o644); err != nil {
		log.Warn("the pidfile was not written", "event", "start", "err", err)
		return func() {}
	}
	return func() { _ = os.Remove(path) } // a stale file does no harm
}
