package script

import (
	"fmt"
	"runtime"
	"runtime/metrics"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"redoubt/internal/slow"
)

func liveBytes() int64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// libraryFunctions returns the name of each function of each library.
func libraryFunctions() (names []string) {
	for name, global := range New(testLimits).environment().lua.Globals().All {
		prefix, _ := name.AsString()
		if global.AsTable() == nil {
			continue
		}
		for key, value := range global.AsTable().All {
			if suffix, _ := key.AsString(); value.AsFunction() != nil {
				names = append(names, prefix+"."+suffix)
			}
		}
	}
	return names
}

// libraryCalls returns calls of these functions. s stands for a long string.
func libraryCalls() (calls []string) {
	for _, name := range libraryFunctions() {
		for _, args := range []string{"s", "s,2,9", "s,'^...'", "'%.3s',s", "'c3',s", "'',s,''", "{s}"} {
			calls = append(calls, fmt.Sprintf("pcall(%s,%s)", name, args))
		}
	}
	return calls
}

// heapHost measures the heap while a script allocates, and when it calls redis.log(0, 'end').
type heapHost struct {
	fixedHost
	newBytes  int
	mostBytes int64
}

const smallLimitBytes = 512 << 10

func (h *heapHost) Log(_ int, message string) {
	if message == "end" {
		h.makeRoom(smallLimitBytes)
	}
}

func (h *heapHost) makeRoom(bytes int) {
	h.newBytes += bytes
	if h.newBytes >= smallLimitBytes*3/4 {
		h.newBytes, h.mostBytes = 0, max(h.mostBytes, liveBytes())
	}
}

// keepers are scripts that keep as much as they can in t. long returns a new string, and fill keeps results.
var keepers = []string{
	"fill(1e5, function(i) return {} end)",
	"fill(1e5, function(i) return {[i]=i} end)",
	"fill(1e5, function(i) return 'x'..i end)",
	"fill(1e5, function(i) return function() return i end end)",
	"fill(1e5, function(i) return coroutine.create(long) end)",
	"local a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p,q,r,s,u,v,w,x,y,z " +
		"fill(1e5, function() return function() return a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p,q,r,s,u,v,w,x,y,z end end)",
	"local function f(n) local a,b,c,d,e,g,h,i,j,k,l,m,o,p,q,r,s,u,v,w,x,y,z " +
		"do local _ = function() return a,b,c,d,e,g,h,i,j,k,l,m,o,p,q,r,s,u,v,w,x,y,z end end " +
		"if n > 0 then f(n-1) else coroutine.yield() end return 1 end fill(999, function() return ended(function() f(80) end) end)",
	"fill(99, function() return loadstring('local a --'..long():sub(9000), 'name') end)",
	"fill(99, function() return ended(function() local s = long(); (function() return s end)() end) end)",
	"local n local function f() n = n-1 if n > 0 then f() end end fill(99, function() n = 1030 return ended(f) end)",
	"for i=99,1,-1 do local a = {('x'):rep(i):byte(1,i)} a[i] = long() redis.pcall(unpack(a)) end",
	"local function f(n) if n > 0 then pcall(f, n-1) else long():gmatch('')() end end for i=99,1,-1 do f(i) end",
	"local function f() local l = {long(), 1} table.sort(l, function(a, b) a, b, l[1] = 1, 1, 1 f() end) end pcall(f)",
	"local function f() local l = {[{long()}]=1} " +
		"table.foreach(l, function(k) l[k] = nil k = 1 l.a = 1 f() end) end pcall(f)",
	"local function under(l, index) return setmetatable(l, {__index = index}) end local function f() " +
		"local v v = under({long()}, under({}, function() v = nil f() end)) type(1,1,1,1,1) v:m() end pcall(f)",
}

