package fsm

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"redoubt/resp"
)

// smallestKeyBytes gives commands about the memory that they have on the smallest node when it is full.
const smallestKeyBytes = 4 << 20

// TestRepeatedCommandsKeepWhatTheyCount repeats each command, also one that fails or only reads, on each shape. Before
// the undo ends, it compares the real heap with the count. In the short form the commands take turns.
func TestRepeatedCommandsKeepWhatTheyCount(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // collections of a small heap are faster
	turn := 0
	for _, sh := range shapes {
		s := sh.store(HighestLevel, 100)
		s.settings[maxPinned] = smallestKeyBytes
		for _, c := range sh.commands(100, 2) {
			turn++
			if testing.Short() && turn%13 != 0 {
				continue
			}
			c.Proto = 2 + turn/2%2
			once, _ := runCounted(fork(s), c)
			times := int(min(1000, 1+20_000/(1+once.steps)))
			name := fmt.Sprintf("%d times %.12q on %s", times, c.Args, sh.name)
			transaction := Command{Proto: c.Proto, Exec: &Exec{Commands: slices.Repeat([]Command{c}, times)}}
			checkKept(t, name+" in a transaction", fork(s), &transaction)
			loop := commandIn(0, "EVAL", fmt.Sprintf("for i=1,%d do redis.pcall(unpack(ARGV)) end", times), "0")
			loop.Args = append(loop.Args, c.Args...)
			checkKept(t, name+" in a script", fork(s), &loop)
		}
	}
}

func checkKept(t *testing.T, name string, s *Store, c *Command) {
	for _, space := range s.spaces() { // TestOneEntryStaysWithinThePool covers the journal
		space.UseValues(nil, Budget{CommandBytes: 8 << 10})
	}
	s.Listen(idleFeed{})
	s.beginReports()
	baseBytes := liveBytes()
	s.save(&savepoint{})
	_, reply := runCounted(s, *c)
	m := &s.meters.writes
	if c.Exec != nil && reply[0] != '-' && int64(len(reply)) > m.repliedBytes+replyHeadBytes {
		t.Errorf("%s: the reply has %d bytes, and counts %d", name, len(reply), m.repliedBytes)
	}
	countedBytes := m.memoryBytes() + s.space.Bytes() + s.keptBytes() + s.compiler.memoryBytes + s.compiler.libraryBytes
	if grownBytes := liveBytes() - baseBytes; grownBytes > 2*countedBytes+2*slackBytes {
		t.Errorf("%s: the heap grows by %d KB, and %d KB count", name, grownBytes>>10, countedBytes>>10)
	}
	runtime.KeepAlive([]any{s, c, reply})
}

func TestAReadAsksForTheRoomOfItsNumbers(t *testing.T) {
	for _, line := range []string{"HTTL no FIELDS 99999 f…", "GEOPOS z m…"} {
		askedBytes := 0
		s := newest(Config{MakeRoom: func(bytes int, _ bool) bool { askedBytes += bytes; return true }})
		applyAlone(s, commandIn(0, "GEOADD", "z", "1", "1", "m"))
		c := commandIn(0, expandedWords(line, 99999)...)
		c.Proto = 3
		if reply := s.ReadBatch([]Command{c}, 1, nil); askedBytes < len(reply) {
			t.Errorf("%s: the reply has %d bytes, and has asked for %d", line, len(reply), askedBytes)
		}
	}
}

func smallestStore() *Store {
	s := newest(Config{})
	s.settings[maxPinned] = smallestKeyBytes
	return s
}

func libraryOf(name, code string) Command {
	return commandIn(0, "FUNCTION", "LOAD", "#!lua name="+name+"\n"+code)
}

func TestLongErrorsEndAPipeline(t *testing.T) {
	const code = "redis.register_function(('f'):rep(3e5), function() end)"
	s := smallestStore()
	applyAlone(s, libraryOf("first", code))
	if reply := applyAlone(s, slices.Repeat([]Command{libraryOf("second", code)}, 100)...); len(reply) > 2*shareBytes {
		t.Errorf("the replies have %d bytes", len(reply))
	}
}

func TestDenialsCountInATransaction(t *testing.T) {
	s := smallestStore()
	applyAlone(s, commandIn(0, "ACL", "SETUSER", "default", "resetkeys", "~b**"+strings.Repeat("a", 60_000)))
	reply := applyAlone(s, transactionOf(1000, "DEL "+strings.Repeat("a", 1000)))
	if !strings.Contains(reply, resp.ErrTooManySteps) {
		t.Errorf("the reply is %.100q", reply)
	}
}
