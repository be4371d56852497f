package bench

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"redoubt/raft"
)

// RunShapes measures the memory for small collections in one node, beside one Redis. It reports its progress to say,
// one line per call.
func RunShapes(ctx context.Context, o TableOptions, say func(format string, args ...any)) (*Table, error) {
	var rows []tableRow
	for _, s := range shapesOf(10, 100, 200) {
		name := fmt.Sprintf("%s-%s-%d", s.typeName, s.kind, s.elements)
		rows = append(rows, tableRow{name, fmt.Sprintf("%s of %d %s", s.typeName, s.elements, s.kind), s.measure})
	}
	return runTable(ctx, o, shapeColumns().columns(&o), rows, say)
}

func shapeColumns() besideRedis {
	return besideRedis{main: "allocated", unit: "bytes", second: "used_memory"}
}

// shape describes a small collection.
type shape struct {
	typeName string // as TYPE replies it
	kind     string // of the elements: numbers or strings
	elements int
}

func shapesOf(lengths ...int) (all []shape) {
	for _, typeName := range []string{"hash", "set", "zset", "list"} {
		for _, kind := range []string{"numbers", "strings"} {
			for _, elements := range lengths {
				all = append(all, shape{typeName, kind, elements})
			}
		}
	}
	return all
}

// elementsPerRound is how many elements each round adds to a server.
const elementsPerRound = 50_000

func (s shape) measure(t *tableTrial) []string {
	servers, empty, keys := t.startEach(), map[string]figures{}, map[string]int{}
	each := elementsPerRound / s.elements
	for system, server := range servers {
		t.store(server, s, 0, each) // the first keys also pay for buffers and for the script
		empty[system] = t.memory(server)
	}
	return shapeColumns().cells(&t.o, t.medians(t.o.systems(), func(system string) figures {
		keys[system] += each
		t.store(servers[system], s, keys[system], each)
		perKey := t.memory(servers[system])
		for name, bytes := range perKey {
			perKey[name] = (bytes - empty[system][name]) / float64(keys[system])
		}
		return perKey
	}))
}

// memory returns the bytes that a server has allocated and not freed, and its used_memory. In Redis both are the same.
// In redoubt the first is the heap after a garbage collection, and the second an estimate.
func (t *tableTrial) memory(s *server) figures {
	allocated := "used_memory"
	if s.cluster != nil {
		allocated = "allocator_allocated"
		// The newest entries of the log stay in memory, and have the elements once more. A long one takes their place.
		t.check(call(s.Node, "SET", "bench:filler", strings.Repeat("x", 2*raft.DefaultCacheBytes)))
		t.check(call(s.Node, "DEL", "bench:filler"))
		t.check(call(s.Node, "MEMORY", "PURGE"))
		t.check(call(s.Node, "MEMORY", "PURGE")) // a sync.Pool keeps its objects through one collection
	}
	return figures{"allocated": t.info(s, allocated), "used_memory": t.info(s, "used_memory")}
}

// storeScript makes the elements in the server.
const storeScript = `
local typeName, kind, elements, first, last = unpack(ARGV)
local command = ({hash = 'HSET', set = 'SADD', zset = 'ZADD', list = 'RPUSH'})[typeName]
local prefix = kind == 'strings' and 'item:' or ''
for key = tonumber(first), tonumber(last) do
  local args = {}
  for i = 1, tonumber(elements) do
    if typeName == 'hash' then args[#args + 1] = 'field' .. i end
    if typeName == 'zset' then args[#args + 1] = i end
    args[#args + 1] = prefix .. (key * 7919 + i * 4001) % 1000000
  end
  redis.call(command, string.format('bench:%010d', key), unpack(args))
end`

// store stores count keys of a shape, from the number first on.
func (t *tableTrial) store(to *server, s shape, first, count int) {
	const elementsPerScript = 10_000
	step, end := elementsPerScript/s.elements, first+count
	for key := first; key < end && t.err == nil; key += step {
		from, last := strconv.Itoa(key), strconv.Itoa(min(key+step, end)-1)
		t.check(call(to.Node, "EVAL", storeScript, "0", s.typeName, s.kind, strconv.Itoa(s.elements), from, last))
	}
}
