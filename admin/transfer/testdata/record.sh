#!/usr/bin/env bash
# Records the volume of a real server for TestRecordedVolumes: record.sh NAME PROGRAM [FLAG…]
# The volume has an RDB file, and an AOF with a rewrite in its middle.
set -euo pipefail

dir=$(cd "$(dirname "$0")" && pwd)/$1
socket=$(mktemp -u)
mkdir "$dir"
"$2" --port 0 --unixsocket "$socket" --dir "$dir" --appendonly yes "${@:3}" >/dev/null &
send() { redis-cli -s "$socket" "$@"; }
until send PING 2>/dev/null | grep -q PONG; do sleep 0.1; done

send >/dev/null <<'END'
SET string old
RPUSH list a b c
SADD set 1 2 3
ZADD zset 1.5 a 2 b
HSET hash f v
PFADD hll a b
XADD stream 1-1 f v
XADD stream 2-1 f w
XGROUP CREATE stream g 0
XREADGROUP GROUP g c COUNT 1 STREAMS stream >
SET saved 1 PX 2000
SET gone 1 PX 2000
BGREWRITEAOF
END
until send INFO persistence | grep -q aof_rewrite_in_progress:0; do sleep 0.1; done
send >/dev/null <<'END'
PERSIST saved
INCR gone
SET string new EX 3000000000
BLPOP list 0
INCRBYFLOAT float 0.5
PFCOUNT hll
XREADGROUP GROUP g d STREAMS stream >
XACK stream g 1-1
EVAL "redis.call('SREM', 'set', 1) redis.call('HSET', 'hash', 'g', 'w')" 0
FUNCTION LOAD "#!lua name=l\nredis.register_function('f', function() return 7 end)"
MULTI
SELECT 9
INCR counter
INCR counter
EXEC
SHUTDOWN SAVE
END
wait
