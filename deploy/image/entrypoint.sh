#!/bin/sh
# The arguments of a container are flags or a file for a node, a subcommand of redoubt, or another program.
# The node itself drops the rights of root and obeys the variables of other images, so that this also happens
# without this script.
[ -z "$SKIP_DROP_PRIVS" ] || export REDOUBT_RUN_AS=0
case $1 in
'') exec /run.sh ;;
-* | *.conf) exec redis-server "$@" ;;
esac
# Subcommands come first, because BusyBox has a "watch" too. The name of a server stays the name of the process.
case $1 in
*-server | dragonfly) ;;
*) ! /redoubt help "$1" >/dev/null 2>&1 || exec /redoubt "$@" ;;
esac
if command -v "$1" >/dev/null; then
	exec "$@"
fi
exec /redoubt "$@"
