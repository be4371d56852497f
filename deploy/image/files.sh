#!/usr/bin/env bash
# Lays out the files of the image. DIRECTORY/system will belong to root, and DIRECTORY/volume to the node.
# "docker build" and "make dist" both use it. BUSYBOX is the directory "package" of busybox.sh.
#
#   deploy/image/files.sh DIRECTORY PROGRAM BUSYBOX
set -euo pipefail
umask 022
here=$(dirname "$(realpath "$0")") program=$(realpath "$2") busybox=$(realpath "$3")
mkdir -p "$1/system" "$1/volume"
mkdir -m 775 "$1/volume/data"
cd "$1/system"
mkdir -p bin etc/redis etc/valkey root usr/local/bin usr/local/etc/redis usr/share/doc var
mkdir -m 1777 tmp run
ln -s ../run var/run
ln -s ../bin usr/bin

install -m 755 "$program" redoubt
for name in redoubt redis-server redis-cli valkey-server valkey-cli; do
	ln -s /redoubt "usr/local/bin/$name"
done
# Commands that were written for Redis's image call the script by this name.
install -m 755 "$here/entrypoint.sh" usr/local/bin/docker-entrypoint.sh

install -m 755 "$busybox/bin/busybox" bin/busybox
for name in sh ash '[' '[[' awk base64 basename cat chgrp chmod chown cp cut date dd df dirname du echo egrep env expr \
	false fgrep find grep gunzip gzip head hostname id kill less ln ls md5sum mkdir mktemp mv nc netstat nslookup \
	pidof ping printf ps pwd readlink realpath rm rmdir sed seq sha1sum sha256sum sleep sort stat su sync sysctl tail \
	tar tee test timeout top touch tr true uname uniq vi wc wget which whoami xargs; do
	ln -s busybox "bin/$name"
done
# Most commands that name bash need only what this shell has.
printf '#!/bin/sh\nexec /bin/sh "$@"\n' >bin/bash
chmod 755 bin/bash

cat >etc/passwd <<END
root:x:0:0::/root:/bin/sh
redis:x:999:999::/tmp:/bin/sh
valkey:x:999:999::/tmp:/bin/sh
redoubt:x:65532:65532::/tmp:/bin/sh
END
cut -d: -f1-3 etc/passwd | sed 's/$/:/' >etc/group

cd usr/share/doc
install -m 644 "$here/../../LICENSE" LICENSE
install -m 644 /usr/share/common-licenses/{GPL-2,LGPL-2.1} .
install -m 644 "$busybox/usr/share/doc/busybox-static/copyright" busybox-copyright
cat "$here/NOTICE" "$busybox/built-from" >NOTICE
