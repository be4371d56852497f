package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"redoubt/fsm/acl"
	"redoubt/fsm/rdb"
	"redoubt/fsm/search"
	"redoubt/resp"
)

// Settings are the CONFIG parameters that influence stored data or replies. They are part of
// the replicated state, so they are the same on all nodes. Negative numbers are stored in two's
// complement.
type Settings [settingCount]uint64

// The positions of the settings in a snapshot.
const (
	hashMaxEntries    = 0
	hashMaxValue      = 1
	setMaxIntegers    = 2
	zsetMaxEntries    = 3
	zsetMaxValue      = 4
	listMaxSize       = 5
	listCompressDepth = 6 // has no effect
	streamNodeEntries = 7
	hllMaxSparseBytes = 8
	scriptMaxSteps    = 9
	scriptMaxMemory   = 10
	maxMemory         = 11 // the limit for the data
	maxMemoryOfNodes  = 12
	maxMemoryPolicy   = 13
	notifyEvents      = 14 // eventClasses
	aclPubsubDefault  = 15 // 1: new users may use all channels
	importMode        = 16 // 1: nothing expires or is evicted by itself
	commandMaxSteps   = 17
	setMaxEntries     = 18
	setMaxValue       = 19
	lfuLogFactor      = 20
	lfuDecayTime      = 21 // in minutes
	maxPinned         = 22 // the limit for what must stay in memory
	maxRewrite        = 23 // only in stored data; it has no name and no effect
	fieldExpiryPaused = 24 // 1: fields neither expire nor are evicted, because the disks are short
	maxOnDisk         = 25 // like maxRewrite
	searchDialect     = 26
	searchScorer      = 27
	searchTimeout     = 28 // in ms
	searchTanhFactor  = 29
	idmpDuration      = 30 // in seconds
	idmpMaxSize       = 31
	searchOnTimeout   = 32 // 1: searchTimeout gives an error; 0: it ends no search, because no result may be a part
)

// settingCount is the number of settings. A new one comes last.
const settingCount = 33

// hashedSettings are those in Hash. The others are limits. A node keeps them for the time when it leads, and
// skips one that it does not know.
var hashedSettings = [...]uint8{
	hashMaxEntries, hashMaxValue, setMaxIntegers, zsetMaxEntries, zsetMaxValue, listMaxSize, listCompressDepth,
	streamNodeEntries, hllMaxSparseBytes, maxMemory, maxMemoryPolicy, notifyEvents, aclPubsubDefault, importMode,
	setMaxEntries, setMaxValue, lfuLogFactor, lfuDecayTime,
}

// searchSettings change, and are in Hash, only from levelSearchSettings on. An older member would skip them, and give
// other answers.
var searchSettings = [...]uint8{searchDialect, searchScorer, searchTimeout, searchOnTimeout, searchTanhFactor}

const levelSearchSettings = 7

// settingForm is the text format of a value.
type settingForm uint8

const (
	number settingForm = iota
	memory
	classes
	memoryLimit // or auto
	policy
	channels
	yesOrNo
	scorerName
	returnOrFail
)

