// Package transfer moves data between Redis and redoubt, over any interruption. At the end both
// sides are equal, or it names the keys that are not.
//
//	Load         an RDB file, an AOF or a backup  ->  a cluster that serves clients
//	Migrate      a running Redis                  ->  a cluster
//	Follow       a cluster                        ->  a Redis, or another cluster
//	Export       a cluster                        ->  an RDB file
//	Volume.Load  the directory of a Redis         ->  the first state of a new node
//
// A source gives a snapshot (an RDB file) and then updates: its changes, with the position after
// them. One writer (target.go) applies both. The rules are:
//
//  1. Each transaction at the target watches and writes the mark, a key with the position. So it is
//     executed once, even if its connection breaks or the process dies.
//  2. The mark names the history of the source. Each new connection checks who answers. Another
//     history, or an older state of the same one, is never followed.
//  3. Data at the target is deleted only if the transfer wrote all of it, or if the user names
//     exactly this data (clear.go).
//  4. A snapshot is received and checked completely before the target changes. Changes that arrive
//     meanwhile wait in a temporary file, not in the memory of the source.
//  5. If the replies of a transaction are lost, its keys are compared with the source.
//  6. A cut-over compares all contents while clients write. Only the keys that changed last are
//     compared while writes wait (compare.go, cut_over.go).
//
// Migrate and Follow can be limited to some keys (match*.go). Of a search index only the definition
// travels (index.go), and FT.INFO shows whether it has arrived (index_compare.go).
//
// An AOF (aof.go) is first executed in memory (replay*.go), and Load gets the result as a snapshot. Volume.Load
// (volume.go) chooses files as Redis does, and returns the result itself. So it has no target and no mark, and it
// reads an intact RDB file only once.
//
// A transfer runs in one goroutine. Clock, files and connections come from a World and a Server, so
// the simulator in lab/sim/transfers runs the same code. Only system.go uses the real ones.
package transfer
