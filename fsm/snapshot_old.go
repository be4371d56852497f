package fsm

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
)

// This file reads what snapshots below LevelEffects have in another form. Their keys, users and waiters are as today.
// The state that they give is at LevelEffects, so the effects of a converted log can follow.

// The settings have no count and no numbers. The last five numbers of the state are missing at level 1, and at level 5
// oldSnapshot.proposals follows them. From level 3 on, the waiters are followed by the number of unfinished long
// entries 8. Each has boot, id, total, time of its newest piece, CRC-32 and length of its bytes, 8 each, and its bytes.

// The levels from which on a snapshot has something.
const (
	levelDateGoesBack   = 2 // aheadMs and the numbers that came with it
	levelLongEntries    = 3
	levelHigherDefaults = 4 // see lowerDefaults; also the first level whose data this version reads
	levelProposals      = 5 // oldSnapshot.proposals
)

// oldSettingCounts has the number of settings in a snapshot, by its level.
var oldSettingCounts = [LevelEffects]int{17, 17, 18, 20, 23, 26}

// lowerDefaults are those below levelHigherDefaults. The rise has replaced them, unless an operator had changed them.
var lowerDefaults = Settings{scriptMaxSteps: 10_000_000, scriptMaxMemory: 64 << 20, commandMaxSteps: 50_000_000}

// ErrOldLevel means that clients have written the data of a snapshot below command level 4.
var ErrOldLevel = errors.New("the data have writes below command level 4, which this version does not read: " +
	"run redoubt 0.2.0 on all nodes until the cluster is at level 4, send SAVE to each node, and then upgrade")

// oldSnapshot has the parts that are no state any more. Only the old hash needs them.
type oldSnapshot struct {
	level     uint64
	proposals struct {
		Burst     [2]uint64
		Sequences [8][3]uint64
	}
	longEntries [][5]uint64
	hash        uint64
}

// OldHash returns the hash that a snapshot below LevelEffects had in the release that wrote it. isOld is false unless
// the Store was loaded from such a snapshot.
func (s *Store) OldHash() (hash uint64, isOld bool) {
	if s.old == nil {
		return 0, false
	}
	return s.old.hash, true
}

func (s *Settings) readOld(in io.Reader, level uint64) error {
	return binary.Read(in, binary.LittleEndian, s[:oldSettingCounts[level]])
}

// readLastFields reads what follows the settings.
func (o *oldSnapshot) readLastFields(in io.Reader, s *state) error {
	fields := s.lastFields()
	if o.level < levelDateGoesBack {
		fields = fields[:s.databases()]
	}
	if err := readFields(in, fields); err != nil || o.level < levelProposals {
		return err
	}
	return binary.Read(in, binary.LittleEndian, &o.proposals)
}

// skipLongEntries checks the unfinished long entries and drops their bytes. If a later piece has completed one, the
// converted log has its effects.
func (o *oldSnapshot) skipLongEntries(in io.Reader) (err error) {
	var count uint64
	if o.level >= levelLongEntries {
		err = binary.Read(in, binary.LittleEndian, &count)
	}
	for ; count > 0 && err == nil; count-- {
		var n struct{ Boot, ID, Total, LastMs, CRC, Length uint64 }
		if err = binary.Read(in, binary.LittleEndian, &n); err != nil {
			return err
		}
		sum := crc32.NewIEEE()
		if _, err = io.CopyN(sum, in, int64(min(n.Length, MaxLongEntryBytes))); err != nil {
			return err
		}
		if n.Total > MaxLongEntryBytes || n.Length > n.Total || uint64(sum.Sum32()) != n.CRC {
			return errors.New("the pieces of a long entry are damaged")
		}
		o.longEntries = append(o.longEntries, [...]uint64{n.Boot, n.ID, n.Total, n.LastMs, n.CRC})
	}
	return err
}

// complete is called when all of the state is loaded.
func (o *oldSnapshot) complete(s *state) error {
	o.hash = o.hashOf(s)
	if o.level >= levelHigherDefaults {
		return nil
	}
	if s.space.Bytes()+s.code.Bytes()+s.requests.Bytes() > 0 || len(s.waiters.all) > 0 {
		return ErrOldLevel
	}
	for i, value := range lowerDefaults {
		if value != 0 && s.settings[i] == value {
			s.settings[i] = uint64(settingRows[i].initial)
		}
	}
	return nil
}

func (o *oldSnapshot) hashOf(s *state) uint64 {
	h := s.space.Digest()
	add := func(numbers ...uint64) {
		for _, n := range numbers {
			h = mix(h ^ n)
		}
	}
	add(uint64(s.now), o.level, s.version, s.expired, s.evicted, s.secret.K0, s.secret.K1)
	add(s.code.Digest(), s.scripts, s.requests.Digest(), s.forgotten)
	add(s.settings[:oldSettingCounts[o.level]]...)
	if o.level >= levelDateGoesBack {
		add(s.aheadMs, s.forgottenAhead, s.imports.renewedMs, s.imports.untilMs, s.imports.ownsData)
	}
	if o.proposals.Burst != [2]uint64{} {
		add(o.proposals.Burst[:]...)
	}
	for _, sequence := range &o.proposals.Sequences {
		if boot := sequence[0]; boot == 0 {
			break
		}
		add(sequence[:]...)
	}
	for _, numbers := range o.longEntries {
		add(numbers[:]...)
	}
	add(s.waiters.digest, s.users.Digest())
	add(s.swapped...)
	return h
}
