// Package e2e has the tests that run redoubt as users do: as real processes, with real ports and
// disks. It has no code besides its tests.
//
// The nodes come from package cluster, and the program from package testprogram. The tests run in
// parallel, except for those that set environment variables. "make e2e" runs them with -short, which
// skips those that call nightly.
package e2e
