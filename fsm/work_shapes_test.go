package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"redoubt/fsm/command"
	"redoubt/fsm/syntax"
)

// shape is a state in which some commands have much work. Its value is under the keys k and l.
type shape struct {
	name, groups string // groups: of the commands that are tried, besides the generic ones
	fill         string // Lua. It may use n, the text long, and r for redis.call
	lines        string // commands that the generator does not find, separated by commas
}

const (
	addEntries = "for i=1,n do r('xadd','k',i,'a','b') end r('xgroup','create','k','g1',0) "
	readAll    = "r('xreadgroup','group','g1','c1','streams','k','>') "
	ofStreams  = "XAUTOCLAIM k g1 c2 3600000 0 COUNT 1000000,XAUTOCLAIM k g1 c2 0 0 COUNT 1000000,XREADGROUP GROUP g1 c1 STREAMS k 0," +
		"XREADGROUP GROUP g1 c1 STREAMS k >,XPENDING k g1,XPENDING k g1 - + 1000000,XINFO STREAM k FULL COUNT 0,XRANGE k - +,XREVRANGE k + -," +
		"XGROUP DELCONSUMER k g1 c1,XGROUP DESTROY k g1,XTRIM k MINID ~ 999999 LIMIT 0,XTRIM k MAXLEN 0 ACKED,XTRIM k MAXLEN 0 DELREF," +
		"XDELEX k DELREF IDS 3 1 2 3,XREADGROUP GROUP g1 c2 CLAIM 0 STREAMS k >,XREADGROUP GROUP g1 c2 COUNT 1 CLAIM 3600000 STREAMS k >"
	ofLists = "LRANGE k 0 -1,SORT k ALPHA,SORT k BY * GET * GET x STORE m,LREM k 0 a"
	ofZsets = "ZRANGE k 0 -1 WITHSCORES,ZRANGESTORE m k 0 -1,ZREMRANGEBYRANK k 1 -2,ZLEXCOUNT k [a [b,GEOSEARCH k FROMLONLAT 13 38 BYRADIUS 9000 km ASC WITHCOORD WITHDIST"
)

var shapes = []shape{
	{"nothing", "all", "", "SETRANGE k 500000000 x,SETBIT k 4000000000 1"},
	{"long string", "string bitmap hyperloglog server", "r('set','k',string.rep(long,8))", ""},
	{"zeros", "string bitmap", "r('setrange','k',#long*30,'x')", ""},
	{"string", "string", "r('set','k',string.rep('ab',n/20))", ""},
	{"huge number", "string", "r('set','k','1e4900')", "INCRBYFLOAT k 1e-4900,INCRBYFLOAT m 1e-4900"},
	{"sparse HyperLogLog", "hyperloglog", "for i=1,1000 do r('pfadd','k',i) end", "PFMERGE m k"},
	{"dense HyperLogLog", "hyperloglog", "for i=1,3000 do r('pfadd','k',i) end", ""},
	{"many keys", "server cluster", "for i=1,n do r('set','{k}'..i,i) end", "CLUSTER COUNTKEYSINSLOT 7629"},
	{"long keys", "server cluster", "for i=1,4 do r('set',long..i,i) end", ""},
	{"packed list", "list", "for i=1,300 do r('rpush','k','a') end", ofLists},
	{"many elements", "list", "for i=1,n do r('rpush','k',i%2==0 and 'a' or i) end", ofLists},
	{"long elements", "list", "for i=1,4 do r('rpush','k',long) end", ofLists},
	{"packed hash", "hash", "for i=1,150 do r('hset','k',i,1) end", ""},
	{"many fields", "hash", "for i=1,n do r('hset','k',i,i) r('hexpire','k',9000,'fields',1,i) end", ""},
	{"long fields", "hash", "for i=1,3 do r('hset','k',long..i,1,i,long) end", ""},
	{"packed set", "set sorted-set", "for i=1,200 do r('sadd','k',i) end", ""},
	{"many members", "set sorted-set", "for i=1,n do r('sadd','k',i) end", ""},
	{"long members", "set sorted-set", "for i=1,4 do r('sadd','k',long..i) end", ""},
	{"packed scores", "sorted-set geo", "for i=1,60 do r('zadd','k',i/7*1e-300,i) end", ofZsets},
	{"many scores", "sorted-set geo", "for i=1,n do r('geoadd','k',13+i/n,38,i) end", ofZsets},
	{"long scored members", "sorted-set geo", "for i=1,8 do r('geoadd','k',13,38,long..i) end", ofZsets},
	{"many entries", "stream", addEntries, ofStreams},
	{"many pending entries", "stream", addEntries + readAll, ofStreams},
	{"many consumers", "stream", addEntries + "for i=1,n do r('xreadgroup','group','g1','c'..i,'count',1,'streams','k','>') end", ofStreams},
	{"many groups", "stream", "for i=1,n do r('xgroup','create','k','g'..i,0,'mkstream') end", ofStreams},
	{"many entries and groups", "", addEntries + "for i=2,n/10 do r('xgroup','create','k','g'..i,'$') end" + " " + readAll, ofStreams},
	{"long consumer", "stream", "n=4 " + addEntries + "r('xreadgroup','group','g1',long,'streams','k','>')", ofStreams},
	{"wide entries", "stream", "local t={} for i=1,4000 do t[i]='' end for i=1,4 do r('xadd','k',i,unpack(t)) end r('xgroup','create','k','g1',0)" + readAll, ofStreams},
	{"waiters", "server", "", "SWAPDB 0 1"},
	{"functions", "scripting", "", "FUNCTION DELETE l1"},
}

