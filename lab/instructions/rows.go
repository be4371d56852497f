package main

import (
	"math/rand/v2"
	"slices"
	"strings"

	"redoubt/lab/traffic"
)

func row(name string, keys, requests, pipeline int, request string, fill ...string) traffic.Load {
	return traffic.Load{Name: name, Fill: fill, Request: request, Keys: keys, Requests: requests, Pipeline: pipeline}
}

// A row counts the leader, which has the clients. One with this prefix counts a node that plays the effects.
const followerPrefix = "follower/"

func rows() []traffic.Load {
	all := rowsOfCommands()
	ofFollowers := []string{"SET", "SET-alone", "INCR", "HSET-small", "LMOVE", "BullMQ-job", "HSET-indexed"}
	for _, l := range rowsOfCommands() {
		if slices.Contains(ofFollowers, l.Name) {
			l.Name = followerPrefix + l.Name
			all = append(all, l)
		}
	}
	return all
}

// rowsOfCommands are small, because valgrind is slow. The numbers are keys, requests and the depth of the pipeline.
func rowsOfCommands() []traffic.Load {
	users := "hset|user:{i}" + traffic.Fields("{24}")
	const documents = "json.set|doc:{i}|$|" + traffic.Document
	const index = "ft.create|products|prefix|1|product:|schema|title|text|kind|tag|price|numeric"
	const product = "|title|word{n2} word{n2} and word{n}|kind|kind{n2}|price|{n}"
	return []traffic.Load{
		row("GET", 1500, 640, 32, "get|item:{r}", "mset||item:{i}|{64}"),
		row("SET", 1500, 640, 32, "set|item:{r}|{64}", "mset||item:{i}|{64}"),
		row("INCR", 1500, 640, 32, "incr|visits:{r}", "mset||visits:{i}|10"),
		row("MGET", 1500, 96, 8, "mget"+strings.Repeat("|item:{r}", 16), "mset||item:{i}|{80}"),
		row("MSET", 1500, 96, 8, "mset"+strings.Repeat("|item:{r}|{80}", 8), "mset||item:{i}|{80}"),
		row("SET-long", 100, 160, 8, "set|page:{r}|{5000}", "mset||page:{i}|{5000}"),
		row("HSET-small", 150, 640, 32, "hset|user:{r}|name6|{24}", users),
		row("HGETALL", 150, 320, 32, "hgetall|user:{r}", users),
		row("HINCRBY-large", 1500, 640, 32, "hincrby|counts|{r}|3", "hset|counts||{i}|10"),
		row("LPUSH", 400, 640, 32, "lpush|jobs|{400}", "rpush|jobs||{400}"),
		row("LMOVE", 1200, 480, 32, "lmove|jobs|jobs|left|right", "rpush|jobs||{i}{250}"),
		row("LRANGE", 600, 96, 8, "lrange|feed|0|79", "rpush|feed||post:{i}"),
		row("SISMEMBER", 1500, 640, 32, "sismember|seen|id:{r}", "sadd|seen||id:{i}"),
		row("SINTERCARD", 1600, 8, 1, "sintercard|2|tag:0|tag:1", "sadd|tag:{half}||id:{r}"),
		row("ZINCRBY", 1500, 640, 32, "zincrby|board|2|player:{r}", "zadd|board||{half}|player:{i}"),
		row("ZREVRANK", 1500, 640, 32, "zrevrank|board|player:{r}", "zadd|board||{n}|player:{i}"),
		row("XRANGE", 200, 48, 8, "xrange|log|-|+|count|40", "xadd|log|{id}|user|{i}|action|login"),
		row("PFADD", 1000, 640, 32, "pfadd|unique|guest:{r}",
			"config|set|hll-sparse-max-bytes|100", "pfadd|unique||{i}"),
		row("SETBIT", 40, 320, 32, "setbit|flags|{n}{n2}{n2}3|1", "setbit|flags|4099999|1"),
		row("GEOSEARCH", 1200, 16, 1, "geosearch|shops|fromlonlat|2.4|48.6|byradius|10|km|asc|count|8",
			"geoadd|shops||2.{n2}{n2}|48.{n2}{n2}|shop:{i}"),
		row("Lua-empty", 1, 320, 32, "eval|return 1|0"),
		row("Lua-limiter", 100, 160, 8, "eval|"+traffic.Limiter+"|1|rate:{r}|{n}"),
		row("Lua-JSON", 100, 160, 8, "eval|"+traffic.Recode+"|1|doc:{r}|"+traffic.Document),
		row("SCAN", 1000, 48, 1, "scan|0|match|item:*7|count|80", "mset||item:{i}|x"),
		row("GET-alone", 500, 200, 1, "get|item:{r}", "mset||item:{i}|{64}"),
		row("SET-alone", 500, 200, 1, "set|item:{r}|{64}", "mset||item:{i}|{64}"),
		row("MULTI", 150, 160, 8,
			"multi&&hset|user:{r}|name6|{24}&&incr|visits:{r}&&expire|user:{r}|900&&lpush|seen|{r}&&exec", users),
		row("BullMQ-job", 50, 48, 4, jobRequest(), jobFill()...),
		row("JSON.SET", 150, 160, 8, "json.set|doc:{r}|$.at.x|{n}", documents),
		row("JSON.GET", 150, 160, 8, "json.get|doc:{r}|$.list[1]", documents),
		row("HSET-indexed", 400, 96, 8, "hset|product:{r}"+product, index, "hset|product:{i}"+product),
		row("FT.SEARCH", 400, 48, 1, "ft.search|products|word{n2} @price:[50 350]", index, "hset|product:{i}"+product),
		row("BF.ADD", 1500, 640, 32, "bf.add|seen|id:{i}", "bf.reserve|seen|0.01|100000", "bf.madd|seen||old:{i}"),
		row("TS.ADD", 1500, 640, 32, "ts.add|load|2{i}000|{n2}.{n2}",
			"ts.create|load|labels|host|a", "ts.madd||load|1{i}000|{n2}.{n2}"),
	}
}

// pipelinesOf returns what runs before the measurement, and what is measured. It is the same in each call.
func pipelinesOf(l *traffic.Load) (before, measured [][]traffic.Command) {
	random := rand.New(rand.NewPCG(1, 2))
	// With less data than the ballast, the Store does not prefetch.
	start := traffic.Load{Fill: []string{"flushall|sync", "setrange|ballast|2000000|x"}}
	before = slices.Collect(slices.Chunk(append(start.FillCommands(random), l.FillCommands(random)...), 8))
	warmUp := l.Requests / 2
	return append(before, l.Pipelines(0, warmUp, random)...), l.Pipelines(warmUp, l.Requests, random)
}
