package lua

import (
	"strings"
	"testing"
)

// The price of a compilation decides what a logged script does, so it never changes. Besides the text, a script
// pays for its memory, and for the variables that lie between a name and its declaration.
func TestPriceOfCompilationStays(t *testing.T) {
	sixteen, eight := "local a"+strings.Repeat(",p", 15)+" ", "local b"+strings.Repeat(",q", 7)+" "
	for source, want := range map[string]int64{
		sixteen + "return a, z":                                                 113,
		sixteen + "return function() return z, z, z end":                        208,
		sixteen + "return function() return a, a, a end":                        204,
		sixteen + "return function(a) return a end":                             197,
		sixteen + "return function() do local a end return a end":               213,
		sixteen + "return function() " + eight + "g = function() g = b end end": 304,
		sixteen + "return function() " + eight + "b = function() b = a end end": 302,
		sixteen + "return function() " + eight + "a = function() a = a end end": 301,
		"do " + sixteen + "end return function() return a end":                  203,
		eight + "local c = function() return c, c end":                          188,
		eight + "local function c() return c, c end":                            185,
	} {
		m := New()
		m.Start(Run, testLimits)
		if _, err := m.Compile("", source); err != nil {
			t.Fatal(source, err)
		}
		textPrice := int64(compileCharge + len(source)*compileByteCharge)
		if got := testLimits.Instructions - m.InstructionsLeft() - textPrice; got != want {
			t.Errorf("%s: %d instructions besides the text, want %d", source, got, want)
		}
	}
}
