package fsm

import (
	"errors"

	"redoubt/fsm/command"
)

// These names go with their last users in other packages.

const (
	LowestLevel       = 4
	FirstLevel        = 1
	LevelPredecessors = 5
	LevelNewSnapshots = 5
)

var ErrCommandsInLog = errors.New("the log has an entry of commands")

func CheckEntryLevel(entry []byte, _ uint64) error {
	if IsCommands(entry) {
		return ErrCommandsInLog
	}
	return nil
}

func (s *state) HashOfEffects() uint64       { return s.Hash() }
func (s *executor) HasLimitsOfDisks() bool   { return s.followsPlan() }
func LevelOf(*command.Spec, [][]byte) uint64 { return 0 }
func UnknownEffects(entry []byte) []byte     { return entry }
func IsTrialEntry([]byte) bool               { return false }

type TrialClient struct{}

func (w *Stopwatch) TrialClient(*Command) *TrialClient   { return nil }
func (s *Store) Try(uint64, []byte, *TrialClient) string { panic("fsm: no trials") }
func (s *Store) CommitTrial([]Command, []byte) Result    { panic("fsm: no trials") }
