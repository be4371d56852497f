package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/internal/slow"
	"redoubt/resp"
)

// entryOfClient returns an entry with an origin.
func entryOfClient(timeMs int64, batch ...Command) []byte {
	entry := entryOf(timeMs, 1, batch...)
	SetOrigin(entry, Origin{7, 1})
	return entry
}

// coldHashes returns the smallest node, with more data than it can keep in memory.
func coldHashes() *Store {
	s := withCommandsInLog(storeWithHeap(Config{}, 115, 0))
	for range 12 {
		fill := "for i = 1, 1000 do redis.call('hset', 'h', redis.call('incr', 'n'), ('v'):rep(3000)) end"
		applyAlone(s, commandIn(0, "EVAL", fill, "0"))
	}
	return s
}

func TestOnlyLargeCommandsOfClientsNeedATrial(t *testing.T) {
	changes := func(n int) Command { return evalOf(fmt.Sprintf("for i = 1, %d do r('hset', 'h', i, 'x') end", n)) }
	queued := func(n int, c Command) Command {
		return Command{Proto: 2, Exec: &Exec{Commands: slices.Repeat([]Command{c}, n)}}
	}
	ofNode := changes(5000)
	ofNode.User = acl.Node
	once := commandIn(0, "REDOUBT", "ONCE", "1000-1")
	once.Args = append(once.Args, changes(5000).Args...)
	for name, test := range map[string]struct {
		command    Command
		needsTrial bool
	}{
		"a thousand changes of cold items": {changes(1000), false},
		"five thousand of them":            {changes(5000), true},
		"the same with an id":              {once, true},
		"the same from the node itself":    {ofNode, false},
		"the same in a transaction":        {queued(5000, commandIn(0, "HSET", "h", "1", "x")), true},
		"the same in many scripts":         {queued(50, changes(100)), true},
		"a script that catches errors":     {evalOf("for i = 1, 5000 do pcall(redis.pcall, 'hset', 'h', i, 'x') end"), true},
		"many changes of one small key":    {evalOf("for i = 1, 300000 do r('incr', 'n') end"), true},
		"many copies":                      {evalOf("r('setrange', 's', 1e6, 'x') for i = 1, 20 do r('bitop', 'not', 't', 's') end"), true},
		"a long reply":                     {Command{Proto: 2, Exec: &Exec{Commands: append(slices.Repeat(commandsOf("HGET h 1"), 5000), changes(1))}}, true},
		"a long value":                     {commandIn(0, "SET", "k", strings.Repeat("v", 9<<20)), false},
		"a long computation":               {evalOf("for i = 1, 1e7 do end r('incr', 'n')"), false},
		"the deletion of a large value":    {commandIn(0, "DEL", "h"), false},
		"the deletion of all data":         {commandIn(0, "FLUSHALL"), false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			origin, other := coldHashes(), coldHashes()
			c, incr := test.command, commandIn(0, "INCR", "around")
			if c.Exec == nil && name != "the same from the node itself" {
				c.User = origin.users.Default().ID
			}
			batch := []Command{incr, c, incr}
			entry, data := entryOfClient(1000, batch...), origin.space.RecordDigest(0, origin.space.Place([]byte("h")), []byte("h"))
			scripts, index, stepsBefore := origin.code.Digest(), origin.Index()+1, origin.WorkSteps()
			reply := string(origin.ApplyBatch(index, entry, batch, nil).Replies)
			if string(other.Apply(index, entry, nil).Replies) != reply || origin.Hash() != other.Hash() {
				t.Fatalf("the nodes differ: %.100q", reply)
			}
			if batch[1].NeedsTrial != test.needsTrial || strings.Contains(reply, "\n-") {
				t.Fatalf("it needs a trial: %v; the replies are %.100q", batch[1].NeedsTrial, reply)
			}
			if !test.needsTrial {
				return
			}
			isUndone := data == origin.space.RecordDigest(0, origin.space.Place([]byte("h")), []byte("h"))
			if reply != ":1\r\n" || origin.postponed != 2 || !isUndone || scripts != origin.code.Digest() {
				t.Fatalf("%d commands are postponed after %.100q, or something is left", origin.postponed, reply)
			}
			if steps := origin.WorkSteps() - stepsBefore; steps > 2_000_000 && !*allCold { // each wait counts
				t.Errorf("the first attempt counts %d steps for the next snapshot", steps)
			}
			entry = entryOfClient(1000, batch[1])
			errText := origin.Try(index+1, entry, nil)
			reply = string(origin.CommitTrial(nil, nil).Replies)
			if errText != "" || string(other.Apply(index+1, entry, nil).Replies) != reply || origin.Hash() != other.Hash() {
				t.Errorf("the trial ends with %q and %.100q, or the nodes differ", errText, reply)
			}
		})
	}
}

