package main

import (
	"bytes"
	"context"
	"io"
	"os/exec"
	"strings"
	"testing"

	"redoubt/internal/cli"
	"redoubt/node"
)

func TestDispatch(t *testing.T) {
	tests := []struct {
		args           string
		code           int
		stdout, stderr string
	}{
		{"help", exitOK, "serve", ""},
		{"--help", exitOK, "serve", ""},
		{"-h", exitOK, "serve", ""},
		{"help help", exitOK, "serve", ""},
		{"help serve", exitOK, "--election-timeout DURATION", ""},
		{"serve --help", exitOK, "--election-timeout DURATION", ""},
		{"help config", exitOK, "config check", ""},
		{"config --help", exitOK, "config check", ""},
		{"config check --help", exitOK, "config check", ""},
		{"help version", exitOK, "redoubt " + node.Version, ""},
		{"version", exitOK, "redoubt " + node.Version, ""},
		{"--version", exitOK, "redoubt " + node.Version, ""},
		{"version 1", exitUsage, "", `takes no argument "1"`},
		{"help cli", exitOK, "--no-auth-warning", ""},
		{"cli -h", exitOK, "--no-auth-warning", ""},
		{"cli --lru-test", exitError, "", "this client has no option --lru-test"},
		{"cli --version", exitOK, "redis-cli 8.6.0 (redoubt " + node.Version, ""},
		{"valkey-cli -v", exitOK, "valkey-cli 8.6.0", ""},
		{"help watch", exitOK, "--once", ""},
		{"watch", exitUsage, "", "watch needs a terminal"},
		{"watch --once --json", exitUsage, "", "exclude each other"},
		{"watch --interval 1ms", exitUsage, "", "at least 100ms"},
		{"help status", exitOK, "--json", ""},
		{"status n1", exitUsage, "", `status takes no argument "n1"`},
		{"status -p 7001", exitUsage, "", "did you mean --addr HOST:PORT?"},
		{"watch 127.0.0.1:7001", exitUsage, "", "did you mean --addr HOST:PORT?"},
		{"bench 127.0.0.1:7001", exitUsage, "", "did you mean --addr HOST:PORT?"},
		{"bakup", exitUsage, "", "did you mean backup?"},
		{"config check --peer-service peers", exitUsage, "", "is not HOST:PORT"},
		{"status --addr n1", exitUsage, "", "is not HOST:PORT"},
		{"help health", exitOK, "Exit code 0: ready", ""},
		{"health --timeout 0s", exitUsage, "", "--timeout must be more than 0"},
		{"help nonsense", exitUsage, "", `unknown subcommand "nonsense"`},
		{"nonsense", exitUsage, "", `unknown subcommand "nonsense"`},
		{"redis.conf", exitUsage, "", "redoubt --config redis.conf"},
		{"serve --nonsense", exitUsage, "", "no such setting"},
		{"--nonsense", exitUsage, "", "no such setting"},
		{"config", exitUsage, "", "config needs check or show"},
		{"config nonsense", exitUsage, "", "config needs check or show"},
		{"config check", exitOK, "ok", ""},
		{"config check --fsync no", exitOK, "ok", "warning: fsync is off"},
		{"config check --fsync perhaps", exitUsage, "", "neither yes nor no"},
		{"config show --id n9", exitOK, "n9                       flag", ""},
	}
	for _, tt := range tests {
		t.Run(tt.args, func(t *testing.T) {
			var stdout, stderr bytes.Buffer
			code := dispatch(context.Background(), strings.Fields(tt.args), &stdout, &stderr)
			if code != tt.code {
				t.Errorf("exit code %d, want %d", code, tt.code)
			}
			for _, out := range []struct {
				name, got, want string
			}{{"stdout", stdout.String(), tt.stdout}, {"stderr", stderr.String(), tt.stderr}} {
				if !strings.Contains(out.got, out.want) || out.want == "" && out.got != "" {
					t.Errorf("%s: %q, want %q", out.name, out.got, out.want)
				}
			}
		})
	}
}

func runCommand(ctx context.Context, name string, args []string, stdout, stderr io.Writer) int {
	return dispatch(ctx, append([]string{name}, args...), stdout, stderr)
}

// All subcommands describe each flag, and explain that a flag has two dashes.
func TestFlagsOfAllSubcommands(t *testing.T) {
	for _, c := range commands() {
		var help bytes.Buffer
		c.writeHelp(&help)
		for _, f := range cli.Flags(c.flags) {
			if f.Help == "" || !strings.Contains(help.String(), "\n  --"+f.Name) {
				t.Errorf("the help of %s does not describe --%s", c.name, f.Name)
			}
			if err := c.parse([]string{"-" + f.Name}); err == nil || !strings.Contains(err.Error(), "did you mean --"+f.Name+"?") {
				t.Errorf("%s -%s: %v", c.name, f.Name, err)
			}
		}
	}
}

// say runs a subcommand in this process, and returns its output.
func say(t *testing.T, wantCode int, args ...string) string {
	t.Helper()
	var out bytes.Buffer
	if code := dispatch(t.Context(), args, &out, &out); code != wantCode {
		t.Fatalf("redoubt %s: code %d, want %d: %s", strings.Join(args, " "), code, wantCode, &out)
	}
	return out.String()
}

// nightly leaves a test to "make nightly", because it takes long or needs a large tool.
func nightly(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("make nightly runs it")
	}
}

func tool(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Skipf("%s is not installed", name)
	}
	return path
}
