// Package e2e has the tests that run redoubt as users do: as real processes, with real ports and
// disks. It has no code besides its tests.
package e2e
