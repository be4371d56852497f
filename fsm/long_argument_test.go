package fsm

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/internal/slow"
)

const longArgumentBytes = 128 << 10

// longArguments take the paths of numbers, ranges, patterns, scripts and errors.
func longArguments() (all [][]byte) {
	for _, form := range []string{"\xff", "1", "(0x1", "[*->\xff", "#!lua flags=\xff\n", "return '\xff\n"} {
		start, _ := strings.CutSuffix(form, "\n")
		all = append(all, []byte(start+strings.Repeat(start[len(start)-1:], longArgumentBytes)+form[len(start):]))
	}
	return all
}

// Each argument of each command gets a long text. The plan has room for one copy of a write. A command must ask for
// all other copies, because an entry that kills a node kills all nodes, and again at each start.
func TestCommandsAskForTheCopiesOfALongArgument(t *testing.T) {
	slow.Test(t)
	tries, texts := 8, longArguments()
	if testing.Short() {
		tries = 1
	}
	isTried, worst := map[string]bool{}, map[string]string{}
	for _, sh := range shapes {
		if sh.grows != itemCount {
			continue
		}
		s := sh.store(100)
		s.settings[maxPinned] = smallestKeyBytes
		if sh.groups == "stream" {
			sh.lines += ",XPENDING k g1 - + 1 c1"
		}
		for _, c := range sh.commands(100, tries) {
			for at := 1; at < min(len(c.Args), 12); at++ {
				place := fmt.Sprintf("%s %s %d %.9s", sh.groups, c.Spec.Name, at, c.Args[min(2, at-1):at])
				if isTried[place] {
					continue
				}
				isTried[place] = true
				for _, text := range texts {
					long := c
					long.Args = slices.Clone(c.Args)
					long.Args[at] = text
					if copies := unaskedCopies(s, long); copies > 1 {
						worst[c.Spec.Name] = max(worst[c.Spec.Name], fmt.Sprintf("%2d copies: %.8q", copies, long.Args))
					}
				}
			}
		}
	}
	for _, text := range worst {
		t.Errorf("%.150s", text)
	}
}

func unaskedCopies(s *Store, c Command) int64 {
	isCountedByServer := c.Spec.Flags&command.FlagAdmin != 0
	if spec, _ := registry.Commands.Resolve(c.Args); spec != c.Spec || isCountedByServer {
		return 0
	}
	return max(unaskedBytes(fork(s), c), unaskedBehindALongReply(s, c)) / longArgumentBytes
}

// earlierReplies have room for a short reply, but not for one that quotes a long argument.
var earlierReplies = make([]byte, 1<<20, 1<<20+longArgumentBytes/2)

// unaskedBehindALongReply is unaskedBytes for the last command of a transaction.
func unaskedBehindALongReply(s *Store, c Command) int64 {
	s, askedBytes := fork(s), int64(0)
	s.room = newRoom(func(bytes int, _ bool) bool { askedBytes += int64(bytes); return true }, true)
	s.resetMeters()
	beforeBytes := largeObjectBytes()
	s.applyWrite(&c, &seeds{}, earlierReplies)
	return largeObjectBytes() - beforeBytes - askedBytes
}

// unaskedBytes returns how much more c allocates in large objects than it asks for. It changes s.
func unaskedBytes(s *Store, c Command) int64 {
	askedBytes := int64(0)
	s.room = newRoom(func(bytes int, _ bool) bool { askedBytes += int64(bytes); return true }, true)
	k := measure(s, c)
	return k.inLargeObjects - askedBytes
}

