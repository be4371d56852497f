package fsm

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/cespare/xxhash/v2"
)

// goldenEffects names the logs in testdata/level6. Release 0.4.0 wrote them, and they are never rewritten.
var goldenEffects = []struct {
	name   string
	config Config
}{{"traffic", propertyConfig}, {"types", Config{}}}

// TestGoldenEffects plays stored effects, and loads stored snapshots. No command runs, so no text, step or limit of one
// can change the result. Each entry has the hash of the state after it.
func TestGoldenEffects(t *testing.T) {
	results := ""
	for _, log := range goldenEffects {
		m, heard := newMember(log.config), xxhash.New()
		m.handlers, m.level = nil, LevelEffects
		for _, effects := range goldenEntries(t, "testdata/level6/"+log.name+".gz") {
			m.play(t, m.Index()+1, effects)
			fmt.Fprintln(heard, m.heard.take())
		}
		loaded, err := Restore(bytes.NewReader(unpackFile(t, "testdata/level6/"+log.name+"_snapshot.gz")), log.config)
		if err != nil || loaded.Hash() != m.Hash() {
			t.Fatalf("the snapshot of %s does not have the state of its log: %v", log.name, err)
		}
		results += fmt.Sprintf("%s hash %016x events %016x\n", log.name, m.Hash(), heard.Sum64())
	}
	expectResults(t, "testdata/level6/results.txt", results)
}

// A later version may drop a limit, and this one may then lead again.
func TestLimitsAreNoPartOfTheFormat(t *testing.T) {
	s := newest(Config{})
	hash := s.Hash()
	for setting := range uint64(settingCount) {
		isLimit := isMeasured(int(setting)) || setting == scriptMaxSteps || setting == scriptMaxMemory || setting == commandMaxSteps
		isLimit = isLimit || settingRows[setting].name == ""                   // it was one
		isLimit = isLimit || setting == idmpDuration || setting == idmpMaxSize // a stream stores its own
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
	want := defaultSettings()
	want[maxMemory] = 5
	if err := read.read(bytes.NewReader(stored), LevelEffects); err != nil || read != want {
		t.Errorf("a snapshot with an unknown setting and without most others gives %v: %v", read, err)
	}
}

// Entries of commands are not stored, but a leader of another release must read them.
func TestGoldenMessages(t *testing.T) {
	leaves := commandIn(1, "BLPOP", "q", "0")
	leaves.Waiting = &Waiting{Since: 5, Stop: true}
	queued := []Command{commandIn(0, "DEL", "k"), {Literal: []byte("+OK\r\n")}}
	exec := Command{Proto: 3, Exec: &Exec{Watches: []Watch{{2, []byte("w"), 9}}, Commands: queued}}
	entry := NewSuccessorEntry([]Command{exec, {Gone: &Gone{3, 4}}, leaves})
	SetPredecessor(entry, 6)
	for want, entry := range map[string][]byte{
		"080a060000000000000002030102017709000000000000000201020000020344454c016b03052b4f4b0d0a" +
			"050304040501010200010305424c504f5001710130": ForFullDisk(entry),
		"060300646162": PieceEntry(Piece{ID: 3, Total: 100, Data: []byte("ab")}),
	} {
		Stamp(entry, 1000, 2)
		SetOrigin(entry, Origin{7, 8})
		const header = "01e803000000000000020000000000000007000000000000000800000000000000"
		if got, err := fmt.Sprintf("%x", entry), CheckEntry(entry, 3); got != header+want || err != nil {
			t.Errorf("got %s, want %s: %v", got, header+want, err)
		}
	}
}