// Each of these would count few steps, or none for its size, and might stop all nodes for minutes.
func TestACommandThatMayTakeLongNeedsATrial(t *testing.T) {
	loop := func(n int, body string) Command { return evalOf(fmt.Sprintf("for i = 1, %d do %s end", n, body)) }
	queued := func(n int, c Command) Command {
		return Command{Proto: 2, Exec: &Exec{Commands: slices.Repeat([]Command{c}, n)}}
	}
	const compares = "local s = ('x'):rep(2^19) for i = 1, 800 do local _ = s == s end" // 1.3 million steps
	const searches = "local t = {} for i = 1, 2000 do t[i] = i end for i = 1, 5 do r('hmget', 'h', unpack(t)) end"
	fields := strings.Fields("BITFIELD long" + strings.Repeat(" GET u8 0", 7000))
	for name, test := range map[string]struct {
		command            Command
		isCold, needsTrial bool
	}{
		"reads of long values":          {loop(7000, "r('getrange', 'v', 0, 0)"), true, true},
		"fewer of them":                 {loop(6000, "r('getrange', 'v', 0, 0)"), true, false},
		"reads of data that fit":        {loop(7000, "r('getrange', 'v', 0, 0)"), false, false},
		"reads of short values":         {loop(7000, "r('get', 'short')"), true, false},
		"lookups that read nothing":     {loop(7000, "r('strlen', 'v')"), true, false},
		"writes that change nothing":    {loop(7000, "r('setrange', 'v', 0, '')"), true, true},
		"reads in a transaction":        {queued(7000, commandIn(0, "BITFIELD", "v")), true, true},
		"fields of a long string":       {commandIn(0, fields...), true, true},
		"searches in a large value":     {evalOf(searches), true, true},
		"a script":                      {evalOf(compares), false, false},
		"a long script":                 {evalOf(compares + " " + compares), false, true},
		"scripts of a transaction":      {queued(2, evalOf(compares)), false, true},
		"the same if they cannot write": {queued(2, commandIn(0, "EVAL_RO", compares, "0")), false, true},
	} {
		s := withCommandsInLog(storeWithHeap(Config{}, 115, 0))
		s.settings[scriptMaxSteps] = uint64(higherDefaults[scriptMaxSteps])
		fill := "for i = 1, 2000 do r('hset', 'h', i, 'x') end r('set', 'v', ('v'):rep(2000), 'nx') r('set', 'short', 1)"
		applyAlone(s, evalOf(fill))
		applyAlone(s, commandIn(0, "SET", "long", strings.Repeat("v", 1<<20)))
		for i := 0; test.isCold && i < 90; i++ {
			applyAlone(s, commandIn(0, "COPY", "long", fmt.Sprint(i)))
		}
		c := test.command
		if c.Exec == nil {
			c.User = s.users.Default().ID
		} else {
			c.Exec.Commands = append(c.Exec.Commands, commandIn(0, "INCR", "n"))
		}
		batch := []Command{c}
		reply := string(s.ApplyBatch(s.Index()+1, entryOfClient(1000, c), batch, nil).Replies)
		if batch[0].NeedsTrial != test.needsTrial || strings.Contains(reply, "-ERR") {
			t.Errorf("%s needs a trial: %v; the reply is %.100q", name, batch[0].NeedsTrial, reply)
		} else if test.needsTrial {
			if errText := s.Try(s.Index()+1, entryOfClient(1000, batch[0]), nil); errText != "" {
				t.Errorf("the trial of %s ends with %s", name, errText)
			}
		}
	}
}

