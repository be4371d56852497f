package fsm

import (
	"math"

	"redoubt/fsm/command"
	"redoubt/resp"
)

// An import copies a running server, which decides what expires. So the setting import-mode stops
// expiry and eviction. An import can die, so it sets the mode only for a time and renews it.

// importState is the replicated state of an import. It is zero without import-mode.
type importState struct {
	renewedMs uint64 // log time at which the mode was last set or renewed
	untilMs   uint64 // log time after which the mode ends; 0: never
	ownsData  uint64 // 1: the import has written all keys and functions
}

// importStep is what the current logged command knows about the import. Every change clears
// ownsData at once, because a RENEW may or may not follow in the transaction.
type importStep struct {
	ownsData   uint64 // importState.ownsData without the changes of this command
	hasRenewed bool
}

// dataChanged is called for every change of keys or functions by a command.
func (s *state) dataChanged() { s.imports.ownsData = 0 }

// beginImportStep and endImportStep enclose a logged command or transaction.
func (s *executor) beginImportStep() { s.importStep = importStep{ownsData: s.imports.ownsData} }

func (s *executor) endImportStep() {
	if s.importStep.hasRenewed {
		s.imports.ownsData = s.importStep.ownsData
	}
}

// setImportMode turns the mode on until a log time; 0 means without a limit.
func (s *executor) setImportMode(untilMs int64) {
	s.settings[importMode] = 1
	s.imports.renewedMs, s.imports.untilMs = uint64(s.now), uint64(untilMs)
}

func (s *executor) endImportMode() {
	s.settings[importMode], s.imports, s.importStep = 0, importState{}, importStep{}
}

// importEnd returns the first log time without import-mode. ok is false if it has no limit.
func (s *state) importEnd() (ms int64, ok bool) {
	return int64(s.imports.untilMs) + 1, s.imports.untilMs != 0
}

// importCommand implements REDOUBT IMPORT RENEW milliseconds and REDOUBT IMPORT FLUSH.
func importCommand(c *call) {
	switch {
	case len(c.args) == 4 && optionIs(c.args[2], "renew"):
		c.renewImport()
	case len(c.args) == 3 && optionIs(c.args[2], "flush"):
		c.flushImport()
	default:
		c.refuse(resp.ErrSyntax)
	}
}

func (c *call) renewImport() {
	s, ms := c.store, c.atLeast(0, c.args[3], resp.ErrImportTime)
	c.refuseIf(ms >= math.MaxInt64-s.now, resp.ErrImportTime)
	if ms == 0 {
		s.endImportMode()
	} else {
		s.setImportMode(s.now + ms)
		s.importStep.hasRenewed = true
		if s.isEmpty() {
			s.importStep.ownsData = 1
		}
	}
	c.ok()
}

// isEmpty reports whether there is no key and no function.
func (s *state) isEmpty() bool { return s.space.Bytes() == 0 && s.code.Len(libraryCode) == 0 }

func (c *call) flushImport() {
	keys := Command{User: c.user, DB: c.db, Proto: c.proto, Args: [][]byte{[]byte("FLUSHALL")}}
	functions := Command{User: c.user, DB: c.db, Proto: c.proto, Args: [][]byte{[]byte("FUNCTION"), []byte("FLUSH")}}
	keys.Spec, functions.Spec = command.LookupArgs(keys.Args), command.LookupArgs(functions.Args)
	c.refuseIf(c.store.importStep.ownsData == 0, resp.ErrImportNotOwner)
	c.nested(&keys, nil)
	c.nested(&functions, nil)
	c.ok()
}

// ImportStats describes import-mode. Its times are dates in ms.
type ImportStats struct {
	IsOn      bool
	RenewedMs int64 // when the mode was last set or renewed; 0: unknown
	UntilMs   int64 // when it ends by itself; 0: never
	OwnsData  bool  // the import has written all keys and functions
}

// Import describes import-mode.
func (s *state) Import() ImportStats {
	i := s.imports
	return ImportStats{
		IsOn:      s.settings[importMode] != 0,
		RenewedMs: s.dateOf(int64(i.renewedMs)),
		UntilMs:   s.dateOf(int64(i.untilMs)),
		OwnsData:  i.ownsData != 0,
	}
}
