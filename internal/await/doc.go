// Package await waits for conditions that no event reports, for example that a leader is elected
// or a process has ended. Tests use it instead of their own loops and tickers. So do the programs
// in lab that start clusters.
package await
