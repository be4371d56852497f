package lua

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"redoubt/internal/slow"
)

// writer writes random programs. All of them end, because loops have few rounds and functions call
// only earlier functions.
type writer struct {
	*rand.Rand
	out       strings.Builder
	locals    []string
	functions []string
	depth     int
	inLoop    bool
	vararg    bool
}

func (w *writer) pick(options ...string) string { return options[w.IntN(len(options))] }

func (w *writer) printf(format string, args ...any) { fmt.Fprintf(&w.out, format, args...) }

func (w *writer) variable() string { return w.locals[w.IntN(len(w.locals))] }

// place is something that can be assigned to.
func (w *writer) place() string {
	switch w.IntN(5) {
	case 0:
		return w.variable() + w.pick(".x", ".y", ".z", "[1]", "[2]", "[3]")
	case 1:
		return w.variable() + "[" + w.expr(1) + "]"
	}
	return w.variable()
}

func (w *writer) atom() string {
	switch w.IntN(18) {
	case 0:
		return w.pick("nil", "true", "false")
	case 1:
		return w.pick("'a'", "'b'", "'x'", "'10'", "'0x5'", "''", "' 7 '", "'1e1'")
	case 2, 3:
		return w.pick("0", "1", "2", "3", "5", "0.5", "-1", "1e15", "100", "7.25")
	case 4:
		return w.variable() + w.pick(".x", ".y", ".z", "[1]", "[2]", "[3]", ".x.y")
	case 5:
		if w.vararg {
			return w.pick("...", "(...)", "select('#', ...)")
		}
	case 6:
		return w.pick("{}", "{1, 2, 3}", "{x = 1, y = 2}", "{x = {y = 5}, 7}")
	case 14:
		return "function(p, ...) " + w.variable() + " = " + w.pick("p", "...", w.variable()) + " return " + w.variable() + " end"
	case 15:
		return "setmetatable({x = " + w.variable() + "}, {__" + w.pick("index", "newindex", "call", "add", "sub", "concat", "unm", "eq", "lt", "le", "len") +
			" = " + w.pick("function(p, q) return q end", "function(p, q) return p end", "function(...) return ... end", "{x = 3, y = 4}",
			"function(p, q) "+w.variable()+" = q return 5 end", w.variable()) + "})"
	case 16:
		return w.variable() + w.pick(":x(1)", "(1, 2)", ".x(3)", ":len()")
	case 7:
		if len(w.functions) > 0 {
			return w.pick(w.functions...) + "(" + w.expr(1) + ", " + w.expr(1) + ")"
		}
	}
	return w.variable()
}

func (w *writer) expr(depth int) string {
	if depth <= 0 || w.IntN(4) == 0 {
		return w.atom()
	}
	a, b := w.expr(depth-1), w.expr(depth-1)
	switch w.IntN(12) {
	case 0, 1, 2, 3:
		return a + " " + w.pick("+", "-", "*", "/", "%", "..", "+", "-") + " " + b
	case 4, 5:
		return a + " " + w.pick("==", "~=", "<", ">", "<=", ">=", "==", "~=") + " " + b
	case 6, 7:
		return a + " " + w.pick("and", "or") + " " + b
	case 8:
		return "(" + a + ")"
	case 9:
		return w.pick("not ", "-", "#", "not not ") + a
	case 10:
		return w.pick("type", "tostring", "tonumber", "not ") + "(" + a + ")"
	}
	return "{" + a + ", x = " + b + ", " + w.expr(depth-1) + "}"
}

func (w *writer) block() {
	locals, functions := len(w.locals), len(w.functions)
	w.depth++
	for range 1 + w.IntN(4) {
		w.statement()
	}
	w.depth--
	w.locals, w.functions = w.locals[:locals], w.functions[:functions]
}

func (w *writer) statement() {
	choice := w.IntN(20)
	if w.depth > 4 {
		choice = w.IntN(9)
	}
	switch choice {
	case 0, 1, 2, 3:
		w.printf("%s = %s\n", w.place(), w.expr(2))
	case 4:
		w.printf("%s, %s = %s, %s\n", w.place(), w.place(), w.expr(1), w.expr(1))
	case 5, 6:
		name := fmt.Sprintf("v%d", len(w.locals))
		w.printf("local %s = %s\n", name, w.expr(2))
		w.locals = append(w.locals, name)
	case 7:
		w.printf("local ok, e = pcall(function() %s = %s end) %s = e\n", w.place(), w.expr(2), w.variable())
	case 8:
		if w.inLoop {
			w.printf("if %s then break end\n", w.expr(2))
		}
	case 9, 10, 11:
		w.printf("if %s then\n", w.expr(2))
		w.block()
		if w.IntN(2) == 0 {
			w.printf("elseif %s then\n", w.expr(1))
			w.block()
		}
		if w.IntN(2) == 0 {
			w.printf("else\n")
			w.block()
		}
		w.printf("end\n")
	case 12, 13, 14, 15:
		w.loop()
	default:
		w.function()
	}
}

