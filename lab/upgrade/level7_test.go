package upgrade

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/resp"
)

// level7Data have the forms of command level 7. The golden data have them, so only add to this list. The Lua code of
// fill runs before a snapshot, and that of change after it. No read depends on the time, or on a choice among equals.
var level7Data = []struct {
	fill, change string
	reads        []string
}{
	{
		"r('ts.create','series','retention',2e6,'duplicate_policy','last','labels','room','hall') " +
			"for _,kind in ipairs{'twa','var.p'} do " +
			"r('ts.create',kind) r('ts.createrule','series',kind,'aggregation',kind,9e6) end " +
			"for i=1,12000 do r('ts.add','series',i*1000,i%70/(i%500==0 and 7 or 10)) end",
		"r('ts.add','series',11000500,3) r('ts.del','twa',0,0)",
		[]string{"TS.RANGE series - +", "TS.RANGE twa - + LATEST", "TS.RANGE var.p - + LATEST", "TS.QUERYINDEX room=hall"},
	},
	{
		"for _,q in ipairs{'q8','noquant','bin'} do for i=1,2000 do " +
			"r('vadd',q,'values',3,i%13-6,i%17-8,i,'e'..i,q,'setattr','{\"n\":'..i..'}') end end " +
			"r('vadd','reduced','reduce',2,'values',3,1,2,3,'e')",
		"for _,q in ipairs{'q8','noquant','bin'} do r('vrem',q,'e7') r('vadd',q,'values',3,9,9,-1,'new',q) end",
		[]string{
			"VRANGE q8 - +", "VEMB q8 e9", "VEMB noquant e9", "VEMB bin e9", "VEMB reduced e", "VGETATTR bin e9",
			"VSIM q8 VALUES 3 9 9 -1 COUNT 1", "VSIM noquant VALUES 3 9 9 -1 COUNT 1", "VSIM bin ELE e9 FILTER .n==8",
		},
	},
	{
		"for i=1,1000 do r('ft.sugadd','suggestions','word'..i,i,'payload',text(i,20)) end",
		"r('ft.sugdel','suggestions','word999')",
		[]string{"FT.SUGGET suggestions word9 WITHPAYLOADS", "FT.SUGLEN suggestions"},
	},
	{
		"for i=1,300 do r('xadd','messages','idmp','p'..i%3,i,'*','f',i) end r('xgroup','create','messages','g',0) " +
			"r('xnack','messages','g','fail','ids',1,r('xrange','messages','-','+')[1][1],'force')",
		"r('xcfgset','messages','idmp-maxsize',50) r('xadd','messages','idmpauto','q','*','f','last')",
		[]string{"XRANGE messages - +", "XPENDING messages g"},
	},
	{
		"r('ft.create','places','prefix',1,'place:','schema','name','text','area','geoshape','flat'," +
			"'v','vector','hnsw',6,'type','int8','dim',2,'distance_metric','l2') " +
			"r('ft.synupdate','places','g','hall','room') r('ft.dictadd','words','hall') " +
			"for i=0,2999 do r('hset','place:'..i,'name','hall—東京 n'..i,'area','POINT('..i..' 1)'," +
			"'v',string.char(48+i%60,48+math.floor(i/60))) end",
		"r('del','place:3') r('hset','place:4','name','大阪') r('ft.dictadd','words','room')",
		[]string{
			"FT.SEARCH places room\t東京 LIMIT 0 0", "FT.SEARCH places 大阪 NOCONTENT", "FT.DICTDUMP words",
			"FT.SEARCH places *=>[KNN\t1\t@v\t$q] NOCONTENT PARAMS 2 q AB DIALECT 2",
			"FT.SEARCH places @area:[WITHIN\t$q] NOCONTENT PARAMS 2 q POLYGON((2.5\t0,4.5\t0,4.5\t2,2.5\t2,2.5\t0)) DIALECT 3",
		},
	},
}

func fillLevel7(t *testing.T, addr string) {
	t.Helper()
	for _, d := range level7Data {
		runOn(t, addr, "", d.fill)
	}
}

func changeLevel7(t *testing.T, addr string) {
	t.Helper()
	for _, d := range level7Data {
		runOn(t, addr, "", d.change)
	}
}

// readLevel7 returns a line for each read, with the beginning of its reply and a checksum.
func readLevel7(t *testing.T, addr string) (lines []string) {
	t.Helper()
	for _, d := range level7Data {
		for _, read := range d.reads {
			reply := ask(t, addr, read)
			sum := sha256.Sum256([]byte(reply))
			lines = append(lines, fmt.Sprintf("%s: %.60q, %d bytes, %x", read, reply, len(reply), sum[:8]))
		}
	}
	return lines
}

// The pages ask for the leader last, but an election may choose a new node at any time.
func TestUpgradeWithANewLeaderFirst(t *testing.T) {
	from := releaseOf(t, "0.4.0")
	released := from.build(t)
	r := start(t, released, from.level())
	nodes, clients := r.cluster.Nodes, r.startLoad()
	lead := func(i int) {
		await.Until(t, nodes[i].ID+" leads", func() bool {
			leader, err := r.cluster.AwaitLeader(r.ctx)
			r.must(err)
			if leader != nodes[i] {
				ask(t, leader.Addr, "REDOUBT TRANSFER "+nodes[i].ID)
			}
			return leader == nodes[i]
		})
	}
	r.replace(nodes[0], present)
	lead(0)
	addTypes(t, nodes[1].Addr)
	changeShapes(t, nodes[2].Addr)
	r.runScripts(released)
	r.replies = readAll(t, nodes[0].Addr)
	c, err := nodes[0].Dial(patience)
	r.must(err)
	defer c.Close()
	for _, write := range []string{"TS.ADD k 1 1", "VADD k VALUES 1 1 e", "FT.SUGADD k a 1", "XADD k IDMP p i * f v"} {
		if v, err := c.Do(strings.Fields(write)...); err != nil || v.Str != resp.ErrLevel {
			t.Errorf("below its level, %s has the reply %v, %v", write, v, err)
		}
	}
	lead(1) // the release must be able to go on with all that the new leader has written
	r.replace(nodes[1], released)
	lead(0)
	r.replace(nodes[1], present)
	r.replace(nodes[2], present)

	r.awaitLevel(fsm.HighestLevel)
	ask(t, nodes[0].Addr, "CONFIG SET script-max-memory 64mb script-max-steps 200000000")
	fillLevel7(t, nodes[1].Addr)
	r.saveAll()
	changeLevel7(t, nodes[2].Addr)
	r.replies = readAll(t, nodes[0].Addr)
	r.replace(nodes[0], present)
	clients.end(t)
	r.must(r.cluster.AwaitEqualState(r.ctx))
	r.wantNoProblems()
}
