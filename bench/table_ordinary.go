package bench

import (
	"bufio"
	"context"
	"fmt"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"redoubt/lab/traffic"
	"redoubt/resp"
)

// ordinaryLoads are the rows of RunApps that make its one figure. The numbers are the usual keys, bytes of a value,
// requests in a second of --duration, and depth of the pipeline.
func ordinaryLoads() []traffic.Load {
	load := func(name string, keys, valueBytes, requests, pipeline int, request string, fill ...string) traffic.Load {
		return traffic.Load{
			Name: name, Fill: fill, Request: request,
			Keys: keys, ValueBytes: valueBytes, Requests: requests, Pipeline: pipeline,
		}
	}
	const items = "mset||item:{i}|{v}"
	users := "hset|user:{i}" + traffic.Fields("{v}")
	return []traffic.Load{
		load("INCR", 80_000, 0, 200_000, 20, "incr|item:{r}", "mset||item:{i}|10"),
		load("MGET", 120_000, 80, 30_000, 5, "mget"+strings.Repeat("|item:{r}", 16), items),
		load("MSET", 120_000, 80, 30_000, 5, "mset"+strings.Repeat("|item:{r}|{v}", 8), items),
		load("SET-long", 12_000, 5000, 40_000, 3, "set|item:{r}|{v}", items),
		load("HSET-small", 12_000, 30, 150_000, 20, "hset|user:{r}|name6|{r}", users),
		load("HGETALL", 12_000, 30, 100_000, 20, "hgetall|user:{r}", users),
		load("HINCRBY-large", 150_000, 0, 150_000, 20, "hincrby|counts|{r}|3", "hset|counts||{i}|10"),
		load("LPUSH", 0, 400, 100_000, 20, "lpush|jobs|{v}"),
		load("LMOVE", 15_000, 250, 120_000, 20, "lmove|jobs|jobs|left|right", "rpush|jobs||{i}{v}"),
		load("LRANGE", 600, 0, 25_000, 5, "lrange|feed|0|79", "rpush|feed||post:{i}"),
		load("SISMEMBER", 400_000, 0, 250_000, 20, "sismember|seen|id:{r}", "sadd|seen||id:{r}"), // 63 % are there
		load("SINTERCARD", 4000, 0, 1500, 1, "sintercard|2|tag:0|tag:1", "sadd|tag:{half}||id:{n}"),
		load("ZINCRBY", 60_000, 0, 100_000, 20, "zincrby|board|2|p{r}", "zadd|board||{half}|p{i}"),
		load("ZREVRANK", 60_000, 0, 150_000, 20, "zrevrank|board|p{r}", "zadd|board||{n2}{n2}|p{i}"),
		load("XRANGE", 600, 0, 8000, 5, "xrange|log|-|+|count|40", "xadd|log|{id}|user|{i}|action|login"),
		load("PFADD", 60_000, 0, 150_000, 20, "pfadd|unique|guest:{n}{n2}", "pfadd|unique||{i}"),
		load("Lua-SETBIT", 8_000_000, 0, 80_000, 20, "eval|return redis.call('setbit',KEYS[1],ARGV[1],1)|1|flags|{n}"),
		load("GEOSEARCH", 12_000, 0, 4000, 1, "geosearch|shops|fromlonlat|2.4|48.6|byradius|4|km|asc|count|8",
			"geoadd|shops||2.{n2}{n2}|48.{n2}{n2}|{i}"),
		load("Lua-limiter", 1500, 0, 30_000, 5, "eval|"+traffic.Limiter+"|1|rate:{r}|{n}"),
		load("Lua-JSON", 6000, 0, 25_000, 5, "eval|"+traffic.Recode+"|1|doc:{r}|"+traffic.Document),
		load("SCAN", 40_000, 1, 10_000, 1, "scan|0|match|item:*7|count|80", items),
	}
}

// ordinaryLoad is one of them, with the sizes of a seed.
type ordinaryLoad struct {
	traffic.Load
	seed uint64
}

// vary moves each size to between half and twice the usual one. So a new seed gives a load that nobody has tuned to.
// The sizes of a row do not depend on which other rows run.
func vary(l traffic.Load, seed uint64) ordinaryLoad {
	random := rand.New(rand.NewPCG(seed, uint64(crc32.ChecksumIEEE([]byte(l.Name)))))
	for _, size := range []*int{&l.Keys, &l.ValueBytes, &l.Pipeline} {
		*size = int(math.Round(float64(*size) * math.Exp2(2*random.Float64()-1)))
	}
	return ordinaryLoad{l, seed}
}