func (w *writer) loop() {
	was := w.inLoop
	w.inLoop = true
	name := fmt.Sprintf("v%d", len(w.locals))
	switch w.IntN(5) {
	case 0:
		w.printf("for %s = %s do\n", name, w.pick("1, 3", "3, 1, -1", "1, 2, 0.5", "5, 4"))
		w.locals = append(w.locals, name)
		w.block()
		w.printf("end\n")
	case 1:
		w.printf("for %s, k in ipairs({%s, %s}) do\n", name, w.expr(1), w.expr(1))
		w.locals = append(w.locals, name, "k")
		w.block()
		w.locals = w.locals[:len(w.locals)-1]
		w.printf("end\n")
	case 2:
		w.printf("local n%d = 0 while n%d < 3 do n%d = n%d + 1\n", len(w.locals), len(w.locals), len(w.locals), len(w.locals))
		w.locals = append(w.locals, name)
		w.printf("local %s = n%d\n", name, len(w.locals)-1)
		w.block()
		w.printf("end\n")
	case 3:
		w.printf("local m%d = 0 repeat m%d = m%d + 1 local %s = m%d\n", len(w.locals), len(w.locals), len(w.locals), name, len(w.locals))
		until := len(w.locals)
		w.locals = append(w.locals, name)
		w.block()
		w.printf("until m%d >= 3 or %s\n", until, w.expr(1))
	default:
		w.printf("for _, %s in next, {%s, %s} do\n", name, w.expr(1), w.expr(1))
		w.locals = append(w.locals, name)
		w.block()
		w.printf("end\n")
	}
	w.locals = w.locals[:len(w.locals)-1]
	w.inLoop = was
}

func (w *writer) function() {
	name := fmt.Sprintf("f%d", len(w.functions))
	inLoop, vararg := w.inLoop, w.vararg
	locals := len(w.locals)
	w.inLoop = false
	w.vararg = w.IntN(2) == 0
	w.printf("local function %s(p, q%s)\n", name, map[bool]string{true: ", ..."}[w.vararg])
	w.locals = append(w.locals, "p", "q")
	w.block()
	w.printf("return %s\nend\n", w.expr(2))
	w.locals = w.locals[:locals]
	w.inLoop, w.vararg = inLoop, vararg
	w.functions = append(w.functions, name)
	w.printf("%s = %s(%s, %s, %s)\n", w.variable(), name, w.expr(1), w.expr(1), w.expr(1))
}

func randomProgram(seed uint64) string {
	w := &writer{Rand: rand.New(rand.NewPCG(seed, 0))}
	w.printf("local a, b, c, d = 1, 'x', {x = {y = 2}, 5, 6}, nil\n")
	w.locals = []string{"a", "b", "c", "d"}
	for range 2 + w.IntN(6) {
		w.statement()
	}
	w.printf("return a, b, c, d\n")
	return w.out.String()
}

var (
	programs = flag.Uint64("programs", 1500, "how many random programs are compared with Redis")
	first    = flag.Uint64("seed", 0, "the seed of the first of them")
	address  = regexp.MustCompile("0x[0-9a-f]{12}")
)

func TestRandomProgramsAgainstRedis(t *testing.T) {
	slow.Test(t)
	redis := startRedis(t)
	failures := 0
	for seed := range *programs {
		seed += *first
		source := randomProgram(seed)
		got := address.ReplaceAllString(evalLikeRedis(t, source), "0x")
		if got == errMemory.Error() || got == ErrInstructions.Error() {
			continue // Redis has no such limits, and would use all memory
		}
		if want := address.ReplaceAllString(redis(source), "0x"); got != want {
			t.Errorf("seed %d\n%s\n got %s\nwant %s", seed, source, got, want)
			failures++
			if failures == 5 {
				return
			}
		}
	}
}
