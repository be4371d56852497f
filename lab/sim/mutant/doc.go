// Package mutant tests the tests. It contains a list of mistakes that redoubt could have. The
// simulator must find each of them, or at least one of the other tests must.
//
// A mutant replaces a few lines of the source by others. The files in testdata contain the
// mutants, sorted by area, as patches without line numbers:
//
//	M21 a leader counts itself before its entries are durable
//	oracles: durable commits
//	--- raft/leader.go
//	-			return c.log.durable
//	+			return c.log.last()
//
// The lines marked "-" or " " must be in the file exactly once. A test checks this, so that the
// list stays up to date. An entry may also contain
//
//	oracles: the oracles of the simulator that may find the mutant, or "tests"
//	only:    the only oracle that finds it
//	why:     why the simulator cannot find it, if only tests do
//	absent:  the feature that it needs, if redoubt does not have it
//
// "make mutants" builds redoubt with each mutant in turn (go build -overlay, without changing
// the source). It runs seeds until an oracle reports a violation. If none does, it runs the
// tests of the package. Then it writes the table of README.md.
//
// Numbers up to 64 come from a general list for Raft systems. Later ones are about redoubt's
// own rules. A number is never used again.
package mutant
