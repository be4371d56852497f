#!/bin/sh
# The arguments of a container are flags or a file for a node, a subcommand of redoubt, or another program.
# The node itself drops the rights of root, so that this also happens without this script.
[ -z "$SKIP_DROP_PRIVS" ] || export REDOUBT_RUN_AS=0
case $1 in
'' | -* | *.conf) exec redis-server "$@" ;;
esac
# Subcommands come first, because BusyBox has a "watch" too.
if ! /redoubt help "$1" >/dev/null 2>&1 && command -v "$1" >/dev/null; then
	exec "$@"
fi
exec /redoubt "$@"
