#!/usr/bin/env bash
# "make kubernetes" runs it. After a failure, the directory with the logs stays.
#
#   run.sh VERSION [FLAG OF THE TEST, such as -test.run=/upgrade]…
set -euo pipefail
cd "$(dirname "$0")/../.."
version=$1
shift
cache=${XDG_CACHE_HOME:-$HOME/.cache}/redoubt/kubernetes
target=linux/$(go env GOARCH)
work=$(mktemp -d /var/tmp/redoubt-kubernetes-XXXXXX)

lab/kubernetes/tools.sh "$cache/tools"

read -r old commit < <(grep -v -e '^#' -e "^$version " lab/upgrade/releases | tail -n 1)
if [ ! -e "$cache/$commit/SHA256SUMS" ]; then
	git clone --quiet . "$work/source"
	git -C "$work/source" checkout --quiet "$commit"
	"$work/source/deploy/dist.sh" "$cache/$commit" "$old" "$commit" "$target" >/dev/null
fi
deploy/dist.sh "$work/files" "$version" "$(git describe --always --dirty)" "$target" >/dev/null
cp "$cache/$commit"/redoubt-*-{image.tar,chart.tgz} docs/KUBERNETES.md "$work/files"
go test -c -o "$work/test" ./lab/kubernetes

echo "The logs are in $work/logs."
lab/kubernetes/cluster.sh run "$cache/tools" "$work" \
	"$work/test" -test.v -test.timeout=1h -files="$work/files" -old="$old" "$@"
rm -rf --one-file-system "$work"
