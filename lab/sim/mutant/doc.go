// Package mutant tests the simulator. It contains a list of mistakes that redoubt could have. The
// simulator must find each of them. A mistake that only other tests find does not belong here.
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
// list stays up to date. An entry has these fields:
//
//	oracles: the oracles of the simulator that may find the mutant
//	only:    the only oracle that finds it; most entries do not have this field
//
// "make mutants" builds redoubt with each mutant in turn (go build -overlay, without changing
// the source). It runs seeds until an oracle reports a violation, and prints the oracle and the
// seed. It fails if a mutant survives 20,000 seeds. For a mutant of package transfer, the
// simulator runs with --transfers.
//
// Each oracle has a mutant with the field "only". This mutant must survive if the simulator
// ignores that oracle. So no oracle is superfluous.
//
// Numbers up to 64 come from a general list for Raft systems. Later ones are about redoubt's
// own rules. The numbers have gaps. A new mutant gets a number above all others.
package mutant
