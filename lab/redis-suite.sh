#!/usr/bin/env bash
# Runs Redis's own tests against three nodes: through the leader, or with VIA=follower through a
# follower. With COLD=yes nearly all values are on the disk. The arguments are the units to run. It needs tcl.
#
# REDIS_TREE names a source tree of Redis 7.0 or 7.2, which is only read. Without it, the tests come from
# Debian's source package. That needs dpkg-dev and a deb-src line for apt. The unit integration/redis-cli
# needs the redis-cli of the same version, built in the tree or first in PATH.
set -euo pipefail
cd "$(dirname "$0")/.."

units=("$@")
[ $# -gt 0 ] || units=(
	unit/scan # first, because unit/type/hash does not restore the settings of encodings
	unit/type/{string,incr,list,list-2,list-3,hash,set,zset,stream,stream-cgroups}
	unit/{keyspace,expire,sort,dump,bitops,bitfield,geo,hyperloglog,other,lazyfree,multi,pubsub,pubsubshard,maxmemory}
	unit/{tracking,pause,slowlog,latency-monitor,introspection,introspection-2,info-command,querybuf,quit,protocol,violations}
	unit/{acl,acl-v2,scripting,functions}
	integration/redis-cli
)
work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null && wait; rm -rf "$work"' EXIT

if [ -z "${REDIS_TREE:-}" ]; then
	(cd "$work" && apt-get source -qq redis >source.log 2>&1) || {
		cat "$work/source.log" >&2
		exit 1
	}
	REDIS_TREE=$(echo "$work"/redis-*/)
fi
version=$(sed -n 's/^#define REDIS_VERSION "\(.*\)"/\1/p' "$REDIS_TREE/src/version.h")
skipped=lab/redis-suite-${version%.*}.skip
[ -f "$skipped" ] || {
	echo "$REDIS_TREE has Redis $version; this script knows the tests of 7.0 and 7.2" >&2
	exit 1
}
tests=$work/suite
mkdir "$tests"
cp -r "$REDIS_TREE"/{runtest,tests,utils} "$tests"
cat lab/redis-suite.skip "$skipped" >"$work/skipped"
# The first tests of these files also work with an external server.
sed -i '1s/ external:skip//' "$tests"/tests/unit/{pubsubshard,acl,acl-v2}.tcl
# So do the tests of the eviction policies.
sed -i '/^start_server/{N;/small integers are shared/s/ external:skip//}' "$tests"/tests/unit/maxmemory.tcl
options=(--durable --ignore-digest)
if [ "${version%.*}" = 7.0 ]; then
	# Redis 7.2 has other encodings for lists and sets, and its own tests check them.
	options+=(--ignore-encoding)
	# Its NOPERM says "a channel" and "a key". These tests create users for later ones, so they must run.
	sed -i -E 's/(NOPERM\*(channel|key))s/\1/' "$tests"/tests/unit/{acl,acl-v2}.tcl
fi
# The runner asks these programs for their versions, although it does not use them.
mkdir -p "$tests/src"
for program in redis-cli redis-server redis-benchmark; do
	ln -sf "$(PATH=$REDIS_TREE/src:$PATH command -v $program || echo /bin/false)" "$tests/src/$program"
done

go build -o "$work/redoubt" ./cmd/redoubt
port=${PORT:-7401}
if [ "${COLD:-}" ]; then
	members=n0=127.0.0.1:$port,n1=127.0.0.1:$((port + 1)),n2=127.0.0.1:$((port + 2))
	for i in 0 1 2; do
		"$work/redoubt" chaos cold-node --id n$i --addr 127.0.0.1:$((port + i)) --cluster $members \
			--data-dir "$work/n$i" >>"$work/cluster.log" 2>&1 &
	done
else
	"$work/redoubt" dev --nodes 3 --port $port --data-dir "$work/data" >"$work/cluster.log" 2>&1 &
fi
for _ in {1..60}; do
	"$work/redoubt" status --addr 127.0.0.1:$port >/dev/null 2>&1 && ready=yes && break
	sleep 1
done
[ "${ready:-}" ] || {
	cat "$work/cluster.log" >&2
	exit 1
}
role=leader
[ "${VIA:-leader}" = leader ] || role=follower
until redis-cli -p $port info raft | grep -q "^raft_role:$role"; do
	port=$((port + 1))
done
echo "tests of Redis $version, through the $role on port $port"

# Run each unit separately, so that a failure does not stop the others.
failed=0
for unit in "${units[@]}"; do
	redis-cli -p $port acl deluser bob >/dev/null # several units create this user and leave it behind
	policy=noeviction
	[ "$unit" != unit/introspection-2 ] || policy=volatile-lru # OBJECT IDLETIME needs it
	redis-cli -p $port config set maxmemory auto maxmemory-policy $policy >/dev/null
	(cd "$tests" && ./runtest --host 127.0.0.1 --port $port --baseport $((port + 100)) "${options[@]}" \
		--skipfile "$work/skipped" --single "$unit" \
		--tags "-needs:debug -needs:repl -needs:save -needs:reset -needs:pfdebug") ||
		failed=$((failed + 1))
done
echo "$failed of ${#units[@]} units failed"
[ $failed -eq 0 ]
