package traffic

import (
	"fmt"
	"strings"
)

// Limiter is a script that allows 40 requests in a window. It takes a key and the time.
const Limiter = "redis.call('zremrangebyscore',KEYS[1],'-inf',ARGV[1]-90) local used=redis.call('zcard',KEYS[1]) " +
	"if used<40 then redis.call('zadd',KEYS[1],ARGV[1],ARGV[1]) end redis.call('expire',KEYS[1],900) return used"

// Recode is a script that changes a Document and stores it as a string.
const Recode = "local v=cjson.decode(ARGV[1]) v.id=v.id*2 return redis.call('set',KEYS[1],cjson.encode(v))"

// Document is a small text of JSON.
const Document = `{"id":7,"title":"two words","list":[1,2,3,4],"at":{"x":0.25,"ok":false}}`

// Fields returns the words of ten fields of a hash, name0 to name9.
func Fields(value string) string {
	var b strings.Builder
	for i := range 10 {
		fmt.Fprintf(&b, "|name%d|%s", i, value)
	}
	return b.String()
}
