package fsm

import "testing"

// A full cache of Redis must fit after a swap. redisBytes is the used_memory of Redis 8.6 for one such key.
func TestSmallCollectionsTakeLittleMoreMemoryThanInRedis(t *testing.T) {
	for _, test := range []struct {
		loop       string
		redisBytes int64
	}{
		{"for i = 0, 9 do r('hset', k, i, i*7919) end", 131},
		{"for i = 0, 99 do r('hset', k, 'field'..i, i*7919 % 1e5) end", 1588},
		{"for i = 0, 99 do r('zadd', k, i, i) end", 502},
		{"for i = 0, 99 do r('zadd', k, 17e11 + i*7919, 'member:'..i) end", 2612},
		{"for i = 0, 99 do r('rpush', k, i) end", 250},
		{"for i = 0, 99 do r('rpush', k, 17e11 + i*7919) end", 1082},
		{"for i = 0, 199 do r('sadd', k, i*7919 % 3e4) end", 499},
		{"for i = 0, 499 do r('sadd', k, i*7919 % 3e4) end", 1082},
	} {
		s := newest(Config{})
		applyAlone(s, commandIn(0, "EVAL", "local r, k = redis.call, KEYS[1] "+test.loop, "1", "key:00000001"))
		if got := s.space.Bytes(); got == 0 || got > test.redisBytes*3/2 {
			t.Errorf("%s takes %d bytes, and %d in Redis", test.loop, got, test.redisBytes)
		}
	}
}
