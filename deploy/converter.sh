#!/usr/bin/env bash
# Builds redoubt-convert for GOOS and GOARCH. Its source is that of the newest release 0.4 in lab/upgrade/releases, so
# the script needs the history of the repository.
#
#   deploy/converter.sh [--optional | --for-tests] DIRECTORY
#
#   --optional   only warn if the history is missing
#   --for-tests  build fast: without optimization, and with the libraries that "go test" has compiled
#
# bin/converters keeps each program under the name of its commit. GO names the command for Go.
set -euo pipefail
status=1 kind=static
case $1 in
--optional) status=0 && shift ;;
--for-tests) kind=tests && shift ;;
esac
mkdir -p "$1"
out=$(cd "$1" && pwd) go=${GO:-go}
cd "$(dirname "$0")/.."
read -r version commit < <(grep '^0\.4\.' lab/upgrade/releases | tail -n 1)
program=$PWD/bin/converters/$commit-$kind-$($go env GOVERSION GOOS GOARCH | cut -d ' ' -f 1 | paste -s -d - -)
if [ ! -x "$program" ]; then
	if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
		echo "WARNING: redoubt-convert is not built, because it needs git and the commit $commit of release $version." \
			"Without it, redoubt cannot open the logs of 0.2.0 and 0.3.0. In a shallow clone, run: git fetch --unshallow" >&2
		exit $status
	fi
	source=$(mktemp -d)
	trap 'rm -rf "$source"' EXIT
	git archive "$commit" | tar -x -C "$source"
	flag='-gcflags=redoubt/...=-N -l -dwarf=false'
	if [ $kind = static ]; then
		flag=-trimpath
		export CGO_ENABLED=0
	fi
	$go -C "$source" build "$flag" -buildvcs=false -ldflags '-s -w' -o "$program.$$" ./cmd/redoubt-convert
	mv "$program.$$" "$program"
fi
install -m 755 "$program" "$out/redoubt-convert"
