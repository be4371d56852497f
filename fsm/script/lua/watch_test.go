package lua

import "testing"

func TestWatchSeesWritesToOlderObjects(t *testing.T) {
	m := New()
	m.Start(Load, testLimits)
	p, err := m.Compile("@library", `
		local count, list, meta = 0, {1, 2, inner = {}}, {}
		setmetatable(list, meta)
		local walk = coroutine.wrap(function() while true do coroutine.yield(1) end end)
		return function(what)
			local own = {}
			own.x, own[1] = 1, 2
			if what == 'read' then return count + list[1] + #list end
			if what == 'variable' then count = count + 1 end
			if what == 'element' then list[1] = 1 end
			if what == 'new element' then list[3] = 1 end
			if what == 'new field' then list.x = 1 end
			if what == 'inner' then list.inner.x = 1 end
			if what == 'rawset' then rawset(list, 'x', 1) end
			if what == 'metatable' then setmetatable(list, nil) end
			if what == 'in metatable' then meta.__index = own end
			if what == 'coroutine' then walk() end
		end`)
	if err != nil {
		t.Fatal(err)
	}
	results, err := m.Call(m.Load(p))
	if err != nil {
		t.Fatal(err)
	}
	f := results[0]
	m.Watch(f)
	for _, what := range []string{"read", "variable", "element", "new element", "new field", "inner", "rawset",
		"metatable", "in metatable", "coroutine", "nothing"} {
		m.Start(Run, testLimits)
		if _, err := m.Call(f, String(what)); err != nil {
			t.Fatal(err)
		}
		if want := what != "read" && what != "nothing"; m.Touched() != want {
			t.Errorf("%s: touched is %v", what, m.Touched())
		}
	}
}

func TestAMachineIsReplacedBeforeItsMarksOverflow(t *testing.T) {
	m := New()
	m.memory.mark = 1<<31 - 1
	if m.NeedsReplacement() {
		t.Error("the machine is replaced too early")
	}
	m.Start(Run, testLimits)
	m.reachable()
	if !m.NeedsReplacement() {
		t.Errorf("the machine stays after %d counts", m.memory.mark)
	}
}