func TestTheLimitCoversTheHeap(t *testing.T) {
	slow.Test(t)
	const helpers = `local t = {}
		local function long() return ('1'):rep(24000) end
		local function fill(n, f) for i=1,n do t[i] = f(i) end end
		local function ended(f) local co = coroutine.create(f) coroutine.resume(co) return co end `
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // collections of a small heap are faster
	scripts := keepers
	for _, call := range libraryCalls() {
		scripts = append(scripts, "fill(40, function() local s = long() return {"+call+"} end)")
	}
	for _, source := range scripts {
		host := &heapHost{}
		m := New(Limits{Instructions: 1e7, MemoryBytes: smallLimitBytes, Surcharges: true, MakeRoom: host.makeRoom})
		p, err := m.Compile("", []byte(helpers+source+" redis.log(0, 'end')"))
		if err != nil {
			t.Fatal(source, err)
		}
		baseBytes := liveBytes()
		if reply, _ := m.Run(p, nil, nil, host, 2, nil); strings.HasPrefix(string(reply), "-") {
			t.Errorf("%s: %s", source, reply)
		}
		grownBytes, leftBytes := host.mostBytes-baseBytes, liveBytes()-baseBytes
		if grownBytes > smallLimitBytes*7/4 || leftBytes > smallLimitBytes/4 {
			t.Errorf("%s: the heap grows by %d KB, and %d KB stay", source, grownBytes>>10, leftBytes>>10)
		}
		runtime.KeepAlive(m)
	}
}

// marksHost measures the heap and the announced memory between two calls of redis.log.
type marksHost struct {
	fixedHost
	heapBytes, announcedBytes int64
}

func (h *marksHost) Log(_ int, message string) {
	switch message {
	case "begin":
		h.heapBytes, h.announcedBytes = -liveBytes(), 0
	case "end":
		h.heapBytes += liveBytes()
	}
}

// Only an allocation that counts begins the next count. A script can make its tables first, and then fill them with
// results. So the shortest result must count, also that of an error.
func TestEachResultThatAScriptKeepsCounts(t *testing.T) {
	slow.Test(t)
	const results, noiseBytes = 600, 6 << 10
	const script = `local a,b,c = {},{},{} for i=1,%d do a[i],b[i],c[i] = 0,0,0 end
		local s, n, yes, dead = ('ab'):rep(20), 1.2345678901234e100, function() return true end, coroutine.create(function() end)
		local function failing() error(n) end
		coroutine.resume(dead, 1) local wrapped = coroutine.wrap(function() end) wrapped()
		local function try() local x,y,z = %s return x,y,z end
		redis.log(0, 'begin') for i=1,#a do local _ _,a[i],b[i],c[i] = pcall(try) end redis.log(0, 'end') return #a+#b+#c`
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	calls := []string{"wrapped()", "coroutine.wrap(failing)()", "n..'',n..n", "s:match('(..)(..)(..)')", "s+1", "n.x", "s.x.y"}
	for _, name := range libraryFunctions() {
		for _, args := range []string{"", "s", "n", "n,1", "n,'..'", "s,2,3", "'%s',n", "yes", "failing", "dead", "{n}"} {
			calls = append(calls, name+"("+args+")")
		}
	}
	for _, call := range calls {
		host := &marksHost{}
		announce := func(bytes int) { host.announcedBytes += int64(bytes) }
		m := New(Limits{Instructions: 1e7, MemoryBytes: 1 << 30, Surcharges: true, MakeRoom: announce})
		p, err := m.Compile("", fmt.Appendf(nil, script, results, call))
		if err != nil {
			t.Fatal(call, err)
		}
		if reply, _ := m.Run(p, nil, nil, host, 2, nil); reply[0] == '-' {
			t.Errorf("%s: %s", call, reply)
		} else if host.heapBytes > host.announcedBytes*3/2+noiseBytes {
			t.Errorf("%s keeps %d bytes, and %d count", call, host.heapBytes/results, host.announcedBytes/results)
		}
	}
}

func threadNs() int64 {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now)
	return now.Nano()
}

// An instruction takes about 5 ns of CPU time. A pass through the string that nobody counts makes that thousands.
func TestInstructionsCoverLongStrings(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes ten seconds")
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	const instructions, maxNs = 400_000, 300
	calls := append(libraryCalls(), "t[#t+1] = {verbatim_string={format=s, string=''}} if #t > 999 then return t end",
		"t.f = t.f or loadstring('error(1)', s) pcall(t.f)", "t.f = t.f or ('a'):gmatch(s) t.f()", "pcall(struct.unpack,'s',s)",
		"t[s] = 1 for j=1,1e4 do local v = t.c"+strings.Repeat("0", 1<<20)+" end")
	for _, text := range []string{"c" + strings.Repeat("0", 1<<20), strings.Repeat("\n", 1<<20)} {
		for _, call := range calls {
			m := New(Limits{Instructions: instructions, MemoryBytes: 1 << 30, Surcharges: true})
			p, err := m.Compile("", []byte("local s, t = ARGV[1], {} for i=1,1e4 do "+call+" end"))
			if err != nil {
				t.Fatal(call, err)
			}
			startNs := threadNs()
			_, _ = m.Run(p, nil, [][]byte{lend(text)}, &fixedHost{}, 2, nil)
			if ns := (threadNs() - startNs) / instructions; ns > maxNs {
				t.Errorf("%.80s with %.3q: %d ns for each instruction", call, text, ns)
			}
		}
	}
}