// In these shapes one text is much longer than all others together.
var lopsidedShapes = []shape{
	{"one long member", itemLength, "set sorted-set", "r('sadd','k',long) for i=1,200 do r('sadd','k',i) end",
		"SPOP k 150,SPOP k 201,SRANDMEMBER k 150,SORT k ALPHA STORE m,ZUNIONSTORE m 2 k l,ZINTERSTORE m 2 k l"},
	{"one long scored member", itemLength, "sorted-set geo", "r('zadd','k',0,long) for i=1,200 do r('zadd','k',i,i) end",
		ofZsets + ",ZUNIONSTORE m 2 k l,ZINTERSTORE m 2 k l,ZDIFFSTORE m 1 k,ZREMRANGEBYRANK k 1 150,ZRANDMEMBER k 150"},
	{"one long scored member before the index", itemLength, "sorted-set",
		"r('zadd','k',0,long) for i=1,63 do r('zadd','k',i,i) end", ofZsets},
	{"one long element", itemLength, "list", "r('rpush','k',long) for i=1,200 do r('rpush','k',i) end",
		ofLists + ",LMOVE k k LEFT RIGHT,LMOVE k l LEFT LEFT,LINSERT k BEFORE 1 x,LREM k 0 1,LSET k 0 x"},
	{"one long field that expires", itemLength, "hash", "r('hset','k',long,1,1,1) r('hexpire','k',99,'fields',1,long)",
		ofHashes},
	{"one long value of a field", itemLength, "hash", "r('hset','k','f',long,1,1)",
		ofHashes + ",HEXPIRE k 99 FIELDS 1 f,HGETEX k EX 99 FIELDS 1 f,HGETDEL k FIELDS 1 f,HINCRBYFLOAT k f 1"},
	{"one long entry", itemLength, "stream", "r('xadd','k',1,long,long) r('xgroup','create','k','g1',0) " + readAll,
		ofStreams + ",XADD k * a b,XDEL k 1,XCLAIM k g1 c2 0 1"},
}

// The long text may also be in the state, where no limit of an entry covers it. On the smallest node it can take a
// quarter of the memory. So each use of the state must ask for each copy.
func TestEachUseAsksForTheCopiesOfALongStoredText(t *testing.T) {
	slow.Nightly(t)
	needsValuesInPages(t)
	const textBytes = longBytes // the buffer of a shorter reply grows without a plan
	for _, sh := range slices.Concat(shapes, lopsidedShapes) {
		if !strings.Contains(sh.name, "long ") {
			continue
		}
		filled := sh.store(textBytes / 20)
		filled.settings[maxPinned] = 1 << 30
		uses := map[string]func(s *Store){
			"an export": func(s *Store) {
				_ = s.WriteRDB(RDBOptions{MakeRoom: s.room.await}, func([]byte) error { return nil })
			},
			"its expiry": func(s *Store) {
				s.now += 1e6
				s.expireWhile(s.beginJob().goesOn)
			},
			"a snapshot": func(s *Store) {
				piece, snapshot := make([]byte, 0, 8<<10), s.Snapshot()
				for isLast := false; !isLast; {
					piece, isLast, _ = snapshot.Next(piece[:0], 4<<10)
				}
			},
		}
		for _, c := range sh.commands(100, 1) {
			name := fmt.Sprintf("%.12q", c.Args[:min(8, len(c.Args))])
			uses[name+" and its undo"] = func(s *Store) {
				var before savepoint
				s.save(&before)
				runCounted(s, c)
				s.rollBack(&before)
			}
		}
		for name, use := range uses {
			if bytes := mostUnaskedBytes(fork(filled), use); bytes > textBytes/2 {
				t.Errorf("%s on %s: %.1f copies", name, sh.name, float64(bytes)/textBytes)
			}
		}
	}
}

// mostUnaskedBytes returns by how much the large objects of use have at most passed what it had just asked for.
func mostUnaskedBytes(s *Store, use func(s *Store)) (mostBytes int64) {
	allowedBytes := largeObjectBytes()
	ask := func(bytes int, _ bool) bool {
		nowBytes := largeObjectBytes()
		mostBytes = max(mostBytes, nowBytes-allowedBytes)
		allowedBytes = max(allowedBytes, nowBytes) + int64(bytes)
		return true
	}
	s.room = newRoom(ask, false)
	use(s)
	ask(0, true)
	return mostBytes
}

// largeObjectBytes returns how much the process has allocated in long slices.
func largeObjectBytes() int64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	bytes := int64(stats.TotalAlloc)
	for _, class := range stats.BySize {
		bytes -= int64(class.Size) * int64(class.Mallocs)
	}
	return bytes
}

