// Package testprogram provides the redoubt binary to tests that start it. A package whose tests import
// it belongs to "make e2e", and not to "make test".
//
// The environment variable TEST_PROGRAM names a binary that is built already, so that several packages
// can share one. Its file must be called redoubt. Without the variable, each package builds its own.
//
// The binary may have the race detector. A process then ends at its first data race, with
// RaceExitCode. The tests of the package fail with the report, even if none has missed the process.
package testprogram