// settingRows define the names and the valid values of the settings. alias is the name of the
// setting in older versions of Redis. The limits of steps let the largest commands of job queues pass with a million
// jobs.
var settingRows = [settingCount]struct {
	name, alias     string
	initial         int64
	form            settingForm
	lowest, highest int64
}{
	hashMaxEntries:    {"hash-max-listpack-entries", "hash-max-ziplist-entries", 512, number, 0, math.MaxInt64},
	hashMaxValue:      {"hash-max-listpack-value", "hash-max-ziplist-value", 64, memory, 0, math.MaxInt64},
	setMaxIntegers:    {"set-max-intset-entries", "", 512, number, 0, math.MaxInt64},
	zsetMaxEntries:    {"zset-max-listpack-entries", "zset-max-ziplist-entries", 128, number, 0, math.MaxInt64},
	zsetMaxValue:      {"zset-max-listpack-value", "zset-max-ziplist-value", 64, memory, 0, math.MaxInt64},
	listMaxSize:       {"list-max-listpack-size", "list-max-ziplist-size", -2, number, math.MinInt32, math.MaxInt32},
	listCompressDepth: {"list-compress-depth", "", 0, number, 0, math.MaxInt32},
	streamNodeEntries: {"stream-node-max-entries", "", 100, number, 0, math.MaxInt64},
	hllMaxSparseBytes: {"hll-sparse-max-bytes", "", 3000, memory, 0, math.MaxInt64},
	notifyEvents:      {"notify-keyspace-events", "", 0, classes, 0, math.MaxInt64},
	scriptMaxSteps:    {"script-max-steps", "", 200_000_000, number, 1000, 1e12},
	scriptMaxMemory:   {"script-max-memory", "", automatic, memoryLimit, 1 << 20, math.MaxInt64},
	maxMemory:         {"maxmemory", "", automatic, memoryLimit, 0, math.MaxInt64},
	maxMemoryOfNodes:  {"maxmemory-nodes", "", 0, memory, 0, math.MaxInt64},
	maxMemoryPolicy:   {"maxmemory-policy", "", int64(noEviction), policy, 0, math.MaxInt64},
	aclPubsubDefault:  {"acl-pubsub-default", "", 0, channels, 0, 1},
	importMode:        {"import-mode", "", 0, yesOrNo, 0, 1},
	commandMaxSteps:   {"command-max-steps", "", 400_000_000, number, 100_000, 1e12},
	setMaxEntries:     {"set-max-listpack-entries", "", 128, number, 0, math.MaxInt64},
	setMaxValue:       {"set-max-listpack-value", "", 64, number, 0, math.MaxInt64},
	lfuLogFactor:      {"lfu-log-factor", "", 10, number, 0, math.MaxInt32},
	lfuDecayTime:      {"lfu-decay-time", "", 1, number, 0, math.MaxInt32},
	maxPinned:         {"maxmemory-pinned", "", 0, memory, 0, math.MaxInt64 / 2},
	maxRewrite:        {},
	fieldExpiryPaused: {"field-expiry-paused", "", 0, number, 0, 1},
	maxOnDisk:         {},
	searchDialect:     {"search-default-dialect", "", 1, number, 1, 4},
	searchScorer:      {"search-default-scorer", "", 0, scorerName, 0, math.MaxInt64},
	searchTimeout:     {"search-timeout", "", 500, number, 0, math.MaxInt64},
	searchTanhFactor:  {"search-bm25std-tanh-factor", "", 4, number, 1, 10_000},
	idmpDuration:      {"stream-idmp-duration", "", rdb.DefaultIDMPSeconds, number, 1, rdb.MaxIDMPSeconds},
	idmpMaxSize:       {"stream-idmp-maxsize", "", rdb.DefaultIDMPSize, number, 1, rdb.MaxIDMPSize},
	searchOnTimeout:   {"search-on-timeout", "", 0, returnOrFail, 0, 1},
}

// automatic is the value auto of a memoryLimit. The limit then follows from other settings.
const automatic = -1

// settingWords are the values of settings that have a few, by number.
var settingWords = map[settingForm][]string{
	policy:       policyNames(),
	channels:     {0: "resetchannels", 1: "allchannels"},
	yesOrNo:      {0: "no", 1: "yes"},
	scorerName:   search.DefaultScorers,
	returnOrFail: {0: "return", 1: "fail"},
}

func defaultSettings() (s Settings) {
	for i := range s {
		s[i] = uint64(settingRows[i].initial)
	}
	return s
}

// Each calls visit with every name and value of the settings.
func (s Settings) Each(visit func(name, value string)) {
	for i, row := range settingRows {
		if row.name != "" {
			visit(row.name, s.text(i))
		}
		if row.alias != "" {
			visit(row.alias, s.text(i))
		}
	}
}

