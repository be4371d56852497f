package chaos

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"redoubt/lab/probe"
)

// bullMQ is a workload that runs soak.js of lab/apps, once for each round. That program has the checks.
type bullMQ struct {
	*notes
	apps string // the directory lab/apps
	dir  string // for its log

	cmd    *exec.Cmd
	checks bytes.Buffer
	err    error // of the start
}

func (b *bullMQ) run(ctx context.Context, all clients) {
	input, err := b.start(all)
	b.err = err
	if err == nil {
		<-ctx.Done()
		input.Close()
	}
}

// start starts the program. It adds jobs until its input is closed.
func (b *bullMQ) start(all clients) (io.Closer, error) {
	log, err := os.OpenFile(filepath.Join(b.dir, "bullmq.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	b.checks.Reset()
	b.cmd = exec.Command("node", filepath.Join(b.apps, "soak.js"), addresses(all.nodes))
	b.cmd.Stdout, b.cmd.Stderr = &b.checks, log
	input, err := b.cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	return input, b.cmd.Start()
}

// verify waits until the workers have emptied the queue, and reads the results of the checks.
func (b *bullMQ) verify(ctx context.Context, _ *caller, _ []probe.Operation) error {
	if b.err != nil {
		return b.err
	}
	stop := context.AfterFunc(ctx, b.close)
	defer stop()
	if err := b.cmd.Wait(); err != nil {
		return fmt.Errorf("soak.js: %w; see bullmq.log", err)
	}
	for line := range strings.Lines(b.checks.String()) {
		result, rest, _ := strings.Cut(strings.TrimSpace(line), "\t")
		what, seen, _ := strings.Cut(rest, "\t")
		if result != "ok" {
			b.mistake("it is not true that %s: %s", what, seen)
		}
		number, noun, _ := strings.Cut(seen, " ")
		if n, err := strconv.Atoi(number); err == nil {
			b.counts[noun] += n
		}
	}
	return nil
}

func (b *bullMQ) close() {
	if b.cmd != nil && b.cmd.Process != nil {
		_ = b.cmd.Process.Kill() // it may have ended
	}
}
