#!/usr/bin/env bash
# Runs "redoubt prove" against redoubt, Redis and Valkey, with the same faults (docs/PROOF.md).
#
#   lab/prove.sh                     all setups with all faults; prints a table
#   lab/prove.sh SETUP FAULT...      one run; prints its report and has its exit code
#
# SETUP is redoubt, or a directory of lab/tools.sh such as redis-8.6. That may end with +safe or +wait.
# FAULT is kill, pause, cut or kill-all.
#
# Each of three "machines" is a network namespace. They exist only inside this script, and all their
# processes end with it. It needs Linux, ip, unshare, redis-cli, and either root or user namespaces.
set -euo pipefail

script=$(realpath "$0")
export REDOUBT=${REDOUBT:-$(dirname "$script")/../bin/redoubt}
tools=${REDIS_TOOLS:-${XDG_CACHE_HOME:-$HOME/.cache}/redoubt/tools}
setups=${SETUPS:-redoubt redis-8.6 redis-8.6+safe redis-8.6+wait valkey-9.1 valkey-9.1+safe valkey-9.1+wait}
faults=${FAULTS:-kill pause cut kill-all}
machines=(1 2 3)

# await WHAT COMMAND...
await() {
	local deadline=$((SECONDS + 120))
	until "${@:2}"; do
		((SECONDS < deadline)) || { echo "waited in vain until $1" >&2 && exit 1; }
		sleep 0.2
	done
}

# ask MACHINE PORT COMMAND...
ask() { timeout 2 redis-cli -h "10.0.0.$1" -p "$2" "${@:3}" 2>/dev/null | tr -d '\r'; }

make_network() {
	mount -t tmpfs tmpfs /run
	ip link add switch type bridge
	ip addr add 10.0.0.254/24 dev switch
	ip link set switch up
	for m in "${machines[@]}"; do
		ip netns add "m$m"
		ip link add "cable$m" type veth peer name eth0 netns "m$m"
		ip link set "cable$m" master switch up
		ip -n "m$m" addr add "10.0.0.$m/24" dev eth0
		ip -n "m$m" link set eth0 up
		ip -n "m$m" link set lo up
	done
}

configure_redis() {
	{
		echo "protected-mode no"
		[ "$1" = 1 ] || echo "replicaof 10.0.0.1 6379"
		[[ $SETUP != *+* ]] || printf '%s\n' "appendonly yes" "appendfsync always" "min-replicas-to-write 1" "min-replicas-max-lag 2"
	} >"$DIR/$1/server.conf"
	printf '%s\n' "protected-mode no" "sentinel monitor mymaster 10.0.0.1 6379 2" \
		"sentinel down-after-milliseconds mymaster 3000" "sentinel failover-timeout mymaster 10000" >"$DIR/$1/sentinel.conf"
}

# launch MACHINE PROGRAM ARGUMENT...
launch() { (cd "$DIR/$1" && exec setsid --fork ip netns exec "m$1" "${@:2}" >>log 2>&1); }

start() {
	if [ "$SETUP" = redoubt ]; then
		launch "$1" "$REDOUBT" serve --id "n$1" --addr "10.0.0.$1:6379" --peer-addr "10.0.0.$1:16379" --protected-mode no \
			--cluster n1=10.0.0.1:6379@16379,n2=10.0.0.2:6379@16379,n3=10.0.0.3:6379@16379
	else
		local program=$tools/${SETUP%+*}/bin/${SETUP%%-*}-server
		launch "$1" "$program" ./server.conf
		launch "$1" "$program" ./sentinel.conf --sentinel
	fi
}

# signal NAME MACHINE...
signal() {
	# shellcheck disable=SC2046
	kill "-$1" $(for m in "${@:2}"; do ip netns pids "m$m"; done)
}

is_off() { [ -z "$(ip netns pids "m$1")" ]; }

restart() {
	await "machine $1 is off" is_off "$1"
	start "$1"
}

# primary_for MACHINE prints the machine that it takes for the primary. A node of redoubt answers as a Sentinel.
primary_for() { ask "$1" "$SENTINEL_PORT" sentinel get-master-addr-by-name mymaster | sed -n 's/^10\.0\.0\.//p'; }

