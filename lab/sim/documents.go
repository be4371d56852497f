package sim

import (
	"bytes"
	"fmt"
	"math/rand/v2"
)

// Some runs have clients that write and search documents. Like each reply, the result of a search must be that of the
// reference, at a point of the log that is not too old. A script also compares an index with the keys themselves.

const (
	indexAgrees  = "the index agrees"
	indexIsStale = "the index is stale"

	compareIndexWithKeys = `
local count = redis.call('FT.SEARCH', 'hashes', '@color:{red}', 'LIMIT', 0, 0)[1]
for i = 0, 7 do
	if redis.pcall('HGET', 'doc:' .. i, 'color') == 'red' then count = count - 1 end
end
return 'the index ' .. (count == 0 and 'agrees' or 'is stale')`
)

// addDocuments adds two such clients.
func (p *Plan) addDocuments() {
	for range 2 {
		p.Clients = append(p.Clients, ClientPlan{Index: len(p.Clients), Operations: 60, Documents: true})
	}
}

// documentUser is a client that writes hashes and JSON documents under eight keys, and searches them.
type documentUser struct{ left int }

func (d *documentUser) connected() {}

func (d *documentUser) next(rng *rand.Rand) [][][]byte {
	if d.left <= 0 {
		return nil
	}
	d.left--
	switch rng.IntN(8) {
	case 0:
		return [][][]byte{
			words("FT.CREATE", "hashes", "PREFIX", "1", "doc:", "SCHEMA", "color", "TAG", "size", "NUMERIC"),
			words("FT.CREATE", "json", "ON", "JSON", "PREFIX", "1", "doc:", "SCHEMA", "$.color", "AS", "color", "TEXT"),
		}
	case 1, 2, 3:
		return [][][]byte{searchOfDocuments(rng)}
	case 4:
		return [][][]byte{writeOfDocument(rng), searchOfDocuments(rng)}
	}
	return [][][]byte{writeOfDocument(rng)}
}

func writeOfDocument(rng *rand.Rand) [][]byte {
	key, other := fmt.Sprint("doc:", rng.IntN(8)), fmt.Sprint("doc:", rng.IntN(8))
	color, size := pick(rng, "red", "blue"), fmt.Sprint(rng.IntN(100))
	if rng.IntN(3) > 0 {
		return pick(rng,
			words("HSET", key, "color", color, "size", size), words("JSON.SET", key, "$", `{"color":"`+color+`"}`))
	}
	return pick(rng,
		words("DEL", key), words("RENAME", key, other), words("PEXPIRE", key, size),
		words("HPEXPIRE", key, size, "FIELDS", "1", "color"), words("FT.DROPINDEX", pick(rng, "hashes", "json")))
}

func searchOfDocuments(rng *rand.Rand) [][]byte {
	return pick(rng,
		words("EVAL_RO", compareIndexWithKeys, "0"), words("EVAL", compareIndexWithKeys, "0"),
		words("FT.SEARCH", "hashes", "@color:{red}", "SORTBY", "size"), words("FT.SEARCH", "json", "red", "WITHSCORES"),
		words("FT.AGGREGATE", "hashes", "*", "GROUPBY", "1", "@color", "REDUCE", "SUM", "1", "@size"))
}

// checkIndex looks for the reply of compareIndexWithKeys.
func (o *oracle) checkIndex(n *node, reply []byte) {
	o.w.Marks.IndexCompared.reachIf(bytes.Contains(reply, []byte(indexAgrees)))
	if bytes.Contains(reply, []byte(indexIsStale)) {
		o.w.fail("search", "on %s, an index differs from its keys", n.id)
	}
}
