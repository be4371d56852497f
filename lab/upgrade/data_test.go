package upgrade

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"redoubt/resp"
)

// data are writes of all types, and reads whose replies must be the same in all versions.
var data = []struct{ write, read string }{
	{"SET string value", "GET string"},
	{"SET expiring value PXAT 4102444800000", "PEXPIRETIME expiring"},
	{"SETRANGE long 200000 end", "STRLEN long"},
	{"INCRBYFLOAT float 3.14", "GET float"},
	{"SETBIT bits 1000 1", "BITCOUNT bits"},
	{"RPUSH list a b c 1 2 3", "LRANGE list 0 -1"},
	{"HSET hash a 1 b 2", "HMGET hash a b"},
	{"HPEXPIREAT hash 4102444800000 FIELDS 1 a", "HPEXPIRETIME hash FIELDS 1 a"},
	{"SADD set 1 2 3", "SMISMEMBER set 1 2 4"},
	{"ZADD zset 1 a 2.5 b -inf c", "ZRANGE zset 0 -1 WITHSCORES"},
	{"GEOADD places 13.361389 38.115556 Palermo 15.087269 37.502669 Catania", "GEODIST places Palermo Catania"},
	{"XADD stream 1-1 field value", "XRANGE stream - +"},
	{"XGROUP CREATE stream group 0", "XINFO GROUPS stream"},
	{"PFADD visitors a b c", "PFCOUNT visitors"},
	{"EVAL return(redis.call('SET','{s}cript',ARGV[1])) 0 1", "GET {s}cript"},
	{"SCRIPT LOAD return(ARGV[1])", "EVALSHA_RO c5bb426fae3cfbe52508dff16057f911d4eaa1df 0 x"},
	{"ACL SETUSER app on skip-sanitize-payload >secret ~app:* +@read", "ACL GETUSER app"},
	{"CONFIG SET hash-max-listpack-entries 100", "CONFIG GET hash-max-listpack-entries"},
}

// typeData need command level 5.
var typeData = []struct{ write, read string }{
	{`JSON.SET doc:1 $ {"tag":"red","body":"running","v":[1,2]}`, "JSON.GET doc:1"},
	{"FT.CREATE docs ON JSON PREFIX 1 doc: SCHEMA $.tag AS tag TAG $.body AS body TEXT " +
		"$.v AS v VECTOR HNSW 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2", "FT.SEARCH docs runs NOCONTENT WITHSCORES"},
	{`JSON.SET doc:2 $ {"tag":"blue","v":[97,99],"long":"` + strings.Repeat("x", 50_000) + `"}`,
		"JSON.STRLEN doc:2 $.long"},
	{"FT.ALIASADD alias docs", "FT.SEARCH alias @v:[VECTOR_RANGE\t9\t$q] NOCONTENT PARAMS 2 q ab DIALECT 2"},
	{"BF.INSERT bloom CAPACITY 50000 ITEMS a b", "BF.MEXISTS bloom a b c"},
	{"CF.INSERT cuckoo CAPACITY 50000 ITEMS a a b", "CF.COUNT cuckoo a"},
	{"CMS.INITBYDIM sketch 2000 5", "CMS.INFO sketch"},
	{"CMS.INCRBY sketch a 7", "CMS.QUERY sketch a b"},
	{"TOPK.RESERVE top 2", "TOPK.INFO top"},
	{"TOPK.ADD top a a b", "TOPK.LIST top WITHCOUNT"},
	{"TDIGEST.CREATE digest", "TYPE digest"},
	{"TDIGEST.ADD digest 1 2 3 40", "TDIGEST.QUANTILE digest 0.5 1"},
}

func addTypes(t *testing.T, addr string) {
	t.Helper()
	for _, d := range typeData {
		ask(t, addr, d.write)
	}
}

// begin writes the data and the shapes, and returns the replies to the reads.
func begin(t *testing.T, addr string) (replies []string) {
	t.Helper()
	for _, d := range data {
		ask(t, addr, d.write)
	}
	fillShapes(t, addr)
	return readAll(t, addr)
}

func readAll(t *testing.T, addr string) (replies []string) {
	t.Helper()
	all := data
	if ask(t, addr, "EXISTS doc:1") == "1" {
		all = slices.Concat(data, typeData)
	}
	for _, d := range all {
		replies = append(replies, fmt.Sprintf("%s: %q", d.read, ask(t, addr, d.read)))
	}
	if ask(t, addr, "EXISTS series") == "1" {
		replies = append(replies, readLevel7(t, addr)...)
	}
	return append(replies, readShapes(t, addr)...)
}

// check compares the current replies of a node with earlier ones of readAll.
func check(t *testing.T, addr string, replies []string) {
	t.Helper()
	now := readAll(t, addr)
	for _, before := range replies {
		if !slices.Contains(now, before) {
			t.Errorf("%s no longer replies %s", addr, before)
		}
	}
}

func ask(t *testing.T, addr, command string) string {
	t.Helper()
	return call(t, addr, strings.Split(command, " ")...)
}

func call(t *testing.T, addr string, command ...string) string {
	t.Helper()
	c, err := resp.Dial(addr, patience)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	v, err := c.Do(command...)
	if err == nil {
		err = v.Err()
	}
	if err != nil {
		t.Fatalf("%.200s at %s: %v", command, addr, err)
	}
	return v.String()
}
