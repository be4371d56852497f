package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
)

// recordPath is relative to the root of the repository.
const recordPath = "lab/instructions/counts.txt"

// count is the cost of one request.
type count struct {
	Row            string
	Instructions   int
	AllocatedBytes int
	// Outcome has the hash of the state and a checksum of the replies. A change that is only faster keeps it.
	Outcome string
}

func (c count) String() string {
	return fmt.Sprintf("%-21s %9d %7d  %s", c.Row, c.Instructions, c.AllocatedBytes, c.Outcome)
}

// record has counts, and what they depend on besides the code.
type record struct {
	platform string
	counts   []count
}

const platformPrefix = "# instructions, allocated bytes and outcome of a request, with "

func (r record) String() string {
	lines := []string{platformPrefix + r.platform}
	for _, c := range r.counts {
		lines = append(lines, c.String())
	}
	return strings.Join(lines, "\n") + "\n"
}

func parseRecord(text string) (r record, err error) {
	head, rest, _ := strings.Cut(text, "\n")
	r.platform = strings.TrimPrefix(head, platformPrefix)
	for line := range strings.Lines(rest) {
		var c count
		if _, err := fmt.Sscan(line, &c.Row, &c.Instructions, &c.AllocatedBytes, &c.Outcome); err != nil {
			return r, fmt.Errorf("%s: %q: %w", recordPath, line, err)
		}
		r.counts = append(r.counts, c)
	}
	return r, nil
}

var processorLines = regexp.MustCompile(`(?m)^(?:model name|cpu family|model|CPU implementer|CPU part)\s*: (.*)`)

func thisPlatform(ctx context.Context) (string, error) {
	valgrind, err := output(ctx, "", "valgrind", "--version")
	if errors.Is(err, exec.ErrNotFound) {
		return "", errors.New("valgrind is not installed. It needs Linux; on Debian, run: apt install valgrind")
	}
	text, errOfProcessor := os.ReadFile("/proc/cpuinfo")
	first, _, _ := strings.Cut(string(text), "\n\n")
	parts := []string{runtime.Version(), runtime.GOARCH, strings.TrimSpace(valgrind)}
	for _, match := range processorLines.FindAllStringSubmatch(first, -1) {
		parts = append(parts, match[1])
	}
	return strings.Join(parts, " "), errors.Join(err, errOfProcessor)
}

// recount builds the commit that has last changed the record, and returns what it counts on this platform.
func recount(ctx context.Context, dir string) (record, error) {
	if isShallow, err := output(ctx, "", "git", "rev-parse", "--is-shallow-repository"); isShallow != "false\n" {
		// A shallow clone would name its only commit, and the code would be compared with itself.
		return record{}, errors.Join(errors.New("the commit of the record needs a clone with all history"), err)
	}
	commit, err := output(ctx, "", "git", "log", "-1", "--format=%H", "--", recordPath)
	if err != nil {
		return record{}, err
	}
	archive := filepath.Join(dir, "source.tar")
	if _, err := output(ctx, "", "git", "archive", "--output", archive, strings.TrimSpace(commit)); err != nil {
		return record{}, err
	}
	if _, err := output(ctx, dir, "tar", "-xf", archive); err != nil {
		return record{}, err
	}
	program := filepath.Join(dir, "recorded")
	if _, err := output(ctx, dir, "go", "build", "-o", program, "./lab/instructions"); err != nil {
		return record{}, err
	}
	text, err := output(ctx, dir, program, "--print")
	if err != nil {
		return record{}, err
	}
	return parseRecord(text)
}

func output(ctx context.Context, dir, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w", program, strings.Join(args, " "), err)
	}
	return string(out), nil
}
