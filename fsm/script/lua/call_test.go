package lua

import "testing"

func TestFunctionsInGo(t *testing.T) {
	m := New()
	twice := m.NewFunction(func(c *Call) {
		for range 2 {
			c.Push(c.Call(c.Function(1), c.Arg(2)))
		}
	})
	length := m.NewFunction(func(c *Call) { c.Push(Number(float64(len(c.String(1))))) })
	got, err := m.Call(twice, length, String("four"))
	if err != nil || len(got) != 2 || got[1] != Number(4) {
		t.Errorf("got %v, %v", got, err)
	}
	_, err = m.Call(length, Nil)
	if err == nil || err.Error() != "bad argument #1 to '?' (string expected, got nil)" {
		t.Errorf("got %v", err)
	}
}
