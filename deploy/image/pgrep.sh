#!/bin/bash
# pgrep [-f] [-x] PATTERN for health checks, because this BusyBox has none.
file=comm before= after=
while getopts fx option; do
	case $option in
	f) file=cmdline ;;
	x) before='^(' after=')$' ;;
	*) exit 2 ;;
	esac
done
pattern=$before${!OPTIND:?usage: pgrep [-f] [-x] PATTERN}$after status=1
for process in /proc/[0-9]*; do
	mapfile -d '' words 2>/dev/null <"$process/$file" || continue
	if [[ $process != "/proc/$$" && ${words[*]%$'\n'} =~ $pattern ]]; then
		echo "${process#/proc/}"
		status=0
	fi
done
exit $status
