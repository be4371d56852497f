package main

import (
	"context"
	"log/slog"
	"math"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// Clients can use the open files that the node itself does not need.
func TestClientsFitTheOpenFiles(t *testing.T) {
	for _, tt := range []struct {
		args  string
		limit uint64
		want  int // 0 if the node does not start
		log   string
	}{
		{"", math.MaxUint64, 10000, ""},
		{"", 20000, 10000, ""},
		{"", 10828, 10000, ""},
		{"", 10827, 9999, "maxclients=9999 wanted=10000 limit=10827"},
		{"", 1024, 196, "maxclients=196 wanted=10000 limit=1024"},
		{"--http-addr=", 1024, 708, "maxclients=708 wanted=10000 limit=1024"},
		{"--maxclients 100", 1024, 100, ""},
		{"", 829, 1, "maxclients=1 wanted=10000 limit=829"},
		{"", 828, 0, ""},
	} {
		c := load(t, strings.Fields(tt.args)...)
		var text strings.Builder
		err := fitClients(c, tt.limit, slog.New(slog.NewTextHandler(&text, nil)))
		if started := err == nil; started != (tt.want > 0) || started && c.MaxClients != tt.want {
			t.Errorf("%q with %d open files: maxclients %d, %v, want %d", tt.args, tt.limit, c.MaxClients, err, tt.want)
		}
		if !strings.Contains(text.String(), tt.log) || (text.Len() > 0) != (tt.log != "") {
			t.Errorf("%q with %d open files: logged %q, want %q", tt.args, tt.limit, text.String(), tt.log)
		}
	}
}

// The limit is checked before any file is opened.
func TestServeWithTooFewOpenFiles(t *testing.T) {
	program, err := built()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir() + "/data"
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, "sh", "-c", `ulimit -n 100 && exec "$0" serve --data-dir "$1"`, program, dir).CombinedOutput()
	exit, ok := err.(*exec.ExitError)
	if !ok || exit.ExitCode() != exitUsage || !strings.Contains(string(out), "the limit of 100 open files") {
		t.Errorf("%v: %s", err, out)
	}
}
