package fsm

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/cespare/xxhash/v2"
)

// releasedLevel is the HighestLevel of the newest release.
const releasedLevel = 6

var updateLevel = flag.Bool("update", false, "write the golden files of the highest level anew, before it is released")

// goldenEffects names the logs of level 5 from which those of effects were made, once.
var goldenEffects = []struct {
	name   string
	config Config
}{{"traffic", propertyConfig}, {"types", Config{}}}

// TestGoldenEffects plays stored effects, and loads stored snapshots. No command runs, so no text, step or limit of one
// can change the result. Each entry has the hash of the state after it.
func TestGoldenEffects(t *testing.T) {
	if *updateLevel {
		writeGoldenEffects(t)
	}
	results := ""
	for _, log := range goldenEffects {
		m, heard := newMember(log.config), xxhash.New()
		m.handlers = nil
		for _, effects := range goldenEntries(t, levelFile(LevelEffects, log.name+".gz")) {
			m.play(t, m.Index()+1, effects)
			fmt.Fprintln(heard, m.heard.take())
		}
		loaded, err := Restore(bytes.NewReader(unpackFile(t, levelFile(LevelEffects, log.name+"_snapshot.gz"))), log.config)
		if err != nil || loaded.Hash() != m.Hash() {
			t.Fatalf("the snapshot of %s does not have the state of its log: %v", log.name, err)
		}
		results += fmt.Sprintf("%s hash %016x events %016x\n", log.name, m.Hash(), heard.Sum64())
	}
	if *updateLevel {
		writeFile(t, levelFile(LevelEffects, "results.txt"), []byte(results))
	}
	expectResults(t, levelFile(LevelEffects, "results.txt"), results)
}

func writeGoldenEffects(t *testing.T) {
	if HighestLevel <= releasedLevel {
		t.Fatalf("level %d is released, so its files never change: raise HighestLevel", HighestLevel)
	}
	if err := os.MkdirAll(levelFile(LevelEffects, ""), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, log := range goldenEffects {
		var all [][]byte
		s := newest(log.config)
		s.Time(&Stopwatch{NowNs: func() int64 { return 0 }, Scripts: map[int][]ScriptedCommand{}})
		for i, entry := range goldenEntries(t, levelFile(lastLevelOfCommands, log.name+".gz")) {
			index := uint64(i + 1)
			SetOrigin(entry, Origin{followerBoot, index}) // so that the replies are in the log
			s.BeginRound(index, RoundOptions{Boot: leaderBoot, HasCommands: true, KeepsNames: true})
			s.Replay(index, entry, nil)
			all = append(all, s.EndRound())
			s.Commit(index, all[i], nil)
		}
		writeEntries(t, levelFile(LevelEffects, log.name+".gz"), all)
		writePacked(t, levelFile(LevelEffects, log.name+"_snapshot.gz"), snapshotOf(s))
	}
}

// A later version may drop a limit, and this one may then lead again.
func TestLimitsAreNoPartOfTheFormat(t *testing.T) {
	s := newest(Config{})
	hash := s.Hash()
	for setting := range uint64(settingCount) {
		isLimit := isMeasured(int(setting)) || setting == scriptMaxSteps || setting == scriptMaxMemory || setting == commandMaxSteps
		s.settings[setting]++
		if isHashed := s.Hash() != hash; isHashed == isLimit {
			t.Errorf("%s is in the hash: %t", settingRows[setting].name, isHashed)
		}
		s.settings[setting]--
	}
	const unknown = 99
	if !s.setNumber(firstSettingNumber+unknown, 1) || s.Hash() != hash {
		t.Error("an entry cannot have an unknown setting")
	}
	var read Settings
	stored := appendFields(nil, []*uint64{new(uint64(2)), new(uint64(unknown)), new(uint64(1)), new(uint64(maxMemory)), new(uint64(5))})
	want := newestDefaults()
	want[maxMemory] = 5
	if err := read.read(bytes.NewReader(stored), LevelEffects); err != nil || read != want {
		t.Errorf("a snapshot with an unknown setting and without most others gives %v: %v", read, err)
	}
}
