package transfer

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/rdb"
	"redoubt/internal/slow"
	"redoubt/resp"
)

// The tests run on 1 January 2030.
const nowSeconds = 1_893_456_000

type stoppedClock struct{ System }

func (stoppedClock) Now() time.Time { return time.Unix(nowSeconds, 0) }

// noOutput drops all lines.
type noOutput struct{}

func (noOutput) Show(string)   {}
func (noOutput) Say(string)    {}
func (noOutput) Result(string) {}

func withAppendOnly(value string) VolumeOptions {
	return VolumeOptions{value, "dump.rdb", "appendonly.aof", "appendonlydir", true}
}

func loadVolume(t *testing.T, dir fs.FS, o VolumeOptions, c Capacity) (*fsm.Store, error) {
	t.Helper()
	v := FindVolume(dir, o)
	if v == nil {
		t.Fatal("no volume was found")
	}
	return v.Load(t.Context(), Options{World: stoppedClock{}, Output: noOutput{}}, c, nil)
}

// query executes a read.
func query(store *fsm.Store, db int, words ...string) resp.Value {
	return readFrom(store, in(db, words...))
}

// outcome lists the strings of a store, or returns the error.
func outcome(store *fsm.Store, err error) string {
	if err != nil {
		return "error: " + err.Error()
	}
	var all []string
	for _, d := range store.Stats().Databases {
		for _, k := range query(store, d.DB, "KEYS", "*").Array {
			text := fmt.Sprintf("%d/%s=%s", d.DB, k.Str, query(store, d.DB, "GET", k.Str).Str)
			if ttl := query(store, d.DB, "TTL", k.Str).Int; ttl >= 0 {
				text += fmt.Sprintf("+%ds", ttl)
			}
			all = append(all, text)
		}
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// wantOutcome compares data exactly. For an error, want is "error: " and a part of its text.
func wantOutcome(t *testing.T, name, got, want string) {
	t.Helper()
	part, isError := strings.CutPrefix(want, "error: ")
	if got != want && !(isError && strings.HasPrefix(got, "error: ") && strings.Contains(got, part)) {
		t.Errorf("%s:\ngot  %s\nwant %s", name, got, want)
	}
}

// aof encodes commands, which are separated by semicolons.
func aof(commands string) string {
	var file []byte
	for line := range strings.SplitSeq(commands, ";") {
		words, _ := resp.SplitWords([]byte(line))
		var args []string
		for _, word := range words {
			args = append(args, string(word))
		}
		file = resp.AppendCommand(file, args...)
	}
	return string(file)
}

// rdbFile returns a file that has the string value at the key a. write may add more.
func rdbFile(value string, expireAt int64, write ...func(*rdb.Writer)) string {
	var file bytes.Buffer
	w := rdb.NewFileWriter(rdb.Redis7, func(piece []byte) error {
		file.Write(piece)
		return nil
	})
	for _, more := range write {
		more(w)
	}
	w.Key([]byte("a"), expireAt)
	w.String(len(value), slices.Values([][]byte{[]byte(value)}))
	_ = w.End()
	return file.String()
}

// volume has files from names and contents. Each was written a minute after the one before.
func volume(namesAndContents ...string) fstest.MapFS {
	dir := fstest.MapFS{}
	for pair := range slices.Chunk(namesAndContents, 2) {
		dir[pair[0]] = &fstest.MapFile{Data: []byte(pair[1]), ModTime: time.Unix(int64(6000+60*len(dir)), 0)}
	}
	return dir
}

var usualCapacity = Capacity{Databases: 16}

func TestCommandsOfAnAOF(t *testing.T) {
	const incrementsA = `"return redis.call('INCR','a')"`
	const itsID = "d8f2cce404a078aa0378bb59b92d3715541787f1"
	setA := aof("SET a 1")
	for _, test := range []struct{ name, file, want string }{
		{"empty", "", ""},
		{"databases", aof("SET a 1; select 3; SET a 2; MULTI; SELECT 4; SET a 3; EXEC; INCR a"), "0/a=1 3/a=2 4/a=4"},
		{"whole databases", aof("SET a 1; FLUSHALL; SET b 1; SWAPDB 0 2; SET c 1; MOVE c 5"), "2/b=1 5/c=1"},
		{"annotations", "#TS:1\r\n" + aof("MULTI") + "#TS:2\r\n" + aof("SET a 1; EXEC") + "#TS:3\r\n", "0/a=1"},
		{"preamble", rdbFile("1", 0) + aof("INCR a"), "0/a=2"},
		{"only a preamble", rdbFile("1", 0), "0/a=1"},
		{"40 bytes after a preamble", rdbFile("1", 0) + aof("SET a 0123456789abc"), "0/a=0123456789abc"},

		{"more than a queue", aof(strings.Repeat("INCR a; ", 2*maxQueuedCommands) + "INCR a"), "0/a=129"},
		{"postponed commands", aof(strings.Repeat("INCR a; SETRANGE b 5000000 x; DEL b; ", 3) + "INCR a"), "0/a=4"},
		{"a script between queued commands", aof("SET a 1; EVAL " + incrementsA + " 0; APPEND a 0"), "0/a=20"},

		{"relative expiry", aof("SETEX a 5 1; SET b 1; EXPIRE b 7"), "0/a=1+5s 0/b=1+7s"},
		{"absolute expiry", aof("SET a 1; PEXPIREAT a 1893456009000; SET b 1 PXAT 5"), "0/a=1+9s"},
		{"a change does not revive a key", aof("SET a 1; PEXPIREAT a 5; INCR a"), ""},
		{"an expiry was removed in time", aof("SET a 1 PXAT 5; INCR a; PERSIST a"), "0/a=2"},
		{"an expiry of the preamble was extended", rdbFile("1", 5) + aof("EXPIRE a 3"), "0/a=1+3s"},
		{"a change does not revive a field", aof("HSET h f 1; HPEXPIREAT h 5 FIELDS 1 f; HINCRBY h f 1"), ""},

		{"Redis 7.0 sets an id below a deleted one", aof("XADD s 5-1 f v; XDEL s 5-1; XSETID s 2-0; XADD s 3-1 f v; DEL s"), ""},
		{"scripts", aof("EVAL " + incrementsA + " 0; SCRIPT FLUSH; SCRIPT LOAD " + incrementsA + "; EVALSHA " + itsID + " 0"), "0/a=2"},
		{"a script fails after a write", aof(`EVAL "redis.call('SET','a',1) redis.call('LPOP','a')" 0`), "0/a=1"},
		{"a script needs the Lua of Redis 6", aof(`EVAL "print('') redis.call('SET','a',1)" 0`), "error: print"},
		{"a script changes a library", aof(`EVAL "string.x = 1 redis.call('SET','a',1)" 0`), "error: readonly"},
		{"unknown script", aof("EVALSHA " + itsID + " 0"), "error: NOSCRIPT"},
		{"a script calls an unknown command", aof(`EVAL "redis.call('GRAPH.DELETE','a')" 0`), "error: Unknown Redis command"},
		{"functions", aof(`FUNCTION LOAD "#!lua name=l\nredis.register_function('f',function() redis.call('INCR','a') end)"; FCALL f 0`), "0/a=1"},
		{"a command that needs all rights", aof("SET a 1; RPUSH l x; SORT l BY nosort GET a STORE m; DEL l m"), "0/a=1"},
		{"no change of data", aof("PING; PFCOUNT h; PFDEBUG TODENSE h; PUBLISH c m"), ""},

		{"unknown command", setA + aof("ARSET s"), `error: appendonly.aof: byte 27: redoubt refuses ["ARSET" "s"] in database 0: ERR unknown command`},
		{"refused command", setA + aof("LPUSH a 1"), "error: WRONGTYPE"},
		{"refused among others", setA + aof("LPUSH a 1; SET b 1"), `error: aof: byte 27: redoubt refuses ["LPUSH" "a"]`},
		{"command of a module", aof("GRAPH.DELETE a"), `error: "GRAPH.DELETE" is a command of a module`},
		{"users", aof("ACL SETUSER u on"), "error: it does not belong into such a file"},
		{"settings", aof("REDOUBT SET import-mode no"), "error: it does not belong into such a file"},
		{"too few databases", aof("SELECT 16; SET a 1"), "error: needs the setting databases 17 or more"},
		{"an unused database", aof("SELECT 16; SELECT 1; SET a 1"), "1/a=1"},
		{"a standby", aof("SET " + FollowKey + " 1"), "error: is from a target of redoubt follow"},

		{"zeros at the end", setA + "\x00\x00\x00", "error: damaged after byte 27"},
		{"no argument", setA + "*1\r\n+OK\r\n" + setA, "error: damaged after byte 27"},
		{"empty command", "*0\r\n", "error: damaged after byte 0"},
		{"negative length", "*1\r\n$-1\r\n", "error: damaged after byte 0"},
		{"short length", "*1\r\n$3\r\nPING\r\n", "error: damaged after byte 0"},
		{"huge lengths", setA + "*9000000000000000000\r\n$9223372036854775807\r\nx", "0/a=1"},
		{"endless line", "#" + strings.Repeat("x", 1<<17), "error: a line has no end"},
		{"torn preamble", rdbFile("1", 0)[:12], "error: unexpected EOF"},
		{"damaged preamble", strings.Replace(rdbFile("value", 0), "value", "other", 1) + setA, "error: the checksum is wrong"},
	} {
		dir := volume("appendonly.aof", test.file)
		wantOutcome(t, test.name, outcome(loadVolume(t, dir, withAppendOnly("yes"), usualCapacity)), test.want)
	}
}

// A file that is cut anywhere gives its complete commands and transactions.
func TestTornEnd(t *testing.T) {
	file, strict := rdbFile("0", 0), withAppendOnly("yes")
	strict.LoadTruncated = false
	for done, step := range []string{aof("INCR a"), aof("MULTI; INCRBY a 5; INCRBY a -4; EXEC"), aof("INCR a")} {
		for cut := range len(step) {
			dir, want := volume("appendonly.aof", file+step[:cut]), fmt.Sprint("0/a=", done)
			wantOutcome(t, step[:cut], outcome(loadVolume(t, dir, withAppendOnly("yes"), usualCapacity)), want)
			if cut > 0 {
				want = fmt.Sprintf("error: after byte %d: --aof-load-truncated yes", len(file))
			}
			wantOutcome(t, step[:cut], outcome(loadVolume(t, dir, strict, usualCapacity)), want)
		}
		file += step
	}
}

const manifestPath = "appendonlydir/appendonly.aof.manifest"

func TestManifest(t *testing.T) {
	const base, first, second = "file base seq 1 type b\n", "file 1 seq 1 type i\n", "file 2 seq 2 type i\n"
	for _, test := range []struct{ name, manifest, want string }{
		{"each file begins in database 0", base + first + second, "0/a=b12 1/a=1"},
		{"the base comes first", first + base, "0/a=b1 1/a=1"},
		{"no base", second, "0/a=2"},
		{"history and comments", "# text\nfile gone seq 1 type h\n" + base, "0/a=b"},
		{"quotes and more fields", `seq 3 file "with space" type i startoffset 7` + "\n", "0/a=3"},
		{"torn last file", base + "file torn seq 1 type i\n", "0/a=bt"},
		{"torn earlier file", "file torn seq 1 type i\n" + second, "error: but another file follows it"},
		{"missing file", base + "file gone seq 1 type i\n", "error: appendonlydir/gone: file does not exist"},
		{"empty", "", "error: names no file"},
		{"cut", base + first[:len(first)-1], "error: does not name a file"},
		{"another directory", "file ../dump.rdb seq 1 type b\n", "error: does not name a file"},
		{"two bases", base + base, "error: neither the only base nor the next increment"},
		{"wrong order", second + first, "error: neither the only base nor the next increment"},
	} {
		dir := volume(manifestPath, test.manifest,
			"appendonlydir/base", rdbFile("b", 0),
			"appendonlydir/1", aof("APPEND a 1; SELECT 1; SET a 1"),
			"appendonlydir/2", aof("APPEND a 2"),
			"appendonlydir/with space", aof("APPEND a 3"),
			"appendonlydir/torn", aof("APPEND a t")+"*3\r\n")
		wantOutcome(t, test.name, outcome(loadVolume(t, dir, withAppendOnly("yes"), usualCapacity)), test.want)
	}
}

func TestChoiceOfTheFile(t *testing.T) {
	dump, single := []string{"dump.rdb", rdbFile("rdb", 0)}, []string{"appendonly.aof", aof("SET a aof")}
	parts := []string{manifestPath, "file 1 seq 1 type i\n", "appendonlydir/1", aof("SET a parts")}
	equalDump, damagedDump := []string{"dump.rdb", rdbFile("aof", 0)}, []string{"dump.rdb", "REDIS"}
	copiedDump := []string{"dump.rdb", rdbFile("rdb", 0, func(w *rdb.Writer) { w.Info("ctime", "1000") })}
	expiredField := func(w *rdb.Writer) {
		w.Key([]byte("h"), 0)
		w.ExpiringHash(1, 5)
		w.ExpiringField([]byte("f"), []byte("v"), 5)
	}
	const wantsYes, wantsNo = "error: start with --appendonly yes", "error: start with --appendonly no"
	for _, test := range []struct {
		name            string
		files           []string // the oldest first
		withNo, withYes string
	}{
		{"RDB", dump, "0/a=rdb", wantsNo},
		{"AOF", single, wantsYes, "0/a=aof"},
		{"parts", parts, wantsYes, "0/a=parts"},
		{"newer AOF", slices.Concat(dump, single), wantsYes, "0/a=aof"},
		{"newer parts", slices.Concat(dump, parts), wantsYes, "0/a=parts"},
		{"newer RDB", slices.Concat(parts, dump), "0/a=rdb", wantsNo},
		{"RDB of the shutdown", slices.Concat(single, equalDump), "0/a=aof", "0/a=aof"},
		{"later AOF with the same data", slices.Concat(equalDump, single), "0/a=aof", "0/a=aof"},
		{"old RDB that was copied last", slices.Concat(single, copiedDump), wantsYes, "0/a=aof"},
		{"expiries a millisecond apart", []string{"appendonly.aof", aof("SET a 1 PXAT 1893456009001"), "dump.rdb", rdbFile("1", 1893456009000)}, "0/a=1+9s", "0/a=1+9s"},
		{"a key has expired since", []string{"appendonly.aof", aof("SET a 1 PXAT 5"), "dump.rdb", rdbFile("1", 5)}, "", ""},
		{"a field has expired since", []string{"appendonly.aof", aof("SET a 1; HSETEX h PXAT 5 FIELDS 1 f v"), "dump.rdb", rdbFile("1", 0, expiredField)}, "0/a=1", "0/a=1"},
		{"older damaged RDB", slices.Concat(damagedDump, single), "error: dump.rdb: not an RDB file", "0/a=aof"},
		{"newer damaged RDB", slices.Concat(single, damagedDump), "error: dump.rdb: not an RDB file", "error: may have newer data"},
		{"empty AOF", []string{"appendonly.aof", ""}, "", ""},
		{"AOF of an older version", slices.Concat(single, parts), wantsYes, "0/a=parts"},
		{"AOF after a downgrade", slices.Concat(parts, single), wantsYes, "error: move appendonlydir away"},
		{"interrupted upgrade", slices.Concat(single, []string{manifestPath, "file appendonly.aof seq 1 type b\n"}), wantsYes, "0/a=aof"},
		{"parts of another name", parts[2:], "error: check --appendfilename", "error: check --appendfilename"},
		{"RDB that is a directory", []string{"dump.rdb/file", ""}, "error: not a regular file", "error: not a regular file"},
	} {
		for value, want := range map[string]string{"": test.withNo, "no": test.withNo, "yes": test.withYes} {
			got := outcome(loadVolume(t, volume(test.files...), withAppendOnly(value), usualCapacity))
			wantOutcome(t, test.name+", appendonly "+value, got, want)
		}
	}
}

// dumpAfter returns the RDB file that a Redis saves after these commands.
func dumpAfter(t *testing.T, commands string) string {
	t.Helper()
	store, err := loadVolume(t, volume("appendonly.aof", aof(commands)), withAppendOnly("yes"), usualCapacity)
	if err != nil {
		t.Fatal(err)
	}
	file, err := io.ReadAll(FileOf(store))
	if err != nil {
		t.Fatal(err)
	}
	return string(file)
}

// The RDB file always has the later time. Its contents decide whether the AOF lacks something.
func TestRDBFileOfAnyMomentOfTheAOF(t *testing.T) {
	history := strings.Split("SET a 1; INCR a; SET b 1 EX 9; RPUSH l x y; LPOP l; INCR a; DEL l; SELECT 2; SET a 5; "+
		"SWAPDB 2 3; SELECT 0; DECR a; RENAME b c; PERSIST c; INCRBY a 7", "; ")
	all := strings.Join(history, "; ")
	load := func(dump string) string {
		dir := volume("appendonly.aof", aof(all), "dump.rdb", dump)
		return outcome(loadVolume(t, dir, withAppendOnly("yes"), usualCapacity))
	}
	for i := range history {
		saved := strings.Join(history[:i+1], "; ")
		wantOutcome(t, "saved after "+saved, load(dumpAfter(t, saved)), "0/a=9 0/c=1 3/a=5")
	}
	for _, later := range []string{"INCR a", "DEL a", "DEL c", "SET d 1", "SET a 1", "MOVE c 1"} {
		wantOutcome(t, "without the AOF: "+later, load(dumpAfter(t, all+"; "+later)), "error: seems to have newer data")
	}
}

func TestRDBFileFromBeforeARewrite(t *testing.T) {
	at := func(seconds string) func(*rdb.Writer) { return func(w *rdb.Writer) { w.Info("ctime", seconds) } }
	for saved, want := range map[string]string{"8999": "0/a=2", "9000": "0/a=2", "9001": "error: newer data"} {
		dir := volume("appendonly.aof", rdbFile("2", 0, at("9000")), "dump.rdb", rdbFile("1", 0, at(saved)))
		wantOutcome(t, saved, outcome(loadVolume(t, dir, withAppendOnly("yes"), usualCapacity)), want)
	}
}

// Each command changes a long value, so the search for the moment of the RDB file would take quadratic time.
func TestSearchInThePastHasABound(t *testing.T) {
	const long = "SETRANGE a 1000000 x"
	dir := volume("appendonly.aof", aof(long+strings.Repeat("; APPEND a x", 1000)), "dump.rdb", dumpAfter(t, "SET a 1"))
	v := FindVolume(dir, withAppendOnly("yes"))
	_, err := v.Load(t.Context(), Options{World: stoppedClock{}, Output: noOutput{}}, usualCapacity, nil)
	if sets := v.DataSets(); err != nil || !sets[0].IsImported || sets[1].IsImported {
		t.Errorf("got %+v, %v; want only the AOF imported", sets, err)
	}
}

func TestOnlyTheLastDigitsOfADistanceMayDiffer(t *testing.T) {
	dump := rdbFile("1", 0, func(w *rdb.Writer) {
		w.Key([]byte("z"), 0)
		w.Collection(keyspace.SortedSet, 1)
		w.Text([]byte("m"))
		w.Score(152.28696963314107)
	})
	for score, want := range map[string]string{"152.28696963314098": "0/a=1 0/z=" + resp.ErrWrongType, "152.28": "error: newer data"} {
		dir := volume("appendonly.aof", aof("SET a 1; ZADD z "+score+" m"), "dump.rdb", dump)
		wantOutcome(t, score, outcome(loadVolume(t, dir, withAppendOnly("yes"), usualCapacity)), want)
	}
}

func TestOtherFilesAreNoVolume(t *testing.T) {
	dir := volume("lost+found/1", "x", "nodes.conf", "x", "temp-7.rdb", "x", "appendonlydir/temp-appendonly.aof.incr", "x")
	if v := FindVolume(dir, withAppendOnly("yes")); v != nil {
		t.Errorf("found %s", v.Name())
	}
}

func TestNamesOfTheFiles(t *testing.T) {
	dir := volume("d/a.manifest", "file 1 seq 1 type i\n", "d/1", aof("SET a 1"), "r", rdbFile("2", 0))
	wantOutcome(t, "AOF", outcome(loadVolume(t, dir, VolumeOptions{"yes", "", "a", "d", true}, usualCapacity)), "0/a=1")
	wantOutcome(t, "RDB", outcome(loadVolume(t, dir, VolumeOptions{"", "r", "a", "d", true}, usualCapacity)), "0/a=2")
}

func TestDataMustFit(t *testing.T) {
	large := " " + strings.Repeat("x", 100_000)
	for commands, want := range map[string]string{
		"SET a" + large:                                    "error: but maxmemory is",
		"SET a" + large + "; SET a 1":                      "0/a=1",
		"SET a" + large + " PXAT 5":                        "",
		"SET a" + large + "; SET b" + large + "; FLUSHALL": "error: of memory",
	} {
		dir, small := volume("appendonly.aof", aof(commands)), Capacity{Databases: 16, MaxBytes: 50_000, PeakBytes: 150_000}
		wantOutcome(t, strings.ReplaceAll(commands, large, " …"), outcome(loadVolume(t, dir, withAppendOnly("yes"), small)), want)
	}
}

func TestWhatIsTooLongForTheMemoryIsRefusedBeforeItIsRead(t *testing.T) {
	slow.Test(t)
	const refusal = "error: too long for the memory"
	long, short := strings.Repeat("x", 7<<20), " "+strings.Repeat("x", 1<<20)
	element := func(w *rdb.Writer) {
		w.Key([]byte("list"), 0)
		w.Collection(keyspace.List, 1)
		w.Text([]byte(long))
	}
	members := func(w *rdb.Writer) { // the first ones fit
		w.Key([]byte("set"), 0)
		w.Collection(keyspace.Set, 4)
		for i := range 4 {
			w.Text([]byte(long[:5<<20-i]))
		}
	}
	stream := func(fields, pending, consumers int) string {
		g := rdb.Group{Name: []byte("g"), Last: rdb.StreamID{Ms: 1 << 30}}
		for i := range consumers {
			g.Consumers = append(g.Consumers, rdb.Consumer{Name: []byte(strconv.Itoa(i))})
		}
		for i := range pending {
			g.Pending = append(g.Pending, rdb.Pending{ID: rdb.StreamID{Ms: uint64(i + 1)}})
		}
		entry := slices.Repeat([][]byte{[]byte("a")}, 2*fields)
		return rdbFile("1", 0, func(w *rdb.Writer) {
			w.Key([]byte("stream"), 0)
			s := rdb.Stream{Entries: 1, Added: 1 << 30, Last: g.Last, Groups: []rdb.Group{g}}
			w.Stream(&s, func(yield func(rdb.StreamID, [][]byte) bool) { yield(g.Last, entry) })
		}) + aof("FLUSHALL")
	}
	for name, test := range map[string]struct{ aof, want string }{
		"long members":          {rdbFile("1", 0, members) + aof("FLUSHALL"), refusal},
		"a stream":              {stream(20_000, 40_000, 1000), ""},
		"a wide entry":          {stream(100_000, 0, 0), refusal},
		"a long and wide entry": {stream(500_000, 0, 0), refusal},
		"many pending entries":  {stream(1, 300_000, 1), refusal},
		"many consumers":        {stream(1, 0, 200_000), refusal},
		"a string":              {rdbFile(long, 0) + aof("FLUSHALL"), ""},
		"an element":            {rdbFile("1", 0, element) + aof("FLUSHALL"), refusal},
		"a command":             {aof("SET a " + long + "; FLUSHALL"), refusal},
		"many commands":         {aof(strings.Repeat("SET a"+short+"; ", 30) + "FLUSHALL"), ""},
		"a short transaction":   {aof("MULTI; " + strings.Repeat("SET a"+short+"; ", 20) + "EXEC; FLUSHALL"), ""},
		"a long transaction":    {aof("MULTI; " + strings.Repeat("SET a"+short+"; ", 30) + "EXEC; FLUSHALL"), refusal},
	} {
		dir, small := volume("appendonly.aof", test.aof), Capacity{Databases: 16, PeakBytes: 30 << 20}
		wantOutcome(t, name, outcome(loadVolume(t, dir, withAppendOnly("yes"), small)), test.want)
	}
}

func TestSearchInThePastLoadsNoValueThatIsTooLong(t *testing.T) {
	dir := volume("appendonly.aof", aof("SETRANGE a 9000000 x; DEL a"), "dump.rdb", dumpAfter(t, "SET a 1"))
	for peakBytes, want := range map[int64]string{30 << 20: "", 300 << 20: "error: newer data"} {
		c := Capacity{Databases: 16, PeakBytes: peakBytes}
		wantOutcome(t, megabytes(peakBytes), outcome(loadVolume(t, dir, withAppendOnly("yes"), c)), want)
	}
}

func TestCommandsOfAFileHaveTheLimitsOfTheNode(t *testing.T) {
	heavy := `EVAL "for i = 1, 410 do redis.call('pfmerge', 'b', unpack(ARGV)) end redis.call('incr', 'a')" 0` +
		strings.Repeat(" x", 830) + "; " // it counts 100 million steps
	for commands, want := range map[string]string{
		strings.Repeat(heavy, 3) + "DEL b":                  "0/a=3",
		`EVAL "redis.call('set', 'a', #('x'):rep(5e6))" 0`:  "0/a=5000000",
		`EVAL "redis.call('set', 'a', #('x'):rep(50e6))" 0`: "error: too much memory",
	} {
		small := Capacity{Databases: 16, MaxPinnedBytes: 40 << 20, PeakBytes: 60 << 20}
		store, err := loadVolume(t, volume("appendonly.aof", aof(commands)), withAppendOnly("yes"), small)
		wantOutcome(t, commands, outcome(store, err), want)
		if err == nil && store.MaxPinnedBytes() != 0 {
			t.Errorf("%s: the store keeps a limit", commands)
		}
	}
}

func TestFullCacheIsEvictedByItsPolicy(t *testing.T) {
	slow.Test(t)
	const lasting, volatile = 300, 6000 // more than one entry evicts
	value, commands := strings.Repeat("x", 100), []string{}
	for i := range lasting {
		commands = append(commands, fmt.Sprintf("SET lasting%d %s", i, value))
	}
	for i := range volatile {
		commands = append(commands, fmt.Sprintf("SET volatile%d %s EX 100", i, value))
	}
	dir := volume("appendonly.aof", aof(strings.Join(commands, "; ")))
	for _, tt := range []struct {
		policy                string
		maxBytes, pinnedBytes int64
		fits                  bool
	}{
		{"allkeys-lru", 20_000, 0, true}, {"allkeys-lfu", 200_000, 0, true}, {"allkeys-random", 20_000, 0, true},
		{"volatile-lru", 200_000, 0, true}, {"volatile-ttl", 200_000, 0, true}, {"allkeys-lru", 1 << 30, 200_000, true},
		{"volatile-lru", 20_000, 0, false}, {"volatile-random", 20_000, 0, false}, {"noeviction", 200_000, 0, false},
	} {
		c := Capacity{Databases: 16, MaxBytes: tt.maxBytes, MaxPinnedBytes: tt.pinnedBytes, Policy: tt.policy}
		v := FindVolume(dir, withAppendOnly("yes"))
		store, err := v.Load(t.Context(), Options{World: stoppedClock{}, Output: noOutput{}}, c, nil)
		if (err == nil) != tt.fits {
			t.Errorf("%+v: %v", tt, err)
		}
		if err != nil {
			continue
		}
		if v.DataSets()[0].IsImported {
			t.Errorf("%+v: the file counts as imported, so the node would replace it", tt)
		}
		if limit := min(tt.maxBytes, 200_000); store.MemoryBytes() < limit*8/10 {
			t.Errorf("%+v: only %d bytes are left", tt, store.MemoryBytes())
		}
		left := len(query(store, 0, "KEYS", "lasting*").Array)
		if strings.HasPrefix(tt.policy, "volatile") && left != lasting {
			t.Errorf("%+v: %d keys without an expiry are left", tt, left)
		}
	}
}

func TestKeysOfAnRDBFile(t *testing.T) {
	long := strings.Repeat("x", rdb.MaxPayloadBytes+1)
	inDatabase16 := func(w *rdb.Writer) { w.Database(16, 1, 0) }
	inDatabase20 := func(w *rdb.Writer) { w.Database(20, 1, 0) }
	oneKey := func(w *rdb.Writer) {
		w.Key([]byte("k"), 0)
		w.String(1, slices.Values([][]byte{[]byte("v")}))
	}
	longKey := func(w *rdb.Writer) {
		w.Key([]byte("l"), 0)
		w.String(len(long), slices.Values([][]byte{[]byte(long)}))
	}
	twice := func(w *rdb.Writer) {
		w.Key([]byte("s"), 0)
		w.Collection(keyspace.Set, 2)
		w.Text([]byte("m"))
		w.Text([]byte("m"))
	}
	damaged := strings.Replace(rdbFile("1", 0, twice, longKey), "\x01s", "\x01t", 1)
	const searchData = "\xf7\x81\x7e\xdf\xe2\x9d\xd7\xb1\xd0\x11\x02\x01"
	const fileEnd = "\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	const module = "REDIS0009\x07\x01m\x81\x51\x20\xc1\xf9\x36\x0f\x10\x03\x00\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	for _, test := range []struct{ name, file, want string }{
		{"expired", rdbFile("1", 5), ""},
		{"long", rdbFile(long, 1000*nowSeconds+3000), "0/a=" + long + "+3s"},
		{"too few databases", rdbFile("1", 0, inDatabase16), "error: needs the setting databases 17 or more"},
		{"refused", rdbFile("1", 0, twice), `error: redoubt refuses ["RESTORE" "s"]`},
		{"refused because of damage", damaged, "error: the checksum is wrong"},
		{"the highest database", rdbFile("1", 0, inDatabase16, oneKey, inDatabase20), "error: databases 21 or more"},
		{"a module without keys", "REDIS0009\xf7\x01\x02\x02\x00\x00\x01a\x011\xff\x00\x00\x00\x00\x00\x00\x00\x00", "0/a=1"},
		{"an unused module for search", "REDIS0009" + searchData + "\x02\x00\x00\x00\x01a\x011" + fileEnd, "0/a=1"},
		{"a search index", "REDIS0009" + searchData + "\x02\x01\x05\x04idx\x00\x05\x01f\x00" + fileEnd, `error: search indexes (such as "idx")`},
		{"data of another module", "REDIS0009\xf7\x01\x02\x02\x05\x01x\x00" + fileEnd, `error: module type AAAAAAAAA (such as "x")`},
		{"module", module, "error: the module type USDB-TYPE"},
		{"empty", "", "error: unexpected EOF"},
	} {
		dir := volume("dump.rdb", test.file)
		wantOutcome(t, test.name, outcome(loadVolume(t, dir, withAppendOnly(""), usualCapacity)), test.want)
	}
}

func TestRedisThatStillWrites(t *testing.T) {
	dir := volume("appendonly.aof", aof("SET a 1"))
	write := func(_, _ int64) { dir["appendonly.aof"] = &fstest.MapFile{Data: []byte(aof("SET a 1; INCR a"))} }
	o := Options{World: stoppedClock{}, Output: noOutput{}}
	got := outcome(FindVolume(dir, withAppendOnly("yes")).Load(t.Context(), o, usualCapacity, write))
	wantOutcome(t, "a growing file", got, "error: stop the Redis that writes them")
}

// testdata/record.sh has made these volumes.
func TestRecordedVolumes(t *testing.T) {
	for _, name := range strings.Fields("redis-6.2 redis-6.2-plain redis-7.2 redis-8.6 redis-8.6-plain valkey-9.1") {
		onlyRDB, onlyAOF := VolumeOptions{"no", "dump.rdb", "none", "none", true}, withAppendOnly("yes")
		onlyAOF.DBFilename = "none"
		for _, o := range []VolumeOptions{onlyRDB, onlyAOF, withAppendOnly("")} {
			store, err := loadVolume(t, os.DirFS("testdata/"+name), o, usualCapacity)
			if err != nil {
				t.Fatalf("%s, %v: %v", name, o, err)
			}
			var got []string
			for words := range strings.SplitSeq("DBSIZE; MGET string saved gone float; LRANGE list 0 -1; SORT_RO set; "+
				"ZRANGE zset 0 -1 WITHSCORES; HMGET hash f g; PFCOUNT hll; XLEN stream; XPENDING stream g", "; ") {
				got = append(got, query(store, 0, strings.Fields(words)...).String())
			}
			got = append(got, query(store, 9, "GET", "counter").String())
			const want = `9; ["new" "1" (nil) "0.5"]; ["b" "c"]; ["2" "3"]; ["a" "1.5" "b" "2"]; ["v" "w"]; 2; 2; [1 "2-1" "2-1" [["d" "1"]]]; "2"`
			if text := strings.Join(got, "; "); text != want {
				t.Errorf("%s, %v:\ngot  %s\nwant %s", name, o, text, want)
			}
			stats := store.Stats()
			if stats.Expires != 1 || stats.Import.IsOn || stats.Libraries == 0 != strings.HasPrefix(name, "redis-6") {
				t.Errorf("%s, %v: %+v", name, o, stats)
			}
		}
	}
}

// Any bytes give commands or an error.
func FuzzAOF(f *testing.F) {
	f.Add([]byte("#TS:1\r\n" + aof("MULTI; SELECT 1; XTRIM s MAXLEN = 1 LIMIT 0; RESTORE k 0 v; EXEC")))
	f.Fuzz(func(t *testing.T, file []byte) {
		r := newAOFReader(io.NewSectionReader(bytes.NewReader(file), 0, int64(len(file))), 0)
		for _, err := r.next(1 << 30); err == nil; _, err = r.next(1 << 30) {
		}
		if r.complete > int64(len(file)) {
			t.Errorf("%d of %d bytes are complete", r.complete, len(file))
		}
	})
}

// Without these limits in its state, the node would have none.
func TestAStateJustAboveItsLimitsGetsThem(t *testing.T) {
	dir := volume("appendonly.aof", aof("SET a "+strings.Repeat("x", 1100<<10)))
	c := Capacity{Databases: 16, MaxBytes: 1 << 20, MaxPinnedBytes: 48 << 20}
	store, err := loadVolume(t, dir, withAppendOnly("yes"), c)
	if err != nil {
		t.Fatal(err)
	}
	if store.MaxMemoryOfNodes() != c.MaxBytes || store.MaxPinnedBytes() != c.MaxPinnedBytes {
		t.Errorf("the limits are %d and %d", store.MaxMemoryOfNodes(), store.MaxPinnedBytes())
	}
}

func TestKeysAboveTheirLimitMustFitTheRealHeap(t *testing.T) {
	var commands []string
	for i := range 4000 {
		commands = append(commands, fmt.Sprintf("SET %02000d 1", i))
	}
	dir := volume("appendonly.aof", aof(strings.Join(commands, "; ")+"; FLUSHALL"))
	for _, test := range []struct {
		maxPinnedBytes    int64
		isHeapFull, loads bool
	}{{4 << 20, false, true}, {4 << 20, true, false}, {16 << 20, true, true}} {
		c := Capacity{Databases: 16, MaxPinnedBytes: test.maxPinnedBytes, PeakBytes: 64 << 20}
		c.IsHeapFull = func() bool { return test.isHeapFull }
		if _, err := loadVolume(t, dir, withAppendOnly("yes"), c); (err == nil) != test.loads {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

func TestIdleTimesAreLeftOutIfTheyDoNotFit(t *testing.T) {
	slow.Test(t)
	file := []byte("REDIS0009")
	for i := range 50_000 {
		file = append(file, 0xf8, 60, 0, 2, byte(i>>8), byte(i), 1, '1')
	}
	dir := volume("dump.rdb", string(file)+"\xff\x00\x00\x00\x00\x00\x00\x00\x00")
	c := usualCapacity
	c.MaxBytes, c.PeakBytes = 0, 0
	whole, err := loadVolume(t, dir, withAppendOnly(""), c)
	if err != nil || whole.AccessTableBytes() == 0 {
		t.Fatalf("without a limit there is no table: %v", err)
	}
	c.PeakBytes = whole.MemoryBytes() + whole.KeptBytes() + 1000
	if store, err := loadVolume(t, dir, withAppendOnly(""), c); err != nil || store.AccessTableBytes() > 0 {
		t.Errorf("with memory only for the keys there is a table, or an error: %v", err)
	}
}