// One node tries each command that may be large, and the other one gets it only if it has passed.
func TestATrialIsAnEntryOrNothing(t *testing.T) {
	slow.Test(t)
	refusals := 0
	for seed := range uint64(runsOf(60)) {
		traffic, leader, follower := newTraffic(seed), storeAt(lastLevelOfCommands, propertyConfig), storeAt(lastLevelOfCommands, propertyConfig)
		var ofLeader, ofFollower heard
		leader.Listen(&ofLeader)
		follower.Listen(&ofFollower)
		applyBoth := func(entry []byte) {
			leader.Apply(leader.Index()+1, entry, nil)
			follower.Apply(follower.Index()+1, entry, nil)
		}
		for step := range 300 {
			_, entry := traffic.entry(leader)
			applyBoth(entry)
			applyBoth(entryOf(traffic.ms, 1, commandIn(0, "REDOUBT", "SET", "script-max-steps", pickOf(traffic.rng, "1000", "100000"))))
			c := traffic.command(leader)
			if c.Class() != command.Write || c.Waiting != nil || c.Gone != nil {
				continue
			}
			c.NeedsTrial = true
			applyBoth(entryOf(traffic.ms, 1))
			entry, index := entryOfClient(traffic.ms, c), leader.Index()+1
			ofLeader, ofFollower = heard{}, heard{}
			errText := leader.Try(index, entry, &TrialClient{})
			var reply, want []byte
			switch {
			case len(ofLeader.changes)+len(ofLeader.messages)+ofLeader.ends > 0:
				t.Fatalf("seed %d, step %d: the listener has heard of a trial", seed, step)
			case errText == "":
				reply, want = leader.CommitTrial([]Command{c}, []byte("+1\r\n")).Replies, follower.Apply(index, entry, []byte("+1\r\n")).Replies
			case *allCold && leader.Hash() != follower.Hash(): // that disk is so short that a trial drops its undo
				leader = restored(t, follower)
				leader.Listen(&ofLeader)
			default:
				refusals++
			}
			isSameState := leader.Hash() == follower.Hash() && leader.Index() == follower.Index()
			if !isSameState || !bytes.Equal(reply, want) || fmt.Sprint(ofLeader) != fmt.Sprint(ofFollower) {
				t.Fatalf("seed %d, step %d: the nodes differ after %.200q, with %q and %.100q", seed, step, c.Args, errText, reply)
			}
		}
	}
	if refusals == 0 {
		t.Error("no trial was refused")
	}
}

func TestARefusedTrialRemovesNoExpiredKey(t *testing.T) {
	slow.Test(t)
	s := storeAt(lastLevelOfCommands, Config{})
	applyAlone(s, evalOf("for i = 1, 100000 do r('set', i, 1, 'px', 1) end"))
	s.Apply(s.Index()+1, entryOf(2000, 1), nil)
	endless, before := evalOf("r('get', 99999) while true do end"), s.Hash()
	endless.NeedsTrial = true
	errText := s.Try(s.Index()+1, entryOfClient(2000, endless), nil)
	if resp.LimitOf([]byte(errText)) != "script-max-steps" || s.Hash() != before || s.space.Len(0) == 0 {
		t.Errorf("%q, and %d keys are left", errText, s.space.Len(0))
	}
}