// text returns the value of a setting as CONFIG GET shows it.
func (s *Settings) text(i int) string {
	switch form := settingRows[i].form; {
	case form == classes:
		return eventClasses(s[i]).String()
	case i == scriptMaxMemory:
		return strconv.FormatInt(s.scriptMemoryBytes(s.leastPlan().MaxClientBytes()), 10)
	case i == maxMemory:
		return strconv.FormatInt(s.MaxMemoryBytes(), 10)
	case settingWords[form] != nil:
		return settingWords[form][s[i]]
	}
	return strconv.FormatInt(int64(s[i]), 10)
}

// set takes a value from a log or a snapshot. It returns false if the setting cannot have it.
func (s *Settings) set(number, value uint64) (ok bool) {
	if number >= settingCount {
		return true // if it is no limit, the hash differs
	}
	words := settingWords[settingRows[number].form]
	s[number] = value
	return words == nil || value < uint64(len(words))
}

// appendTo appends the settings as a snapshot has them: each after its number.
func (s *Settings) appendTo(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, settingCount)
	for number, value := range s {
		dst = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, uint64(number)), value)
	}
	return dst
}

// read reads the settings of a snapshot of any level.
func (s *Settings) read(in io.Reader, level uint64) error {
	*s = defaultSettings()
	if level < LevelEffects {
		return s.readOld(in, level)
	}
	var count uint64
	err := binary.Read(in, binary.LittleEndian, &count)
	for ; count > 0 && err == nil; count-- {
		var setting struct{ Number, Value uint64 }
		err = binary.Read(in, binary.LittleEndian, &setting)
		if err == nil && !s.set(setting.Number, setting.Value) {
			err = fmt.Errorf("setting %d has the unknown value %d", setting.Number, setting.Value)
		}
	}
	return err
}

func settingNamed(name []byte) (i int, ok bool) {
	for i, row := range settingRows {
		if row.name != "" && optionIs(name, row.name) || row.alias != "" && optionIs(name, row.alias) {
			return i, true
		}
	}
	return 0, false
}

// IsSetting reports whether a setting has this name, ignoring case.
func IsSetting(name []byte) bool {
	_, ok := settingNamed(name)
	return ok
}

// isMeasured reports whether the leader sets a setting from the memory and the disks of the members.
func isMeasured(setting int) bool {
	return slices.Contains([]int{maxMemoryOfNodes, maxPinned, fieldExpiryPaused}, setting)
}

// CheckSetting returns the main name of a setting, or why text is no value for it.
func CheckSetting(name, text string) (mainName string, err error) {
	i, ok := settingNamed([]byte(name))
	if !ok || isMeasured(i) {
		return "", errors.New(errOnlyNodes)
	}
	if _, why := parseSetting(i, text); why != "" {
		return "", errors.New(why)
	}
	return settingRows[i].name, nil
}

// Has reports whether a setting has the value of a text. Both have passed CheckSetting.
func (s *Settings) Has(name, text string) bool {
	i, _ := settingNamed([]byte(name))
	n, _ := parseSetting(i, text)
	return int64(s[i]) == n
}

// DefaultSetting returns the value that a setting has in a new cluster; ok is false if there is no such setting.
func DefaultSetting(name string) (text string, ok bool) {
	defaults := defaultSettings()
	i, ok := settingNamed([]byte(name))
	if settingRows[i].form == memoryLimit && int64(defaults[i]) == automatic {
		return "auto", ok
	}
	return defaults.text(i), ok
}

