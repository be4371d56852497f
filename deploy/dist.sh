#!/usr/bin/env bash
# Creates all files of a release and their checksums: an archive for each target, a Debian package for each
# target with Linux, one image for all of those with the source of its tools, and the Helm chart. "make dist"
# runs it. The same commit, tools, BusyBox and Bash always give identical files. It requires GNU tar,
# dpkg-deb, the history of the repository for converter.sh, and what image/busybox.sh needs.
#
#   deploy/dist.sh [--only-debian] DIRECTORY VERSION REVISION linux/amd64 darwin/arm64 …
set -euo pipefail
umask 022
only_debian=
if [ "$1" = --only-debian ]; then
	only_debian=yes
	shift
fi
out=$(realpath -m "$1") version=$2 revision=$3
shift 3
cd "$(dirname "$0")/.."
mkdir -p "$out"
# All files get the time of the commit.
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)} CGO_ENABLED=0
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# pack DIRECTORY NAME… writes a tar file that depends only on the names and contents.
pack() {
	tar --create --directory="$1" --sort=name --format=ustar --mtime="@$SOURCE_DATE_EPOCH" \
		--owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX "${@:2}"
}

mkdir "$work/completion"
go build -trimpath -buildvcs=false -o "$work/host" ./cmd/redoubt
for shell in bash zsh fish; do
	"$work/host" completion "$shell" >"$work/completion/redoubt.$shell"
done

platforms=()
for target in "$@"; do
	os=${target%/*} arch=${target#*/}
	name=redoubt-$version-$os-$arch
	mkdir "$work/$name"
	# The revision is set by the linker, so the binary does not depend on .git.
	GOOS=$os GOARCH=$arch go build -trimpath -buildvcs=false \
		-ldflags "-s -w -X main.linkedRevision=$revision" -o "$work/$name/" ./cmd/redoubt
	GOOS=$os GOARCH=$arch deploy/converter.sh "$work/$name"
	cp -r {README,CHANGELOG,CONTRIBUTING,SECURITY}.md docs LICENSE deploy/redoubt.{service,conf} "$work/completion" "$work/$name"
	rm -r "$work/$name/docs/generate"
	[ "$os" != linux ] || deploy/debian/build.sh "$work/$name" "$version" "$arch" "$out/redoubt_${version}_$arch.deb"
	[ -z "$only_debian" ] || continue
	pack "$work" "$name" | gzip -n >"$out/$name.tar.gz"
	if [ "$os" = linux ]; then
		deploy/image/busybox.sh "$work/busybox-$arch" "$arch" sources
		cp -r "$work/busybox-$arch/sources" "$work"
		deploy/image/files.sh "$work/files-$arch" "$work/$name"/redoubt{,-convert} "$work/busybox-$arch/package"
		platforms+=("$arch=$work/files-$arch")
	fi
done

[ -z "$only_debian" ] || exit 0

if [ ${#platforms[@]} -gt 0 ]; then
	go -C deploy run -trimpath ./image ../Dockerfile "$work/image" "$version" "${platforms[@]}"
	pack "$work/image" blobs index.json oci-layout >"$out/redoubt-$version-image.tar"
	pack "$work" sources >"$out/redoubt-$version-image-sources.tar"
fi

cp -r deploy/chart "$work/redoubt"
sed -i -E "s/^(version|appVersion): .*/\1: \"$version\"/" "$work/redoubt/Chart.yaml"
pack "$work" redoubt | gzip -n >"$out/redoubt-$version-chart.tgz"

cd "$out"
LC_ALL=C
sha256sum redoubt[-_]* | tee SHA256SUMS
