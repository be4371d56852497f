package script

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

// numbered joins n copies of a format, each with its number.
func numbered(format, separator string, n int) string {
	words := make([]string, n)
	for i := range words {
		words[i] = fmt.Sprintf(format, 100+i)
	}
	return strings.Join(words, separator)
}

// The store counts one step for each byte of a script that it compiles, and a step takes about 100 ns of CPU time.
// A search through the variables, blocks or functions around a statement makes that thousands.
func TestCompilationTakesLinearTime(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	const textBytes, maxNs = 40_000, 1500
	locals, uses := "local "+numbered("v%d", ",", 190)+" ", "x = {"+numbered("v%d", ",", 59)+"} "
	levels := map[string]string{
		"blocks":         "do ",
		"functions":      "function f() ",
		"few variables":  "local a,b,c,d,e,f,g function f() ",
		"many variables": "function f() local " + strings.Repeat("a,", 190) + "a ",
		"captures":       "function f() " + uses,
		"loops":          "while x do ",
		"tests":          "if x then ",
	}
	statements := []string{
		"x={" + strings.Repeat("z,", 100) + "}", "x={" + strings.Repeat("a,", 100) + "}", uses, "do local z end",
		"x=function() return v100, v150 end", "x=" + strings.Repeat("z or ", 1000) + "z", "if z then elseif z then end",
		"x=not not not (" + strings.Repeat("z and ", 1000) + "z)", "z,z,z,z,z=1", "while z do do break end end",
	}
	for name, level := range levels {
		for _, statement := range statements {
			inner := strings.Repeat(statement+" ", textBytes/len(statement))
			text := []byte(locals + strings.Repeat(level, 180) + inner + strings.Repeat(" end", 180))
			startNs := threadNs()
			_, err := New(testLimits).Compile("", text)
			ns := (threadNs() - startNs) / int64(len(text))
			if err != nil {
				t.Errorf("%.40s within %s: %v", statement, name, err)
			} else if ns > maxNs {
				t.Errorf("%.40s within %s: %d ns for each byte", statement, name, ns)
			}
		}
	}
}
