package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// callgrind runs a program, and writes a file with counts into dir whenever that enters the function marker.
func callgrind(ctx context.Context, dir, marker string, program ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "valgrind", append([]string{
		"-q", "--tool=callgrind", "--vgdb=no", "--fair-sched=yes", "--separate-recs=1",
		"--dump-before=" + marker, "--callgrind-out-file=" + filepath.Join(dir, "out"),
		"--compress-strings=no", "--compress-pos=no", "--dump-instr=no",
	}, program...)...)
	cmd.Env = append(os.Environ(), "GODEBUG=asyncpreemptoff=1", "GOMAXPROCS=1", "GOGC=off", "GOMEMLIMIT=off")
	cmd.Stderr = os.Stderr
	return cmd
}

// readProfile returns the instructions of the functions that match, for a row. Each row has two files, and the
// second has its measured part.
func readProfile(dir string, row int, functions *regexp.Regexp) (map[string]int, error) {
	text, err := os.ReadFile(filepath.Join(dir, fmt.Sprint("out.", 2*row+2)))
	return parseProfile(string(text), functions), err
}

func parseProfile(text string, functions *regexp.Regexp) map[string]int {
	byFunction := map[string]int{}
	function, matches, isCall := "", false, false
	for line := range strings.Lines(text) {
		if name, ok := strings.CutPrefix(line, "fn="); ok {
			function, matches = strings.TrimSpace(name), functions.MatchString(name)
		}
		if '0' <= line[0] && line[0] <= '9' && !isCall && matches {
			_, cost, _ := strings.Cut(strings.TrimSpace(line), " ") // after the number of the line
			n, _ := strconv.Atoi(cost)                              // a missing cost is 0
			byFunction[function] += n
		}
		isCall = strings.HasPrefix(line, "calls=") // the next line has the cost of another function
	}
	return byFunction
}