// Only this node lacks the memory, so the next call must have the result that it has on the others.
func TestALibrarySurvivesAnInterruptedLoad(t *testing.T) {
	m := New(testLimits)
	l, err := m.Load([]byte("#!lua name=l\nlocal s = ('x'):rep(1e5) " +
		"redis.register_function('f', function() s = #s return s end)"))
	if err != nil {
		t.Fatal(err)
	}
	call := func() string {
		defer func() { _ = recover() }()
		reply, _ := m.CallFunction(l, "f", nil, nil, &fixedHost{}, 2, nil)
		return string(reply)
	}
	want, wantBytes := call(), l.AllocatedBytes
	m.OnLoad(func(int) { panic("no room") })
	if reply := call(); reply != "" || len(l.Functions) != 1 || l.AllocatedBytes != wantBytes {
		t.Fatalf("reply %q, %d functions, %d of %d bytes", reply, len(l.Functions), l.AllocatedBytes, wantBytes)
	}
	m.OnLoad(nil)
	if reply := call(); reply != want {
		t.Errorf("got %q, want %q", reply, want)
	}
}

func variables(first, last int) string {
	var names []string
	for i := first; i <= last; i++ {
		names = append(names, fmt.Sprint("v", i))
	}
	return strings.Join(names, ",")
}

type countingHost struct {
	fixedHost
	calls int
}

func (h *countingHost) Call(args [][]byte, proto int, instructions int64) ([]byte, int64) {
	h.calls++
	return h.fixedHost.Call(args, proto, instructions)
}

func TestARecursionEndsAtTheLimitBeforeAnyReturn(t *testing.T) {
	source := "local function f(n) local a=1 " + strings.Repeat("a=a*a ", 2000) +
		"redis.call('ping') if n>0 then f(n-1) end end f(1000)"
	m, host := New(Limits{Instructions: 100_000, MemoryBytes: 1 << 30, Surcharges: true}), &countingHost{}
	p, err := m.Compile("", []byte(source))
	if err != nil {
		t.Fatal(err)
	}
	if _, err = m.Run(p, nil, nil, host, 2, nil); err == nil || host.calls > 50 {
		t.Errorf("%d calls: %v", host.calls, err)
	}
}

// Code without a loop or a call looks at the limit nowhere else.
func TestLookupsAmongEqualHashesEndAtTheLimit(t *testing.T) {
	const prefix = `\219\040\180\160\209\126\003\231` // all keys of 16 bytes that begin so have one hash
	source := "local t,a={} for i=1e7,1e7+200 do t['" + prefix + "'..i]=1 end " +
		strings.Repeat("a=t['"+prefix+"00000000'] ", 30_000)
	polls := 0
	m := New(Limits{Instructions: 1 << 30, MemoryBytes: 1 << 30, Surcharges: true, Poll: func() { polls++ }})
	p, err := m.Compile("", []byte(source))
	if err != nil {
		t.Fatal(err)
	}
	if _, err = m.Run(p, nil, nil, &fixedHost{}, 2, nil); err != nil || polls < 4 {
		t.Errorf("%d polls: %v", polls, err)
	}
}

