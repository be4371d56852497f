#!/usr/bin/env bash
# Downloads Debian's static BusyBox and Bash for one processor, and unpacks them into DIRECTORY/package. With
# "sources", it also downloads all that they are built from into DIRECTORY/sources. It needs apt-get and
# Debian's keys (the package debian-archive-keyring), but no root, and it does not change the system.
#
#   deploy/image/busybox.sh DIRECTORY amd64 [sources]
set -euo pipefail
mkdir -p "$1"
cd "$1"
arch=$2
state=$(mktemp -d)
trap 'rm -rf "$state"' EXIT

mkdir "$state/lists"
: >"$state/status"
for kind in deb ${3:+deb-src}; do
	echo "$kind [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian bookworm main"
done >"$state/sources.list"
apt() {
	apt-get -qq -o Dir::Etc::SourceList="$state/sources.list" -o Dir::Etc::SourceParts=/dev/null \
		-o Dir::State::Lists="$state/lists" -o Dir::State::Status="$state/status" -o Dir::Cache="$state" \
		-o APT::Architecture="$arch" -o APT::Architectures="$arch" -o APT::Sandbox::User="$(id -un)" \
		-o Acquire::Languages=none "$@"
}

apt update --error-on=any
apt download busybox-static bash-static
for file in *.deb; do
	dpkg-deb --extract "$file" package
done
# The C library is a part of a static program. Each line is NAME=VERSION.
for file in *.deb; do
	dpkg-deb --show --showformat='${source:Package}=${source:Version}, ${Built-Using}\n' "$file"
done | tr -d ' ()' | tr , '\n' | sort -u >package/built-from
if [ -n "${3-}" ]; then
	mkdir -p sources
	cd sources
	while read -r source; do
		apt source --download-only --only-source "$source"
	done <../package/built-from
fi
