#!/usr/bin/env bash
# Installs the servers that tests compare with (resp/redistest). Debian has only one version of Redis, so
# they come from conda-forge. They go to $REDIS_TOOLS, by default to the user's cache directory.
set -euo pipefail

cache=${XDG_CACHE_HOME:-$HOME/.cache}
[ "$(uname)" != Darwin ] || cache=$HOME/Library/Caches
tools=${REDIS_TOOLS:-$cache/redoubt/tools}

command -v micromamba >/dev/null || {
	echo "micromamba is not installed" >&2
	exit 1
}

# install NAME VERSION
install() {
	local dir=$tools/$1-${2%.*}
	[ -x "$dir/bin/$1-server" ] ||
		micromamba create --yes --quiet --prefix "$dir" --override-channels --channel conda-forge "$1-server=$2"
}

install redis 6.2.6
install redis 7.2.11
install redis 8.6.2
install redis 8.8.0
install valkey 9.1.0

# For the tests of the chart (deploy).
[ "${1:-}" != --without-helm ] || exit 0
[ -x "$tools/helm/bin/helm" ] ||
	micromamba create --yes --quiet --prefix "$tools/helm" --override-channels --channel conda-forge kubernetes-helm=4.2.0

# For "make bench". Not every platform has it.
[ -x "$tools/kvrocks/bin/kvrocks" ] ||
	micromamba create --yes --quiet --prefix "$tools/kvrocks" --override-channels --channel conda-forge kvrocks ||
	echo "could not install Kvrocks" >&2