func TestTheCommandOfATrialIsAloneInItsEntry(t *testing.T) {
	set, large := commandIn(0, "SET", "k", "v"), commandIn(0, "BLPOP", "k", "0")
	large.NeedsTrial = true
	waiting := large
	waiting.Waiting = &Waiting{}
	alone := entryOf(1, 1, large)
	onFullDisk, _ := ForFullDisk(alone, HighestLevel)
	for name, test := range map[string]struct {
		entry   []byte
		isValid bool
	}{
		"alone":             {alone, true},
		"on a full disk":    {onFullDisk, true},
		"before another":    {entryOf(1, 1, large, set), false},
		"after another":     {entryOf(1, 1, set, large), false},
		"one that may wait": {entryOf(1, 1, waiting), false},
		"without a command": {alone[:headerLength+1], false},
	} {
		if err := CheckEntry(test.entry, 1); (err == nil) != test.isValid || test.isValid && !IsTrialEntry(test.entry) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A node with a short disk drops its journal, and one with all in memory keeps it.
func TestACommandThatHasPassedItsTrialNeedsNoRoomForItsUndo(t *testing.T) {
	slow.Test(t)
	const tinyItems = "local t = {} for i = 1, 120 do t[i] = '' end r('rpush', 'l', unpack(t)) r('ltrim', 'l', 0, 19999) "
	filled := storeAt(lastLevelOfCommands, Config{})
	applyAlone(filled, evalOf("r('setrange', 'ballast', 2e6, 'x') for i = 1, 20000 do r('rpush', 'l', ('v'):rep(100)) end"))
	type cycle struct {
		snapshot []byte
		command  Command
	}
	cycles := []cycle{{snapshotOf(filled), evalOf("for n = 1, 3000 do " + tinyItems + "end")}}
	for seed := range uint64(runsOf(40)) {
		ofKeys, ofItems := newKeyCycle(rand.New(rand.NewPCG(seed, 3))), newWriteCycle(rand.New(rand.NewPCG(seed, 3)))
		cycles = append(cycles, cycle{ofKeys.snapshot(), ofKeys.transaction()}, cycle{ofItems.snapshot(), ofItems.transaction()})
	}
	for i, c := range cycles {
		short, disk := onShortDisk(t, c.snapshot)
		short.settings[maxRewrite], disk.sweepBytes = 1<<30, 256<<10
		roomy, err := Restore(bytes.NewReader(c.snapshot), Config{})
		if err != nil {
			t.Fatal(err)
		}
		roomy.settings, c.command.NeedsTrial = short.settings, true
		entry, index := entryOfClient(short.Now(), c.command), short.Index()+1
		if errText := roomy.Try(index, entry, nil); errText != "" && i > 0 {
			continue
		}
		reply, want := short.Apply(index, entry, nil).Replies, roomy.CommitTrial(nil, nil).Replies
		if !bytes.Equal(reply, want) || short.Hash() != roomy.Hash() || scrubPass(short) != nil {
			t.Errorf("cycle %d: the nodes differ: %.100q", i, reply)
		}
		if disk.peakBytes > quotaBytes+short.MemoryBytes() {
			t.Errorf("cycle %d: %d MB are on the disk", i, disk.peakBytes>>20)
		}
	}
}

func TestTheLastPieceOfALargeCommandHasItsTrial(t *testing.T) {
	slow.Test(t)
	const large = "r('setrange', 's', 1e6, 'x') for i = 1, 20 do r('bitop', 'not', 't', 's') end "
	for name, test := range map[string]struct {
		script                 string
		isMarked, lastIsMarked bool
		lacksFirst             bool
		want                   string
	}{
		"the first attempt":        {large + "return 1", false, false, false, "postponed"},
		"the trial":                {large + "return 1", true, true, false, ":1\r\n"},
		"one over a limit":         {large + "while true do end", true, true, false, "ERR the script executed too many"},
		"its pieces were dropped":  {large, true, true, true, resp.ErrPiecesDropped},
		"a mark only on the piece": {large, false, true, false, resp.ErrCommandFailed},
		"a mark only in the whole": {large, true, false, false, resp.ErrCommandFailed},
	} {
		s, c := withCommandsInLog(storeWithHeap(Config{}, 115, 0)), evalOf(test.script)
		c.NeedsTrial, c.User = test.isMarked, s.users.Default().ID
		whole, batch := entryOfClient(1000, c), []Command{c}
		first := PieceEntry(Piece{Total: len(whole), Data: whole})
		last := PieceEntry(Piece{Offset: len(whole), Total: len(whole), NeedsTrial: test.lastIsMarked})
		SetOrigin(first, Origin{7, 1})
		SetOrigin(last, Origin{7, 2})
		if !test.lacksFirst {
			s.Apply(s.Index()+1, first, nil)
		}
		var got string
		switch before := s.Hash(); {
		case IsTrialEntry(last):
			got = s.Try(s.Index()+1, last, nil)
			if got == "" {
				got = string(s.CommitTrial(batch, nil).Replies)
			} else if s.Hash() != before {
				t.Errorf("%s: the refused trial has changed the state", name)
			}
		default:
			got = string(s.ApplyBatch(s.Index()+1, last, batch, nil).Replies) + s.refusal
			if s.postponed == 1 && batch[0].NeedsTrial {
				got += "postponed"
			}
		}
		if !strings.HasPrefix(got, test.want) {
			t.Errorf("%s: %q", name, got)
		}
	}
}

// A command may have taken the share of keys that the next snapshot needs again.
func TestAStoreWithoutKeysKeepsNothingOfItsLastCommand(t *testing.T) {
	needsValuesInPages(t) // the disk of cold values is a part of the heap
	slow.Test(t)
	const maxKeptBytes = 1 << 20
	repeated := func(n int, words ...string) Command {
		return Command{Proto: 2, Exec: &Exec{Commands: slices.Repeat([]Command{commandIn(0, words...)}, n)}}
	}
	for name, last := range map[string]func() Command{
		"reply":    func() Command { return repeated(16, "GET", "a") },
		"reports":  func() Command { return repeated(16, "COPY", "a", "b", "DB", "1", "REPLACE") },
		"messages": func() Command { return evalOf("for i = 1, 16 do r('publish', 'c', r('get', 'a')) end") },
		"undo":     func() Command { return evalOf("for i = 1, 2e5 do r('set', i, i) end r('flushall') r('set', 'k', 1)") },
		"variables": func() Command {
			return evalOf("local t = {} for i = 1, 16 do t[i] = r('get', 'a') .. i end r('del', 'a')")
		},
		"arguments": func() Command { return commandIn(0, "SET", "k", strings.Repeat("v", 16<<20)) },
	} {
		asks := 0
		for _, endsAt := range []string{"its end", "its last ask for memory"} {
			before, leftAsks := liveBytes(), -1
			s := storeAt(lastLevelOfCommands, Config{MakeRoom: func(*Requester, int, bool) bool {
				leftAsks--
				if leftAsks == 0 {
					panic(Interruption("no memory"))
				}
				return true
			}})
			applyAlone(s, commandIn(0, "SET", "a", strings.Repeat("v", 1<<20)))
			s.Listen(idleFeed{})
			c := last()
			if c.Exec != nil {
				c.Exec.Commands = append(c.Exec.Commands, commandIn(0, "SET", "k", "v"))
			}
			c.NeedsTrial, leftAsks = true, asks
			func() {
				defer func() { _ = recover() }()
				s.Try(s.Index()+1, entryOfClient(s.Now(), c), nil)
			}()
			if isPassed := s.trial.reply != nil; isPassed != (asks == 0) {
				t.Errorf("%s, at %s: the trial has passed: %v", name, endsAt, isPassed)
			}
			asks, c = -leftAsks, Command{}
			s.DropKeys()
			if keptBytes := liveBytes() - before; keptBytes > maxKeptBytes {
				t.Errorf("%s, at %s: %d KB are left", name, endsAt, keptBytes>>10)
			}
			runtime.KeepAlive(s)
		}
	}
}