// Each of these takes many times the work that the limit allows.
func TestInstructionsCoverHiddenWork(t *testing.T) {
	const list = "local t = {} for i=1,2000 do t[i]=1 end t[1]=t "
	for _, source := range []string{
		list + "t.x=1 pcall(cjson.encode,t)",
		"local t={} for i=1,98 do t=setmetatable({},{__index=t}) end string.gsub(('a'):rep(5000),'.',t)",
		"local function f(n) for i=1,n and 0 or 300 do pcall(error,'x',1e6) end " +
			"if n then f(n>0 and n-1) end end f(2000)",
		"local function f(n) " + strings.Repeat("n=n*1 ", 2000) +
			"if n==0 then coroutine.yield() end f(n-1) end coroutine.wrap(f)(500)",
		"string.find(('b'):rep(4e4),('b'):rep(2e4)..'a',1,true)",
		strings.Repeat("assert(", 150) + "('a'):rep(7000):byte(1,-1)" + strings.Repeat(")", 150),
		"for i=1,1e4 do local a" + strings.Repeat(",a", 190) + " end",
		"local function f(...) for i=1,1e4 do local a" + strings.Repeat(",a", 190) + "=... end end f()",
		"local s=('\\1'):rep(7000) for i=1,5 do cmsgpack.unpack(s) end",
		"local function f() end for i=1,1e4 do local a" + strings.Repeat(",a", 190) + "=f() end",
		"local function f(a" + strings.Repeat(",a", 190) + ") end for i=1,1e4 do f() end",
		"local t={1} for i=1,5e3 do for a" + strings.Repeat(",a", 190) + " in ipairs(t) do end end",
		"local " + variables(1, 190) + " local function f() return " + variables(61, 120) + " end " +
			"local function g() return " + variables(121, 180) + " end " +
			"for i=1,500 do f=function() return " + variables(1, 60) + " end end",
	} {
		for _, hasSurcharges := range []bool{false, true} {
			m := New(Limits{Instructions: 200_000, MemoryBytes: 1 << 30, Surcharges: hasSurcharges})
			p, err := m.Compile("", []byte(source))
			if err != nil {
				t.Fatal(err)
			}
			if _, err = m.Run(p, nil, nil, &fixedHost{}, 2, nil); (err != nil) != hasSurcharges {
				t.Errorf("%.80s with Surcharges %v: %v", source, hasSurcharges, err)
			}
		}
	}
}

// The values may have all the free memory, so even one copy must ask for room.
func TestScriptsAskForTheCopiesOfALongString(t *testing.T) {
	slow.Test(t)
	const length = 256 << 10
	calls := []string{"_G[s]", "s+1", "{err=s}", "{ok=s}", "{big_number=s}", "loadstring('error(1)',s)()", "error{err=s}"}
	calls = append(calls, "('b'):gmatch(s)()", "s:gmatch(s)()", "('b'):gsub(s,'')", "('b'):gsub('b',s)", "s:find(s)", "s:match(s)")
	for _, call := range libraryCalls() {
		calls = append(calls, strings.Replace(strings.TrimPrefix(call, "pcall("), ",", "(", 1))
	}
	for _, call := range calls {
		for _, text := range []string{"\xff\n", "11", "0x", "^^"} {
			askedBytes := 0
			m := New(Limits{Instructions: 1e7, MemoryBytes: 3 * length, Surcharges: true})
			m.limits.MakeRoom = func(bytes int) { askedBytes += bytes }
			p, err := m.Compile("", []byte("local s = ARGV[1] return "+call))
			if err != nil {
				t.Fatal(call, err)
			}
			args := [][]byte{[]byte(strings.Repeat(text, length/2))}
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, _ = m.Run(p, nil, args, &fixedHost{}, 2, nil)
			runtime.ReadMemStats(&after)
			if copies := (int(after.TotalAlloc-before.TotalAlloc) - askedBytes) / length; copies > 0 {
				t.Errorf("%s with %q: %d copies", call, text, copies)
			}
		}
	}
}

// askMeter finds the most memory that was allocated between two looks of the host, besides what was asked for.
type askMeter struct{ askedUntilBytes, mostBytes int }

func newAskMeter() *askMeter { return &askMeter{askedUntilBytes: allocatedBytes()} }

func (a *askMeter) look(bytes int) {
	now := allocatedBytes()
	a.mostBytes, a.askedUntilBytes = max(a.mostBytes, now-a.askedUntilBytes), max(now, a.askedUntilBytes)+bytes
}

func allocatedBytes() int {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	return int(sample[0].Value.Uint64())
}

