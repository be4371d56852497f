#!/usr/bin/env bash
# Lays out the files of the image. DIRECTORY/system will belong to root, and DIRECTORY/volume to the node.
# "docker build" and "make dist" both use it. BUSYBOX is the directory "package" of busybox.sh.
#
#   deploy/image/files.sh DIRECTORY PROGRAM CONVERTER BUSYBOX
set -euo pipefail
umask 022
here=$(dirname "$(realpath "$0")") program=$(realpath "$2") converter=$(realpath "$3") busybox=$(realpath "$4")
mkdir -p "$1/system" "$1/volume"
# A new volume gets this mode, so that it works for every user, and for root without capabilities.
mkdir -m 1777 "$1/volume/data"
cd "$1/system"
mkdir -p bin etc/{redis,valkey,keydb} root usr/local/bin usr/local/etc/redis usr/share/doc var/lib
mkdir -m 1777 tmp run
ln -s ../run var/run
ln -s ../bin usr/bin

install -m 755 "$program" redoubt
if [ -e "$converter" ]; then # "docker build" has none without the history of the repository, and has said so
	install -m 755 "$converter" redoubt-convert
	ln -s /redoubt-convert usr/local/bin/redoubt-convert
fi
for name in redoubt {redis,valkey,keydb}-{server,cli} dragonfly; do
	ln -s /redoubt "usr/local/bin/$name"
done

# Commands that were written for other images name these scripts, programs, files and directories.
install -m 755 "$here/entrypoint.sh" usr/local/bin/docker-entrypoint.sh
install -m 755 "$here/run.sh" run.sh
ln -s /usr/local/bin/docker-entrypoint.sh entrypoint.sh
ln -s /usr/local/bin/docker-entrypoint.sh usr/local/bin/entrypoint.sh
ln -s /run.sh usr/local/bin/redis-stack-server
printf '#!/bin/sh\nexec /redoubt health\n' >usr/local/bin/healthcheck.sh
chmod 755 usr/local/bin/healthcheck.sh
: >etc/keydb/keydb.conf
ln -s keydb.conf etc/keydb/redis.conf
mkdir -m 1777 var/lib/redis-stack
for server in redis valkey keydb; do
	mkdir -p "bitnami/$server" opt/bitnami/{"$server","scripts/$server"}
	mkdir -m 1777 "bitnami/$server/data"
	ln -s /usr/local/bin "opt/bitnami/$server/bin"
	ln -s /entrypoint.sh /run.sh "opt/bitnami/scripts/$server"
done

install -m 755 "$busybox/bin/busybox" bin/busybox
for name in ash '[' '[[' awk base64 basename cat chgrp chmod chown cmp cp cut date dd df diff dirname du echo egrep env \
	expr false fgrep find free grep gunzip gzip head hostname id ip kill killall less ln ls md5sum mkdir mkfifo mktemp \
	mount mv netstat nproc nslookup od pidof ping printf ps pwd readlink realpath rm rmdir sed seq setpriv setsid \
	sha1sum sha256sum sha512sum sleep sort stat su sync sysctl tail tar tee telnet test timeout top touch tr true \
	uname uniq usleep vi wc wget which whoami xargs yes; do
	ln -s busybox "bin/$name"
done
install -m 755 "$here/nc.sh" bin/nc
install -m 755 "$here/pgrep.sh" bin/pgrep
# Health checks use /dev/tcp, and start scripts use arrays. The sh of BusyBox would also prefer its own nc.
install -m 755 "$busybox/bin/bash-static" bin/bash
ln -s bash bin/sh

cat >etc/passwd <<END
root:x:0:0::/root:/bin/sh
redis:x:999:999::/tmp:/bin/sh
valkey:x:999:999::/tmp:/bin/sh
redoubt:x:65532:65532::/tmp:/bin/sh
END
cut -d: -f1-3 etc/passwd | sed 's/$/:/' >etc/group

cd usr/share/doc
install -m 644 "$here/../../LICENSE" LICENSE
install -m 644 /usr/share/common-licenses/{GPL-2,GPL-3,LGPL-2.1} .
install -m 644 "$busybox/usr/share/doc/busybox-static/copyright" busybox-copyright
install -m 644 "$busybox/usr/share/doc/bash-static/copyright" bash-copyright
cat "$here/NOTICE" "$busybox/built-from" >NOTICE
