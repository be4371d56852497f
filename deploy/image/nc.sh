#!/bin/bash
# Health checks use options of nc that this BusyBox lacks. -z only connects, and the others make no difference.
wait= program= arguments=("$@")
while getopts :zvnN46q:w: option; do
	case $option in
	z) program='-e /bin/true' ;;
	w) wait="-w $OPTARG" ;;
	[?:]) exec busybox nc "${arguments[@]}" ;;
	esac
done
shift $((OPTIND - 1))
exec busybox nc $wait "$@" $program
