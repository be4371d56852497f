package check

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"redoubt/fsm"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/registry"
	"redoubt/internal/humanize"
	"redoubt/resp"
	"redoubt/server/config"
)

// The rules of docs/operations/START.md#sizing. A test compares them with that page.
const (
	bytesPerKey     = 50 // besides its name
	memoryPerKeys   = 2.5
	memoryPerValues = 1.2
	memoryPerData   = 2
	diskPerData     = 3
	minDiskBytes    = 64 << 20
)

// keysPerPage bounds the time for which other clients wait.
const keysPerPage = 100

// sample is what the keys that were read have shown.
type sample struct {
	keys, nameBytes int64
	// bulkBytes is the default of proto-max-bulk-len.
	bulkBytes int64
	// troubles has the keys of each kind of finding, so that a thousand keys give one line.
	troubles map[Finding][]string
}

func (c *checker) checkKeys(sampleKeys int64) {
	keysOf := map[int64]int64{}
	for name, value := range c.info {
		if digits, ok := strings.CutPrefix(name, "db"); ok && strings.HasPrefix(value, "keys=") {
			keysOf[number(digits)] = numberIn(value, "keys")
			c.Keys += numberIn(value, "keys")
		}
	}
	c.askAll([]string{"CLIENT", "NO-TOUCH", "ON"}) // without it, only STRLEN counts as a use of a key
	s := &sample{bulkBytes: int64(config.Default().MaxBulkBytes), troubles: map[Finding][]string{}}
	for _, db := range slices.Sorted(maps.Keys(keysOf)) {
		share := float64(keysOf[db]) / float64(max(c.Keys, 1))
		c.sampleDatabase(s, db, int64(share*float64(sampleKeys))+1)
	}
	byText := func(a, b Finding) int { return strings.Compare(a.Text, b.Text) }
	for _, f := range slices.SortedFunc(maps.Keys(s.troubles), byText) {
		keys := s.troubles[f]
		if len(keys) > 1 {
			keys[0] += fmt.Sprintf(" and %d more", len(keys)-1)
		}
		c.add(f.Level, "key", keys[0], f.Text)
	}
	c.SampledKeys = min(s.keys, c.Keys)
	if c.SampledKeys < c.Keys {
		c.missed("%s outside of the sample. --sample takes more.", humanize.Count(c.Keys-c.SampledKeys, "key"))
	}
	c.sizeNode(s.nameBytes / max(s.keys, 1))
}

// sampleDatabase reads the first pages of SCAN. Their order is that of a hash, so they are a fair sample.
func (c *checker) sampleDatabase(s *sample, db, wantedKeys int64) {
	if db != 0 {
		_, ok := c.read("The keys of other databases than 0", "SELECT", strconv.FormatInt(db, 10))
		if !ok {
			return
		}
	}
	const sparePages = 100 // pages may be empty, if many keys have expired or were deleted
	cursor, lastKey := "0", s.keys+wantedKeys
	for range 2*wantedKeys/keysPerPage + sparePages {
		page, _ := c.read("The keys", "SCAN", cursor, "COUNT", strconv.Itoa(keysPerPage))
		if len(page.Array) != 2 {
			return
		}
		c.samplePage(s, db, page.Array[1].Array)
		cursor = page.Array[0].Str
		if cursor == "0" || s.keys >= lastKey {
			return
		}
	}
}

func (c *checker) samplePage(s *sample, db int64, keys []resp.Value) {
	var questions [][]string
	for _, key := range keys {
		questions = append(questions, []string{"TYPE", key.Str}, []string{"MEMORY", "USAGE", key.Str})
	}
	replies := c.askAll(questions...)
	for i, key := range keys {
		s.keys++
		s.nameBytes += int64(len(key.Str))
		keyType, usage := replies[2*i], replies[2*i+1]
		// The report has only the code of an error, because its text may differ for each key.
		if err := keyType.Err(); err != nil {
			c.missed("The types of keys: TYPE gets %s", resp.ErrorCode(err))
			continue
		}
		if err := usage.Err(); err != nil {
			c.missed("The sizes of keys: MEMORY USAGE gets %s", resp.ErrorCode(err))
		}
		if f := c.judgeKey(s, key.Str, keyType.Str, usage.Int); f.Text != "" {
			s.troubles[f] = append(s.troubles[f], fmt.Sprintf("%.100q of database %d", key.Str, db))
		}
	}
}

// judgeKey returns only a level and a text, or nothing.
func (c *checker) judgeKey(s *sample, key, keyType string, memoryBytes int64) Finding {
	const maxReplyBytes = 512 << 20
	switch {
	case keyType == "none": // it has gone since SCAN
	case !hasType(keyType):
		return Finding{Level: Fails, Text: fmt.Sprintf("redoubt does not have the type %.50q. "+
			"Delete such keys, or leave them in this server with redoubt import --match.", keyType)}
	case keyType == "string" && memoryBytes > s.bulkBytes && c.askAll([]string{"STRLEN", key})[0].Int > s.bulkBytes:
		return Finding{Level: Differs, Text: fmt.Sprintf("It can be imported, but by default a client can write "+
			"only %s at once. Raise proto-max-bulk-len: see docs/operations/LIMITS.md#long-values.",
			humanize.Bytes(s.bulkBytes))}
	case keyType != "string" && memoryBytes > maxReplyBytes:
		return Finding{Level: Differs, Text: "It may be too large for one reply, as of DUMP or HGETALL. " +
			"Read it in parts: see docs/operations/LIMITS.md#long-values."}
	}
	return Finding{}
}

// hasType takes a reply to TYPE.
func hasType(name string) bool {
	for kind := keyspace.String; kind <= keyspace.Stream; kind++ {
		if kind.String() == name {
			return true
		}
	}
	return registry.Named(name) != nil
}

func (c *checker) sizeNode(nameBytes int64) {
	dataBytes := number(c.info["used_memory"])
	keyBytes := c.Keys*(nameBytes+bytesPerKey) + number(c.info["search_used_memory_indexes"])
	c.Node.LeastMemoryBytes = max(int64(memoryPerKeys*float64(keyBytes)), fsm.MinNodeBytes)
	c.Node.MemoryBytes = max(memoryPerData*dataBytes, c.Node.LeastMemoryBytes)
	c.Node.DiskBytes = max(diskPerData*max(dataBytes, keyBytes), minDiskBytes)
}