// store returns a store with this shape. Its collections have n items, and its texts 20×n bytes.
func (sh *shape) store(level uint64, n int) *Store {
	s := newest(Config{})
	s.level = level
	apply := func(c Command) {
		if reply := s.Apply(s.Index()+1, entryOf(1000, 1, c), nil); len(reply) > 0 && reply[0] == '-' {
			panic(sh.name + ": " + string(reply))
		}
	}
	apply(commandIn(0, "EVAL", fmt.Sprintf("local r,n,long=redis.call,%d,string.rep('a',%d) %s r('copy','k','l')", n, 20*n, sh.fill), "0"))
	for i := range n / 100 {
		switch sh.name {
		case "waiters":
			words := []string{"BLPOP"}
			for j := range 100 {
				words = append(words, fmt.Sprint(i, " ", j))
			}
			c := commandIn(0, append(words, "0")...)
			c.Waiting = &Waiting{}
			apply(c)
		case "functions":
			name := "l" + strconv.Itoa(i)
			apply(commandIn(0, "FUNCTION", "LOAD", library(name, "for i=1,100 do redis.register_function('"+name+"_'..i, function() end) end ")))
		}
	}
	return s
}

// commands generates tries commands of each form for this shape. In most of them, one argument is
// extreme, or the last arguments are repeated many times.
func (sh *shape) commands(n, tries int) (all []Command) {
	random := rand.New(rand.NewPCG(1, 1))
	g := generatorOfShapes(random)
	extremes := []string{strconv.Itoa(n), strconv.Itoa(-n / 100), strings.Repeat("1", 900), "*" + strings.Repeat("a", 30) + "b", "1e-310"}
	for _, form := range command.Forms() {
		if form.Group != "generic" && sh.groups != "all" && !slices.Contains(strings.Fields(sh.groups), form.Group) {
			continue
		}
		for try := range tries {
			args := g.Make(&form)
			switch try % 4 {
			case 1, 2:
				args[random.IntN(len(args))] = []byte(extremes[random.IntN(len(extremes))])
			case 3:
				args = append(args, slices.Repeat(args[max(0, len(args)-1-random.IntN(4)):], 20)...)
			}
			if spec, text := command.Resolve(args); text == "" && spec.Class != command.Session {
				all = append(all, Command{Proto: 2, Spec: spec, Args: args})
			}
		}
	}
	for line := range strings.FieldsFuncSeq(sh.lines, func(r rune) bool { return r == ',' }) {
		all = append(all, commandIn(0, strings.Fields(line)...))
	}
	return all
}

func generatorOfShapes(random *rand.Rand) *syntax.Generator {
	return syntax.NewGenerator(random, syntax.Config{
		Forms: command.Forms(), Keys: []string{"k", "l"}, Databases: 2,
		Value: func() string { return "a" }, DurationMs: func() int64 { return 9000 }, MomentMs: func() int64 { return 9000 },
	})
}