// setSettings changes either all given settings or none. A founding member of a cluster writes INIT before
// them. That changes only settings which have their default, so the first member wins.
func setSettings(c *call) {
	pairs, changed, defaults := c.from(2), c.store.settings, defaultSettings()
	isFirst := c.user == acl.Node && pairs.option("INIT", 0)
	isOfDisks := c.user == acl.Node && pairs.option("DISKS", 0)
	seen := map[string]bool{} // a name and its alias may both be present, as in the reply of CONFIG GET *
	c.refuseIf(len(pairs)%2 != 0, resp.ErrSyntax)
	for len(pairs) > 0 {
		i, ok := settingNamed(pairs[0])
		if !ok {
			c.refuse(resp.ConfigUnknown(pairs[0]))
		}
		name := strings.ToLower(string(pairs[0]))
		n, why := parseSetting(i, string(pairs[1]))
		switch {
		case seen[name]:
			why = "duplicate parameter"
		case isMeasured(i) && c.user != acl.Node && uint64(n) != changed[i]:
			why = errOnlyNodes // the present value passes, for a tool that sends the reply of CONFIG GET * back
		}
		if why != "" {
			c.refuse(resp.ConfigFailed(name, why))
		}
		if !isFirst || changed[i] == defaults[i] {
			changed[i] = uint64(n)
		}
		seen[name], pairs = true, pairs[2:]
	}
	for _, i := range searchSettings {
		c.refuseIf(changed[i] != defaults[i] && c.store.level < levelSearchSettings, resp.ErrLevel)
	}
	mayEvict := isOfDisks && c.store.EvictsForDisks()
	if c.user == acl.Node && !mayEvict {
		c.store.keepAboveData(&changed, maxMemoryOfNodes, c.store.MemoryBytes())
		c.store.keepAboveData(&changed, maxPinned, c.store.pinnedBytesUnder(changed.MaxPinnedBytes()))
	}
	c.store.settings = changed
	if changed[importMode] == 0 {
		c.store.endImportMode()
	} else if seen[settingRows[importMode].name] {
		c.store.setImportMode(0)
	}
	c.ok()
}

const (
	errMemoryValue = "argument must be a memory value"
	errOnlyNodes   = "only the nodes can set it"
	errOneOf       = "argument must be one of the following: "
)

// parseSetting also returns why a text is not a valid value.
func parseSetting(setting int, text string) (n int64, why string) {
	row := settingRows[setting]
	switch row.form {
	case memory, memoryLimit:
		if row.form == memoryLimit && strings.EqualFold(text, "auto") {
			return automatic, ""
		}
		n, ok := ParseMemory(text)
		if !ok {
			return 0, errMemoryValue
		}
		return n, ""
	case classes:
		classes, ok := parseEventClasses(text)
		if !ok {
			return 0, "Invalid event class character. Use 'Ag$lshzxeKEtmdn'."
		}
		return int64(classes), ""
	case policy, channels, yesOrNo, scorerName, returnOrFail:
		words := settingWords[row.form]
		if i := slices.IndexFunc(words, func(word string) bool { return strings.EqualFold(word, text) }); i >= 0 {
			return int64(i), ""
		}
		return 0, errOneOf + strings.Join(words, ", ")
	case number: // parsed after the switch
	}
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case err != nil:
		return 0, "argument couldn't be parsed into an integer"
	case n < row.lowest, n > row.highest:
		return 0, fmt.Sprintf("argument must be between %d and %d inclusive", row.lowest, row.highest)
	}
	return n, ""
}

// ParseMemory reads a number of bytes in the format of CONFIG SET: 100, 1kb, 2m.
func ParseMemory(text string) (bytes int64, ok bool) {
	digits := strings.TrimRight(strings.ToLower(text), "bgkm")
	unit, known := map[string]int64{
		"": 1, "b": 1, "k": 1e3, "kb": 1 << 10, "m": 1e6, "mb": 1 << 20, "g": 1e9, "gb": 1 << 30,
	}[strings.ToLower(text)[len(digits):]]
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || !known || n < 0 || n > (1<<63-1)/unit {
		return 0, false
	}
	return n * unit, true
}

// limit returns a setting as an int.
func (s *state) limit(setting int) int { return int(s.settings[setting]) }
