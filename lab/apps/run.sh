#!/usr/bin/env bash
# Runs applications that were written for Redis and checks their results (see README.md). It starts
# three nodes and runs each application through the leader and then through a follower. While an
# application runs, it kills the leader. With SERVER=host:port it uses databases 15 and 0 of that server
# and kills nothing. The arguments are the programs to run. LOGS=directory keeps the logs.
set -euo pipefail
cd "$(dirname "$0")"

programs=("$@")
searching=(langgraph.js redis_om.js vectors.py) # they need indexes, which exist only in database 0
[ $# -gt 0 ] || programs=(bullmq.js dashboard.js sessions.js expiry.js ratelimit.js socketio.js wait.js locks.py
	celery_app.py rq_app.py sidekiq_app.rb "${searching[@]}")
work=$(mktemp -d)
trap 'kill %1 2>/dev/null && wait %1 2>/dev/null; rm -rf "$work"' EXIT
logs=${LOGS:-$work}
export LEDGER=$work/ledger PYTHONPATH=$PWD PYTHONDONTWRITEBYTECODE=1
port=${PORT:-7501} # port of the first node
row='%-15s %-10s %-46s %-8s %s\n'
passed=0 failed=0 missing=

searches() { [[ " ${searching[*]} " == *" $1 "* ]]; }

# can_run checks whether the packages of a program are installed, and whether SERVER suits it.
can_run() {
	if [ -n "${SERVER:-}" ] && searches "$1"; then
		needs="a server with JSON and search, and with nothing in database 0"
		is_free_for_search || return 1
	fi
	case $1 in
	vectors.py) program=("$(python_with redisvl)" "$1") needs="redisvl, from pip or conda-forge" ;;
	*.js) program=(node "$1") needs="npm install --prefix lab/apps" ;;
	*.py) program=("$(python_with celery,redis,rq)" "$1") needs="apt-get install python3-celery python3-rq" ;;
	*.rb) program=(ruby "$1") needs="apt-get install ruby-sidekiq" ;;
	esac
	case $1 in
	*.js) npm ls ;;
	*.py) [ "${program[0]}" != none ] ;;
	*.rb) ruby -e 'require "sidekiq"' ;;
	esac >/dev/null 2>&1
}

# Database 0 is where people keep their data, and a program deletes its keys and its indexes.
is_free_for_search() {
	local cli=(redis-cli -h "${SERVER%:*}" -p "${SERVER#*:}")
	[ -n "$("${cli[@]}" command info json.set)" ] && [ -z "$("${cli[@]}" ft._list)" ] && [ "$("${cli[@]}" dbsize)" = 0 ]
}

# There may be several versions of Python, and only one of them has the packages.
python_with() {
	for candidate in $(type -ap python3); do
		"$candidate" -c "import $1" 2>/dev/null && echo "$candidate" && return
	done
	echo none
}

# make_leader makes the first node the leader.
make_leader() {
	redis-cli -p $((port + 1)) redoubt transfer n1 >/dev/null
}

kill_leader() {
	make_leader # on a busy machine, the leader may have changed
	kill -9 "$(redis-cli -p "$port" info server | tr -d '\r' | sed -n 's/^process_id://p')"
}

await_cluster() {
	for _ in {1..60}; do
		"$work/redoubt" status --addr 127.0.0.1:$port >/dev/null 2>&1 && return
		sleep 1
	done
	cat "$logs/cluster.log" >&2
	return 1
}

# run_program runs a program with an address and prints a row for each of its lines.
run_program() {
	local name=${1%.*} through=$2 address=$3 what result seen status
	name=${name%_app}
	local seconds=180 db=15
	! searches "$1" || db=0
	[[ $name != million* ]] || seconds=1800
	local log=$logs/$name-$through.log
	: >"$LEDGER"
	local flush=(redis-cli -h "${address%:*}" -p "${address#*:}" -n $db flushdb)
	"${flush[@]}" >/dev/null
	while IFS=$'\t' read -r result what seen; do
		case $result in
		halfway) [ "$through" = server ] || kill_leader || echo "$name: the leader could not be killed" >&2 ;;
		ok) passed=$((passed + 1)) ;;
		*) failed=$((failed + 1)) ;;
		esac
		[ "$result" = halfway ] || printf "$row" "$name" "$through" "$what" "$result" "$seen"
	done < <(
		status=0
		REDIS_URL=redis://$address/$db OTHER_REDIS_URL=redis://${SERVER:-127.0.0.1:$((port + 2))}/$db \
			timeout "$seconds" "${program[@]}" 2>"$log" || status=$?
		[ $status -eq 0 ] || printf 'failed\tthe program runs to its end\tcode %s: %s\n' $status "$(tail -n 1 "$log")"
	)
	[[ $through != server || $db != 0 ]] || "${flush[@]}" >/dev/null # or the next program would be skipped
}

if [ -z "${SERVER:-}" ]; then
	(cd ../.. && go build -o "$work/redoubt" ./cmd/redoubt)
	"$work/redoubt" dev --nodes 3 --port $port --data-dir "$work/data" >"$logs/cluster.log" 2>&1 &
	await_cluster
fi
printf "$row" APPLICATION THROUGH CHECKED RESULT SEEN
for file in "${programs[@]}"; do
	if ! can_run "$file"; then
		missing+="$file is skipped. It needs: $needs"$'\n'
	elif [ -n "${SERVER:-}" ]; then
		run_program "$file" server "$SERVER"
	else
		make_leader
		if [[ $file != *_app.* && $file != million* && $file != langgraph.js ]]; then # see README.md
			run_program "$file" leader 127.0.0.1:$port
			await_cluster
			make_leader
		fi
		run_program "$file" follower 127.0.0.1:$((port + 1))
		await_cluster
	fi
done
printf '\n%s%s\n' "$missing" "$passed passed, $failed failed"
[ $failed -eq 0 ] && [ $passed -gt 0 ]