// A loop must not pile up such copies, because values may have all the free memory until somebody asks for it.
func TestTheHostLooksAtItsHeapBetweenCopies(t *testing.T) {
	slow.Test(t)
	const length, rounds = 600 << 10, 5
	calls := append(libraryCalls(), "pcall(function() return s+1 end)", "('b'):gmatch(s)()", "pcall(next,{},s)", "pcall(rawset,{},s,1)")
	for _, text := range []string{"\xff\n", "11", "^^"} {
		args := [][]byte{[]byte(strings.Repeat(text, length/2))}
		for _, call := range calls {
			m := New(Limits{Instructions: 1e6, MemoryBytes: 3 * length, Surcharges: true})
			p, err := m.Compile("", fmt.Appendf(nil, "local s = ARGV[1] for i=1,%d do %s end", rounds, call))
			if err != nil {
				t.Fatal(call, err)
			}
			meter := newAskMeter()
			m.limits.MakeRoom = meter.look
			_, _ = m.Run(p, nil, args, &fixedHost{}, 2, nil)
			meter.look(0)
			if copies := meter.mostBytes / length; copies > 2 {
				t.Errorf("%s with %q: %d copies", call, text, copies)
			}
		}
	}
}

// crowds are the ways to fill the table t with many small things.
var crowds = []string{
	"t[i] = i", "t[i] = 'x'", "t[i] = {}", "t[i] = function() end", "t[i] = pad..i", "t[i..''] = i", "t[{}] = i",
	"t[i] = i%2 == 0 and t[i-1] or pad..i", "t[i%4e4+1] = pad..i t[i%4e4+4e4+1] = t[i%4e4+1]",
}

// maxUnaskedBytes is less than the margin of the smallest heap.
const maxUnaskedBytes = 1 << 20

// The machine makes lists and maps of the values of a script: for its count, for its defragmentation, in functions, and
// for the reply. They grow with the number of values, and not with their length.
func TestScriptsAskForWhatManyValuesNeed(t *testing.T) {
	slow.Test(t)
	const fill = "local t, pad = {}, ('x'):rep(60) for i=1,8e4 do %s end "
	uses := []string{"for i=1,3e4 do pad:rep(20) end", "return t", "return {map=t}", "return {set=t}", "error(t)",
		"cjson.decode(cjson.encode(t))", "cmsgpack.unpack(cmsgpack.pack(t))", "for k in pairs(t) do t[k] = nil end t.a = 1"}
	if !testing.Short() {
		for _, name := range libraryFunctions() {
			uses = append(uses, name+"(t)")
		}
	}
	for _, crowd := range crowds {
		for _, use := range uses {
			m := New(Limits{Instructions: 1e8, MemoryBytes: 24 << 20, Surcharges: true})
			p, err := m.Compile("", fmt.Appendf(nil, "redis.setresp(3) "+fill+"%s", crowd, use))
			if err != nil {
				t.Fatal(use, err)
			}
			meter := newAskMeter()
			m.limits.MakeRoom = meter.look
			_, _ = m.Run(p, nil, nil, &fixedHost{}, 3, nil)
			meter.look(0)
			if meter.mostBytes > maxUnaskedBytes {
				t.Errorf("%s after %s: %d KB", use, crowd, meter.mostBytes>>10)
			}
		}
	}
}

func TestLibrariesAskForWhatManyValuesNeed(t *testing.T) {
	const code = "#!lua name=l\nlocal t, pad = {}, ('x'):rep(60) for i=1,3e4 do %s end " +
		"redis.register_function('f', function() return #t end)"
	for _, crowd := range crowds[:len(crowds)-1] {
		m, meter := New(testLimits), newAskMeter()
		m.OnLoad(meter.look)
		if _, err := m.Load(fmt.Appendf(nil, code, crowd)); err != nil {
			t.Fatal(crowd, err)
		}
		meter.look(0)
		if meter.mostBytes > maxUnaskedBytes/2 {
			t.Errorf("%s: %d KB", crowd, meter.mostBytes>>10)
		}
	}
}

func TestALibraryMakesLittleGarbageWhileItLoads(t *testing.T) {
	const code = "#!lua name=l\nlocal s = 'x' for i=1,10 do s = s..s end for i=1,%d do local u = s..i end " +
		"redis.register_function('f', function() end)"
	for garbageKB, isRefused := range map[int]bool{15_000: false, 40_000: true} {
		if _, err := New(testLimits).LoadNew(fmt.Appendf(nil, code, garbageKB), 24<<20); (err != nil) != isRefused {
			t.Errorf("%d KB: %v", garbageKB, err)
		}
	}
}
