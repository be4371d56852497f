#!/usr/bin/env bash
# Builds the newest release from its commit, as "make build" does, and prints the path of the program.
set -euo pipefail
cd "$(dirname "$0")/.."
read -r version commit < <(tail -n 1 lab/upgrade/releases)
program=$PWD/bin/redoubt-$version-${commit:0:12}
if [ ! -x "$program" ]; then
	source=$(mktemp -d)
	trap 'rm -rf "$source"' EXIT
	git archive "$commit" | tar -x -C "$source"
	CGO_ENABLED=0 go -C "$source" build -trimpath -ldflags "-s -w -X main.linkedRevision=${commit:0:12}" -o "$program" ./cmd/redoubt
fi
echo "$program"