func (l ordinaryLoad) String() string {
	var parts []string
	if l.Keys > 0 {
		parts = append(parts, fmt.Sprintf("%d keys or items", l.Keys))
	}
	if l.ValueBytes > 0 {
		parts = append(parts, fmt.Sprintf("%d B", l.ValueBytes))
	}
	return strings.Join(append(parts, fmt.Sprint("P", l.Pipeline)), ", ")
}

// measure sends the same bytes to each system. A run of a fixed time would give the faster one more data.
func (l ordinaryLoad) measure(t *tableTrial) []string {
	servers, random := t.startEach(), rand.New(rand.NewPCG(l.seed, 0))
	requests := max(int(float64(l.Requests)*t.Each.Seconds()), 1)
	fill := encode(slices.Collect(slices.Chunk(l.FillCommands(random), fillPipeline)))
	warmUp := encode(l.Pipelines(0, requests/5, random))
	for _, s := range servers {
		t.send(s, fill, 1)
		t.send(s, warmUp, DefaultOptions().Connections)
	}
	runs, round, pipelines := map[*server]int{}, 0, []pipeline(nil)
	return t.costs(servers, func(s *server) (_, perSecond float64) {
		runs[s]++
		if runs[s] > round {
			round++
			pipelines = encode(l.Pipelines(round*requests, requests, random))
		}
		began := time.Now()
		t.send(s, pipelines, DefaultOptions().Connections)
		return float64(requests), float64(requests) / time.Since(began).Seconds()
	})
}

// pipeline is ready to be sent, so that the client takes little of the machine during a run.
type pipeline struct {
	bytes   []byte
	replies int
}

func encode(all [][]traffic.Command) (pipelines []pipeline) {
	for _, commands := range all {
		p := pipeline{replies: len(commands)}
		for _, args := range commands {
			p.bytes = resp.AppendCommand(p.bytes, args...)
		}
		pipelines = append(pipelines, p)
	}
	return pipelines
}

// send divides the pipelines among some connections. An error reply ends the trial, because it is cheap.
func (t *tableTrial) send(s *server, pipelines []pipeline, connections int) {
	if t.err != nil || len(pipelines) == 0 {
		return
	}
	var sending sync.WaitGroup
	shares := slices.Collect(slices.Chunk(pipelines, (len(pipelines)+connections-1)/connections))
	errs := make([]error, len(shares))
	for i, share := range shares {
		sending.Go(func() { errs[i] = sendInTurn(t.ctx, s.Addr, share) })
	}
	sending.Wait()
	for _, err := range errs {
		t.check(err)
	}
}

func sendInTurn(ctx context.Context, addr string, pipelines []pipeline) error {
	ctx, cancel := context.WithTimeout(ctx, diskTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	r := bufio.NewReaderSize(conn, 16<<10)
	for _, p := range pipelines {
		if _, err := conn.Write(p.bytes); err != nil {
			return err
		}
		for range p.replies {
			if reply, err := readReply(r, maxReplyDepth); err != nil {
				return err
			} else if reply.kind == '-' {
				return fmt.Errorf("%s replies %s", addr, reply.code)
			}
		}
	}
	return nil
}

// ordinaryFigure returns the one figure for each version of redoubt: the geometric mean of its CPU time over that of
// Redis, and its worst row. It is "" without Redis, or without such rows.
func ordinaryFigure(o *TableOptions, runs []TableRun) string {
	cpu := map[[2]string][]float64{}
	for _, run := range runs {
		key := [2]string{run.Row, run.System}
		cpu[key] = append(cpu[key], run.Figures["CPU"])
	}
	loads := slices.DeleteFunc(ordinaryLoads(), func(l traffic.Load) bool {
		return cpu[[2]string{l.Name, plainRedis}] == nil
	})
	if len(loads) == 0 {
		return ""
	}
	text := fmt.Sprintf("CPU time over that of Redis in the first %d rows, with seed %d:", len(loads), o.Seed)
	for _, system := range slices.Backward(o.redoubts()) {
		logSum, worst, worstRow := 0.0, 0.0, ""
		for _, l := range loads {
			ratio := median(cpu[[2]string{l.Name, system}]) / median(cpu[[2]string{l.Name, plainRedis}])
			logSum += math.Log(ratio)
			if ratio > worst {
				worst, worstRow = ratio, l.Name
			}
		}
		text += fmt.Sprintf(" **%s has a geometric mean of %.2f**, and %.2f in its worst row, `%s`.",
			system, math.Exp(logSum/float64(len(loads))), worst, worstRow)
	}
	return text
}