// Each command gets its last arguments thousands of times. The plan has room only for the list of arguments, so the
// command must ask for all other lists. That includes those for the rights of a user, and for keys that have expired.
func TestCommandsAskForTheirListsOfArguments(t *testing.T) {
	slow.Test(t)
	const arguments, maxBytesPerArgument = 24_000, 12
	worst := map[string]string{}
	for _, sh := range shapes {
		if sh.grows == itemLength || testing.Short() && sh.name != "many expired keys" && sh.name != "many scores" {
			continue
		}
		s := sh.store(100)
		nowMs := s.now
		applyAlone(s, commandsOf("ACL SETUSER limited on +@all &* ~?* ~")...)
		s.now, s.settings[maxPinned] = nowMs, smallestKeyBytes
		isTried := map[string]bool{"mset": true, "msetnx": true} // the journal has a share, which this store lacks
		for _, c := range sh.commands(100, 1) {
			for words := 1; words < min(len(c.Args), 4) && !isTried[c.Spec.Name]; words++ {
				many := c
				many.User = s.users.Named("limited").ID
				many.Args = slices.Concat(c.Args, slices.Repeat(c.Args[len(c.Args)-words:], arguments/words))
				if spec, _ := registry.Commands.Resolve(many.Args); spec != c.Spec || spec.Flags&command.FlagAdmin != 0 {
					continue
				}
				bytes := mostUnaskedBytes(fork(s), func(s *Store) { runCounted(s, many) }) / arguments
				if bytes > maxBytesPerArgument {
					worst[c.Spec.Name] = max(worst[c.Spec.Name], fmt.Sprintf("%4d bytes: %.8q on %s", bytes, c.Args, sh.name))
				}
			}
			isTried[c.Spec.Name] = true
		}
	}
	for _, text := range worst {
		t.Errorf("%.150s", text)
	}
}

// A text may be from a time with larger members. No copy of it fits then, so a command must ask before its
// copy, and work that nobody can refuse must need none.
func TestATextFromLargerMembersIsNeverCopied(t *testing.T) {
	slow.Test(t)
	const textBytes = 10 << 20
	tick := func(s *Store, timeMs int64) { // without the effects, which must name what they remove
		s.collectEvents()
		s.begin(s.index+1, entryOf(timeMs, 1))
		s.end()
		s.deliverCollected()
	}
	longKey := shape{"one long key that expires", itemLength, "server cluster", "r('set',long,1,'ex',99)", ""}
	wide := shape{"one wide entry", itemLength, "stream", "r('xgroup','create','k','g1',0,'mkstream')", ofStreams}
	for _, sh := range append(slices.Clone(lopsidedShapes), longKey, wide) {
		filled := sh.store(textBytes / 20)
		if sh.name == wide.name { // the text is the list of its fields
			applyAlone(filled, commandIn(0, append([]string{"XADD", "k", "1"}, make([]string, textBytes/20)...)...))
			applyAlone(filled, commandsOf("XREADGROUP GROUP g1 c1 STREAMS k >")...)
		}
		applyAlone(filled, commandsOf("REDOUBT SET notify-keyspace-events KEA")...)
		if filled.PinnedBytes() > 3*textBytes { // or the share of a command would have room for the text
			applyAlone(filled, commandsOf("DEL l")...)
		}
		filled.settings[maxPinned] = uint64(filled.PinnedBytes())
		uses := map[string]func(s *Store){
			"its expiry": func(s *Store) { tick(s, 1e6) },
			"its eviction": func(s *Store) {
				s.settings[maxMemory], s.settings[maxMemoryPolicy] = 1, allKeysRandom
				tick(s, 1)
			},
		}
		for _, c := range sh.commands(100, 1) {
			uses[fmt.Sprintf("%.12q", c.Args[:min(8, len(c.Args))])] = func(s *Store) {
				s.collectEvents()
				runCounted(s, c)
				s.deliverCollected()
			}
		}
		for name, use := range uses {
			s := fork(filled)
			s.room.makeRoom = func(bytes int, _ bool) bool { return bytes < textBytes/2 }
			s.Listen(hearsAll{})
			beforeBytes := largeObjectBytes()
			use(s)
			if bytes := largeObjectBytes() - beforeBytes; bytes > textBytes/2 {
				t.Errorf("%s on %s: %.1f copies", name, sh.name, float64(bytes)/textBytes)
			}
		}
	}
}

// hearsAll is a listener that keeps nothing.
type hearsAll struct{ idleFeed }

func (hearsAll) Published(*Message) int { return 0 }
func (hearsAll) Changed(*Change)        {}
func (hearsAll) ChangesEnd()            {}
func (hearsAll) Missed()                {}
