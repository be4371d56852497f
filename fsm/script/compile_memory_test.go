package script

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"redoubt/internal/slow"
)

// Each case is a construct that makes much code from little source.
func TestCompilingAllocatesNoMoreThanItCounts(t *testing.T) {
	slow.Test(t)
	const sourceBytes = 400_000
	repeated := func(part func(i int) string) string {
		var b strings.Builder
		for i := 0; b.Len() < sourceBytes; i++ {
			b.WriteString(part(i))
		}
		return b.String()
	}
	chain := func(first, link string) string {
		return repeated(func(int) string { return first + strings.Repeat(link, 90) + "b " })
	}
	for name, source := range map[string]string{
		"comparisons": chain("a=", "c<"),
		"conditions":  chain("a=", "c<c or "),
		"signs":       chain("a=", "-#"),
		"sums":        chain("a=", "c+"),
		"indexes":     chain("a=", "c."),
		"calls":       chain("c", `""`) + "()",
		"tables":      repeated(func(int) string { return "a={" + strings.Repeat("{},", 90) + "} " }),
		"functions":   repeated(func(int) string { return "a=function()end " }),
		"captures":    repeated(func(int) string { return "a=function()return function()return a,b end end " }),
		"locals":      repeated(func(int) string { return "do local " + strings.Repeat("c,", 90) + "c end " }),
		"numbers":     "a={" + repeated(func(i int) string { return fmt.Sprint(i, ",") }) + "}",
		"names":       "a={" + repeated(func(i int) string { return fmt.Sprintf("x%x,", i) }) + "}",
		"loop":        "for " + repeated(func(int) string { return "c," }) + "c in a do end",
	} {
		m, body, counted := New(Limits{}), []byte("local a,b "+source), 0
		m.environment()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, _ = m.CompileWithin("id", body, func(bytes int) { counted += bytes }) // an error needs memory too
		runtime.ReadMemStats(&after)
		if allocated := int(after.TotalAlloc - before.TotalAlloc); allocated > counted+counted/2 {
			t.Errorf("%s: %d KB are allocated, and %d KB count", name, allocated>>10, counted>>10)
		}
	}
}
