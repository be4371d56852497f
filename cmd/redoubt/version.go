package main

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"

	"redoubt/node"
)

// linkedRevision is set by the linker (Makefile, LDFLAGS). It is empty in a binary that was built
// without make.
var linkedRevision string

// revision returns the commit of this binary, or "unknown" if it was built outside a checkout.
func revision() string {
	if linkedRevision != "" {
		return linkedRevision
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	rev, dirty := "unknown", ""
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			rev = s.Value[:min(len(s.Value), 12)]
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = "-dirty"
		}
	}
	return rev + dirty
}

func versionLine() string {
	return fmt.Sprintf("redoubt %s (revision %s, %s, %s/%s)\n",
		node.Version, revision(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

type versionCommand struct{}

func (versionCommand) run(_ context.Context, stdout, _ io.Writer) error {
	_, err := io.WriteString(stdout, versionLine())
	return err
}