# is_whole: all machines name the same primary, and know that it has two working replicas. It sets $primary.
is_whole() {
	primary=$(primary_for 1) && [ -n "$primary" ] || return 1
	for m in "${machines[@]}"; do
		[ "$(primary_for "$m")" = "$primary" ] &&
			[ "$(ask "$m" "$SENTINEL_PORT" sentinel replicas mymaster | paste -d= - - | grep -cxE 'flags=slave|master-link-status=ok')" = 4 ] &&
			[ "$(ask "$m" "$SENTINEL_PORT" sentinel sentinels mymaster | paste -d= - - | grep -cxE 'flags=sentinel(,master_down)?')" = 2 ] || return 1
	done
	# The INFO of redoubt lists no replicas on this port.
	[ "$SETUP" = redoubt ] || [ "$(ask "$primary" 6379 info replication | grep -c state=online)" = 2 ]
}

is_replaced() {
	local new
	new=$(primary_for $((primary % 3 + 1))) && [ -n "$new" ] && [ "$new" != "$primary" ]
}

# A fault lasts until another machine is the primary, and five seconds more.
outlast_failover() {
	await "another machine is the primary" is_replaced
	sleep 5
}

# links cut|heal changes the links between the primary and the other machines. Packets to a wrong hardware
# address vanish without an error. The clients still reach all machines.
links() {
	for m in "${machines[@]}"; do
		[ "$m" != "$primary" ] || continue
		for ends in "$m $primary" "$primary $m"; do
			if [ "$1" = cut ]; then
				ip -n "m${ends% *}" neigh replace "10.0.0.${ends#* }" lladdr 02:00:00:00:00:99 dev eth0 nud permanent
			else
				ip -n "m${ends% *}" neigh del "10.0.0.${ends#* }" dev eth0
			fi
		done
	done
}

fault() {
	await "the cluster is whole" is_whole
	case $1 in
	kill) signal KILL "$primary" && outlast_failover && restart "$primary" ;;
	pause) signal STOP "$primary" && outlast_failover && signal CONT "$primary" ;;
	cut) links cut && outlast_failover && links heal ;;
	kill-all) signal KILL "${machines[@]}" && for m in "${machines[@]}"; do restart "$m"; done ;;
	*) echo "there is no fault $1" >&2 && exit 2 ;;
	esac
	await "the cluster is whole again" is_whole
}

inside() {
	export SETUP=$1 SENTINEL_PORT=6379
	local flags=()
	[ "$SETUP" = redoubt ] || SENTINEL_PORT=26379 flags+=(--sentinel mymaster)
	[[ $SETUP != *+wait ]] || flags+=(--wait 1)
	make_network
	for m in "${machines[@]}"; do
		mkdir "$DIR/$m"
		[ "$SETUP" = redoubt ] || configure_redis "$m"
		start "$m"
		flags+=("10.0.0.$m:$SENTINEL_PORT")
	done
	for name in "${@:2}"; do flags+=(--fault "./prove.sh --fault $name"); done
	await "the cluster is whole" is_whole
	cd "$(dirname "$script")"
	# shellcheck disable=SC2086
	"$REDOUBT" prove "${flags[@]}" ${PROVEFLAGS:-}
}

one_run() {
	REDOUBT=$(realpath -e "$REDOUBT")
	[ "$1" = redoubt ] || [ -d "$tools/${1%+*}" ] || { echo "there is no $tools/${1%+*}; run make tools" >&2 && exit 1; }
	DIR=$(mktemp -d)
	export DIR
	trap 'rm -rf "$DIR"' EXIT
	unshare --map-root-user --net --mount --pid --fork --kill-child --mount-proc "$script" --inside "$@"
}

table() {
	echo "| Setup | Fault | Lost writes | Stale reads | Locks with two holders | Lost jobs | Jobs delivered twice | Other contradictions | Exit code |"
	echo "|---|---|--:|--:|--:|--:|--:|--:|--:|"
	for setup in $setups; do
		for name in $faults; do
			local code=0 report
			report=$("$script" "$setup" "$name") || code=$?
			echo "$report" >&2
			echo "| $setup | $name |$(sed -nE '1,6s/^.{23} +([^ ]+ of [0-9]+) .*/ \1 |/p' <<<"$report" | tr -d '\n') $code |"
		done
	done
}

case ${1:-} in
"") table ;;
--inside) inside "${@:2}" ;;
--fault) fault "$2" ;;
*) one_run "$@" ;;
esac
