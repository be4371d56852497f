package main

import "redoubt/fsm/script"

// These scripts make the calls that MONITOR shows for one job of BullMQ 6: one adds it, and one finishes a job and
// takes the next. BullMQ's own scripts would make the gate depend on Node.js. `redoubt bench apps` runs them.
const (
	addJob = `
local q, options = KEYS[1], cmsgpack.unpack(ARGV[2])
local id = redis.call('incr', q..'id')
local most = redis.call('hget', q..'meta', 'opts.maxLenEvents')
redis.call('hmset', q..id, 'name', 'letter', 'data', ARGV[1], 'opts', cjson.encode(options), 'timestamp', ARGV[3],
  'delay', 0, 'priority', 0)
redis.call('xadd', q..'events', '*', 'event', 'added', 'jobId', id, 'name', 'letter')
redis.call('hmget', q..'meta', 'paused', 'concurrency')
redis.call('lpush', q..'wait', id)
redis.call('zadd', q..'marker', 0, '0')
redis.call('xadd', q..'events', 'maxlen', '~', most, '*', 'event', 'waiting', 'jobId', id)
return id`

	finishJob = `
local q, id, options, now = KEYS[1], tostring(ARGV[1] + 1), cmsgpack.unpack(ARGV[2]), ARGV[3]
assert(redis.call('exists', q..id) == 1)
redis.call('scard', q..id..':dependencies')
redis.call('zcard', q..id..':unsuccessful')
redis.call('get', q..id..':lock')
redis.call('del', q..id..':lock')
redis.call('srem', q..'stalled', id)
redis.call('hmget', q..id, 'parentKey', 'parent', 'deid')
redis.call('lrem', q..'active', -1, id)
redis.call('xtrim', q..'events', 'maxlen', '~', redis.call('hget', q..'meta', 'opts.maxLenEvents'))
redis.call('hincrby', q..id, 'atm', 1)
redis.call('zadd', q..'completed', now, id)
redis.call('hset', q..id, 'returnvalue', 'null', 'finishedOn', now)
redis.call('xadd', q..'events', '*', 'event', 'completed', 'jobId', id, 'returnvalue', 'null', 'prev', 'active')
redis.call('hmget', q..'meta', 'paused', 'concurrency', 'max', 'duration')
redis.call('zrangebyscore', q..'delayed', 0, now * 4096, 'limit', 0, 1000)
id = redis.call('rpoplpush', q..'wait', q..'active')
redis.call('set', q..id..':lock', 'the token of a worker:'..id, 'px', 30000)
redis.call('xadd', q..'events', '*', 'event', 'active', 'jobId', id, 'prev', 'waiting')
redis.call('hmset', q..id, 'processedOn', now)
redis.call('hincrby', q..id, 'ats', 1)
redis.call('zadd', q..'marker', 0, '0')
return {redis.call('hgetall', q..id), id, options.attempts}`
)

// jobTail has the options of a job in MessagePack, and the time.
const jobTail = "|\x81\xa8attempts\x00|17000{i}"

func addJobText() string {
	return "evalsha|" + script.SHA1([]byte(addJob)) + `|1|bull:mail:|{"to":"{16}","subject":"{40}"}` + jobTail
}

func jobFill() []string {
	return []string{
		"script|load|" + addJob, "script|load|" + finishJob, "hset|bull:mail:meta|opts.maxLenEvents|10000",
		addJobText(), "rpoplpush|bull:mail:wait|bull:mail:active",
	}
}

func jobRequest() string {
	return addJobText() + "&&evalsha|" + script.SHA1([]byte(finishJob)) + "|1|bull:mail:|{i}" + jobTail
}
