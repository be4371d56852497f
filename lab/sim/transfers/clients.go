package transfers

import (
	"fmt"
	"slices"
	"strings"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/fsm/syntax"
	"redoubt/lab/commandgen"
)

// startClients fills the source, and sets w.write.
func (w *world) startClients() {
	duration := func() int64 { return pick[int64](w.rng, 5, 100, 1500, 5000, 3_600_000, 3_600_000) }
	keys := strings.Split("a b c d e f g h i j k l", " ")[:3+w.rng.IntN(10)]
	g := commandgen.NewGenerator(w.rng, commandgen.Config{
		Forms: slices.DeleteFunc(registry.Commands.Forms(), w.isLeftOut), Keys: keys, Databases: databases,
		Value: func() string {
			return pick(w.rng, fmt.Sprint(w.rng.IntN(100)), fmt.Sprint("v", w.rng.IntN(1000)), "", "\r\n\x00\xff")
		},
		DurationMs: duration,
		MomentMs:   func() int64 { return w.now.UnixMilli() + 1000 + duration() },
	})
	documentShare := pick(w.rng, 0, 0.1, 0.3)
	next := func() fsm.Command {
		if w.oldRedis == "" && w.chance(documentShare) {
			return parse(0, w.documentCommand(keys))
		}
		args := g.Command()
		if w.chance(0.3) { // the effect of this command shows how often it was executed
			args = words("RPUSH", pick(w.rng, "list", "queue"), fmt.Sprint(w.rng.IntN(1000)))
		}
		return commandIn(pick(w.rng, 0, 0, w.rng.IntN(databases)), args)
	}
	var first []fsm.Command
	for range w.rng.IntN(60) {
		first = append(first, next())
	}
	for range pick(w.rng, 0, 0, 0, 0, 0, 0, 30) {
		first = append(first, parse(1, fmt.Sprintf("SET key%d value", w.rng.IntN(100))))
	}
	for i := range w.longValues {
		first = append(first, w.longValue(fmt.Sprint("long", i))...)
	}
	w.source.apply(first...)
	left := pick(w.rng, 0, 10, 100, 200)
	if w.job == load {
		w.file, left = w.source.rdb(), 0
	}
	w.write = func() {
		if left == 0 || !w.acceptsWrite() {
			return
		}
		left--
		queue := []fsm.Command{next()}
		for range pick(w.rng, 0, 0, 0, 0, 0, 1, 2, 3, pick(w.rng, 5, 5, 5, 60)) {
			queue = append(queue, next())
		}
		w.writeAsClient(queue)
	}
}

// documentCommand returns a change of an index or a document. Few of the commands of the generator find their index.
func (w *world) documentCommand(keys []string) string {
	index, alias, key := pick(w.rng, "i1", "i2", "i3"), pick(w.rng, "x", "y"), pick(w.rng, keys...)
	field := fmt.Sprint("$.n AS f", w.rng.IntN(100), " ", pick(w.rng,
		"NUMERIC SORTABLE", "TAG CASESENSITIVE", "TEXT WEIGHT 2 INDEXMISSING", "GEO",
		"VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2", "VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC IP"))
	rule := pick(w.rng, "JSON", "HASH", "JSON PREFIX 2 a b LANGUAGE german")
	create := " " + index + " ON " + rule + " SCHEMA " + field
	return pick(w.rng,
		"FT.CREATE"+create, "FT._CREATEIFNX"+create, "FT.ALTER "+index+" SCHEMA ADD "+field,
		"FT.DROPINDEX "+index+pick(w.rng, "", " DD"),
		"FT.ALIASADD "+alias+" "+index, "FT.ALIASUPDATE "+alias+" "+index, "FT.ALIASDEL "+alias,
		"JSON.SET "+key+` $ {"n":1,"a":[0.5]}`, "JSON.NUMINCRBY "+key+" $.n 1", "JSON.ARRAPPEND "+key+" $.a 2")
}

// isLeftOut reports whether the clients do not use a command.
func (w *world) isLeftOut(f syntax.Form) bool {
	name := strings.Split(f.Name, "|")
	arguments := make([]string, max(f.Arity, -f.Arity)-len(name))
	spec, _ := registry.Commands.Resolve(words(append(name, arguments...)...))
	expiresFields := f.Group == "hash" && (strings.Contains(f.Name, "expire") || strings.HasSuffix(f.Name, "etex"))
	return spec.Class != command.Write || strings.HasPrefix(f.Name, "redoubt") || strings.HasPrefix(f.Name, "acl") ||
		w.oldRedis != "" && (expiresFields || strings.HasPrefix(f.Name, "function") || registry.OfGroup(f.Group) != nil)
}

// acceptsWrite reports whether the node of a client executes a write now.
func (w *world) acceptsWrite() bool {
	n := pick(w.rng, w.source.nodes...)
	isStopped := w.pause == 0 && w.isCuttingOver()
	return !isStopped && !w.now.Before(n.pausedUntil) && !w.now.Before(w.source.fullUntil)
}

func (w *world) writeAsClient(queue []fsm.Command) {
	w.tracef("client: %v", transaction(queue))
	w.source.execute(fsm.Command{Proto: 2, Exec: &fsm.Exec{Commands: queue}})
}

// transaction prints commands for the trace.
type transaction []fsm.Command

func (t transaction) String() (text string) {
	for _, c := range t {
		if c.Args != nil {
			text += fmt.Sprintf("%d%.120q ", c.DB, c.Args[:min(len(c.Args), 16)])
		}
	}
	return text
}

func parse(db int, line string) fsm.Command { return commandIn(db, words(strings.Fields(line)...)) }

// longValue returns the commands that make a value of more than a megabyte.
func (w *world) longValue(name string) (commands []fsm.Command) {
	db := w.rng.IntN(databases)
	add := func(format string, args ...any) { commands = append(commands, parse(db, fmt.Sprintf(format, args...))) }
	format := pick(w.rng, "APPEND %s %s", "RPUSH %s %s", "SADD %s %s", "HSET %s %s 1", "ZADD %s 1 %s", "XADD %s * f %s")
	if w.oldRedis == "" && w.chance(0.3) { // the commands below fail then
		example := pick(w.rng, registry.Types...).Example
		commands = append(commands, commandIn(db, words("EVAL", example, "1", name, "1200000")))
	}
	for i := range 20 {
		add(format, name, fmt.Sprint(i, strings.Repeat("x", 56_000)))
	}
	add("XGROUP CREATE %s g 0", name) // the other types refuse these three
	add("XREADGROUP GROUP g c COUNT 3 STREAMS %s >", name)
	add("XTRIM %s MAXLEN 19", name)
	if w.chance(0.5) {
		add("PEXPIRE %s %d", name, pick(w.rng, 1000, 3_600_000))
	}
	return commands
}
