package sim

import (
	"math/rand/v2"
	"slices"
	"strconv"

	"redoubt/fsm"
	"redoubt/fsm/registry"
	"redoubt/fsm/search"
)

// everything is a client that uses all commands, databases, transactions and both protocol
// versions. All these clients share one generator.
type everything struct {
	w         *World
	generator *generator
	author    author
	left      int
	db, proto int        // of the connection; db -1: unknown
	held      [][][]byte // the rest of a pipeline that was split
}

func (e *everything) connected() { e.db, e.proto, e.held = 0, 2, nil }

func (e *everything) next(rng *rand.Rand) [][][]byte {
	out := e.held
	e.held = nil
	if len(out) == 0 {
		out = e.pipeline(rng)
	}
	// A transaction may arrive in pieces.
	if end := len(out) - 1; e.w.plan.Pieces && end > 0 && rng.IntN(3) == 0 {
		cut := 1 + rng.IntN(end)
		out, e.held = out[:cut:cut], out[cut:]
		e.w.Marks.TransactionInPieces.reachIf(endsInTransaction(out))
	}
	return out
}

// endsInTransaction reports whether the last MULTI has no EXEC yet.
func endsInTransaction(out [][][]byte) bool {
	for _, args := range slices.Backward(out) {
		switch string(args[0]) {
		case "MULTI":
			return true
		case "EXEC":
			return false
		}
	}
	return false
}

func (e *everything) pipeline(rng *rand.Rand) [][][]byte {
	if e.left <= 0 {
		return nil
	}
	var out [][][]byte
	for _, g := range e.generator.pipeline(&e.author, epochMs+e.w.nowUs/1000) {
		if e.proto != e.author.proto {
			e.proto = e.author.proto
			out = append(out, words("HELLO", strconv.Itoa(e.proto)))
		}
		// Waiting clients belong to another workload. Within a transaction these commands do
		// not wait, but an odd session may end the transaction too early. A transaction also opens no
		// cursor, whose ID would be random.
		if slices.ContainsFunc(g.commands, mayWait) || slices.ContainsFunc(g.commands, opensCursor) {
			if e.w.plan.OddSessions {
				continue
			}
			g.multi = true
		}
		odd := e.w.plan.OddSessions && rng.IntN(6) == 0
		if odd && g.multi {
			out = e.watchBefore(rng, out, &g)
		}
		if e.db != e.author.db {
			e.db = e.author.db
			out = append(out, words("SELECT", strconv.Itoa(e.db)))
		}
		start := len(out)
		if g.multi {
			out = append(out, words("MULTI"))
		}
		out = append(out, g.commands...)
		if g.multi {
			out = append(out, words("EXEC"))
		}
		if odd {
			out = e.odd(rng, out, start)
		}
	}
	e.left -= len(out)
	return out
}

func mayWait(args [][]byte) bool {
	spec, _ := registry.Commands.Resolve(args)
	return spec != nil && fsm.MayWait(spec, args)
}

func opensCursor(args [][]byte) bool {
	spec, _ := registry.Commands.Resolve(args)
	return spec != nil && spec.Name == "ft.aggregate" && search.CursorOptionsOf(args).IsWanted
}

// watchBefore adds WATCH commands for keys of the following transaction. Sometimes it watches a
// key twice or in another database.
func (e *everything) watchBefore(rng *rand.Rand, out [][][]byte, g *group) [][][]byte {
	key := []byte("k0")
	if args := g.commands[rng.IntN(len(g.commands))]; len(args) > 1 {
		key = args[1]
	}
	for range 1 + rng.IntN(3) {
		switch rng.IntN(4) {
		case 0:
			e.db = rng.IntN(databases)
			out = append(out, words("SELECT", strconv.Itoa(e.db)))
		case 1:
			out = append(out, words("SET", string(key), "between"))
		}
		if rng.IntN(3) == 0 {
			out = append(out, [][]byte{[]byte("WATCH"), key, []byte("other"), key})
		} else {
			out = append(out, [][]byte{[]byte("WATCH"), key})
		}
	}
	return out
}

// odd inserts a command after position start that disturbs a transaction.
func (e *everything) odd(rng *rand.Rand, out [][][]byte, start int) [][][]byte {
	at := start + rng.IntN(len(out)-start+1)
	switch rng.IntN(8) {
	case 0:
		return slices.Insert(out, at, words("NOSUCH", "a"))
	case 1:
		return slices.Insert(out, at, words("GET"))
	case 2:
		return slices.Insert(out, at, words("WATCH", "k0"))
	case 3:
		return slices.Insert(out, at, words("MULTI"), words("GET", "k0"), words("EXEC"))
	case 4:
		return slices.Insert(out, at, words("UNWATCH"))
	case 5:
		return slices.Insert(out, at, words("DISCARD"))
	case 6:
		return slices.Insert(out, at, words("EXEC"))
	default:
		e.db = -1 // unknown, because it depends on the transaction
		return slices.Insert(out, at, words("SELECT", strconv.Itoa(rng.IntN(databases))))
	}
}
