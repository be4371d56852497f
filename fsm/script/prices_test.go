package script

import (
	"math"
	"runtime"
	"strings"
	"testing"
)

// loopNs returns the CPU time of a loop that evaluates an expression until it has used a fixed number of instructions.
func loopNs(t *testing.T, number, expression string) int64 {
	m := New(Limits{Instructions: 40_000, MemoryBytes: 1 << 30, Surcharges: true})
	source := "local n = " + number + " local s, t, f = '1.5', {n,n,n,n,n,n,n,n}, function() end " +
		"local cycle = {} cycle.a = cycle local deep = ('['):rep(1002) for i = 1, 1e9 do local _ = " + expression + " end"
	p, err := m.Compile("", []byte(source))
	if err != nil {
		t.Fatal(expression, err)
	}
	m.environment()
	startNs := threadNs()
	_, _ = m.Run(p, nil, nil, &fixedHost{}, 2, nil)
	return threadNs() - startNs
}

// shortOperations returns expressions with the variables of loopNs.
func shortOperations() []string {
	expressions := []string{
		"s..n", "n" + strings.Repeat("..n", 20), "n^0.3", "1.1^n", "s+1", "{}", "{n,n,n}", "function() return n end",
		"pcall(function() return t.x.y end)", "coroutine.wrap(f)()", "loadstring('')", "loadstring('(')",
		"pcall(cjson.encode,cycle)", "pcall(cmsgpack.pack,cycle)", "pcall(cjson.decode,deep)",
	}
	for _, name := range libraryFunctions() {
		for _, args := range []string{"", "s", "n", "n,n", "s,s", "s,'.',n", "'%.99f',n", "'d',n", "f", "t", "'ping',n"} {
			expressions = append(expressions, name+"("+args+")", strings.TrimSuffix("pcall("+name+","+args, ",")+")")
		}
	}
	return expressions
}

// A compilation counts its length, whatever the text is.
func TestNoNumberIsMuchSlowerToCompileThanItsLength(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	const textBytes, maxRatio, tries = 20_000, 20, 5
	compileNs := func(number string) int64 {
		source, bestNs := "return {"+strings.Repeat(number+",", textBytes/len(number+","))+"}", int64(math.MaxInt64)
		for range tries {
			startNs := threadNs()
			if _, err := New(testLimits).Compile("", []byte(source)); err != nil {
				t.Fatal(number, err)
			}
			bestNs = min(bestNs, threadNs()-startNs)
		}
		return bestNs
	}
	usualNs := compileNs("1")
	for _, number := range []string{"9e308", "9e999", "1e-323", "1e-330", "1e23", "2.4703282292062327208e-324"} {
		if ns := compileNs(number); ns > maxRatio*usualNs {
			t.Errorf("%s takes %d times as long as 1", number, ns/usualNs)
		}
	}
}

// All nodes execute the instructions that the log admits, however long they take. So no operation may be much slower
// than its price says.
func TestNoShortOperationIsMuchSlowerThanItsPrice(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes ten seconds")
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	const maxRatio, tries = 6, 20
	for _, expression := range shortOperations() {
		additionNs := min(loopNs(t, "1", "n+i"), loopNs(t, "1", "n+i"))
		for _, number := range []string{"12345.678", "1.2345e300", "1.2345e-160", "4.9e-320"} {
			ns := loopNs(t, number, expression)
			for try := 1; try < tries && ns > maxRatio*additionNs; try++ {
				ns = min(ns, loopNs(t, number, expression))
			}
			if ns > maxRatio*additionNs {
				t.Errorf("%.60s with n = %s takes %d times as long as an addition", expression, number, ns/additionNs)
			}
		}
	}
}
