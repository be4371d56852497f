package chaos

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"redoubt/lab/probe"
	"redoubt/resp"
)

// product is a key of the shop. Its number and its version determine its value, so nobody has to store that.
// Of ten products, five are JSON documents in an index, four are strings and one is a hash.
type product struct{ number, version uint64 }

func (p product) isDocument() bool { return p.number%10 < 5 }
func (p product) isHash() bool     { return p.number%10 == 9 }

func (p product) key() string {
	if p.isDocument() {
		return fmt.Sprint("product:", p.number)
	}
	return fmt.Sprint("asset:", p.number)
}

func createProductIndex() []string {
	return strings.Fields(`FT._CREATEIFNX products ON JSON PREFIX 1 product: SCHEMA
		$.number AS number NUMERIC  $.version AS version TAG  $.name AS name TEXT
		$.look AS look VECTOR FLAT 6 TYPE FLOAT32 DIM 4 DISTANCE_METRIC L2`)
}

// hashFields is the number of fields of each hash.
const hashFields = 20

// values returns the value of a document or a string, or those of the fields of a hash.
func (p product) values() (values []string) {
	rng := rand.New(rand.NewPCG(p.number, p.version))
	switch {
	case p.isDocument():
		return []string{p.document(rng)}
	case p.isHash():
		for range hashFields {
			values = append(values, randomText(rng, 20+rng.IntN(400)))
		}
		return values
	case p.number%1000 == 5:
		return []string{randomText(rng, rng.IntN(1<<20))}
	}
	return []string{randomText(rng, rng.IntN(512<<rng.IntN(8)))}
}

func (p product) document(rng *rand.Rand) string {
	var words []string
	for range 6 {
		words = append(words, fmt.Sprint("word", rng.IntN(1+rng.IntN(5000))))
	}
	look := ""
	if p.number%10 == 0 {
		look = fmt.Sprintf(`"look":[%d,%d,%d,%d],`, rng.IntN(1000), rng.IntN(1000), rng.IntN(1000), rng.IntN(1000))
	}
	return fmt.Sprintf(`{"number":%d,"version":"v%d","name":"%s",%s"details":"%s"}`,
		p.number, p.version, strings.Join(words, " "), look, randomText(rng, rng.IntN(1500)))
}

// randomText returns between minBytes and minBytes+16 hexadecimal digits.
func randomText(rng *rand.Rand, minBytes int) string {
	raw := make([]byte, 0, minBytes/2+8)
	for len(raw) <= minBytes/2 {
		raw = binary.LittleEndian.AppendUint64(raw, rng.Uint64())
	}
	return hex.EncodeToString(raw)
}

func (p product) write() []string {
	values := p.values()
	switch {
	case p.isDocument():
		return []string{"JSON.SET", p.key(), "$", values[0]}
	case p.isHash():
		command := []string{"HSET", p.key()}
		for i, value := range values {
			command = append(command, fmt.Sprint("field", i), value)
		}
		return command
	}
	return []string{"SET", p.key(), values[0]}
}

func (p product) read() []string {
	switch {
	case p.isDocument():
		return []string{"JSON.GET", p.key()}
	case p.isHash():
		command := []string{"HMGET", p.key()}
		for i := range hashFields {
			command = append(command, fmt.Sprint("field", i))
		}
		return command
	}
	return []string{"GET", p.key()}
}

// matches reports whether a reply to read has this version.
func (p product) matches(reply resp.Value) bool {
	if p.isHash() {
		return slices.Equal(probe.Texts(reply), p.values())
	}
	return reply.Str == p.values()[0]
}

// search finds the document if the index has this version of it, and nothing else.
func (p product) search() []string {
	query := fmt.Sprintf("@number:[%d %[1]d] @version:{v%d}", p.number, p.version)
	return []string{"FT.SEARCH", "products", query, "NOCONTENT"}
}

// browse is a search as visitors send it.
func browse(rng *rand.Rand) []string {
	if rng.IntN(2) == 0 {
		return []string{"FT.SEARCH", "products", fmt.Sprint("word", rng.IntN(5000)), "SORTBY", "number"}
	}
	var near []byte
	for range 4 {
		near = binary.LittleEndian.AppendUint32(near, math.Float32bits(1000*rng.Float32()))
	}
	return []string{"FT.SEARCH", "products", "*=>[KNN 10 @look $near]",
		"PARAMS", "2", "near", string(near), "DIALECT", "2"}
}

func countProducts() []string { return []string{"FT.SEARCH", "products", "*", "LIMIT", "0", "0"} }
