package script

import "redoubt/fsm/script/lua"

// Limits are the limits of one run: of a script, of a function, or of loading a library.
// Instructions are roughly those of Lua; a call of a library function costs more if it
// processes more data. Memory is the memory in use at one time, including the reply.
type Limits = lua.Limits

// A node may have to compile a script or load a library again at any time, and this must
// succeed. So these limits never change. The limits of a run are settings.
var (
	compileLimits = Limits{Instructions: 100_000_000, MemoryBytes: 256 << 20}
	loadLimits    = Limits{Instructions: 10_000_000, MemoryBytes: 8 << 20}
)

// SetLimits changes the limits of scripts and functions. They apply from the next run on.
func (m *Machine) SetLimits(limits Limits) { m.limits = limits }

// OnLoad sets Limits.MakeRoom for the loading of libraries.
func (m *Machine) OnLoad(makeRoom func(bytes int)) { m.limits.MakeRoom = makeRoom }

// LoadInstructions returns how many instructions the last Load has used, also if it failed.
func (m *Machine) LoadInstructions() int64 { return m.loading }

// InstructionsLeft returns how many instructions of its limit the last run did not use.
func (m *Machine) InstructionsLeft() int64 { return m.left }
