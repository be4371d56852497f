// Package chaos causes faults in a cluster of real processes while clients use it, and checks the
// replies that the clients have received.
//
// # A round
//
//  1. Clients, two per node, write and read through all nodes. Each round has its own keys.
//  2. The faults of the round happen. Their kinds, times, durations and nodes depend only on the seed.
//     The leader is determined when a fault begins.
//  3. All faults are healed. Within a minute, each node must be ready and acknowledge a write. No node
//     may have exited without a fault that explains it.
//  4. The clients stop. All keys of the round are read through all nodes. All nodes must have the same
//     state. All acknowledged writes of the ledger, since the first round, must exist.
//  5. porcupine checks the history of each key. There must be an order of the operations that explains
//     all replies and agrees with real time. porcupine knows nothing about Raft.
//  6. The other workloads check their results, for example those of a queue and of a consumer of the
//     change feed. One of them sends pipelines without waiting for replies. transcript.go has its rules.
//
// Package probe has the clients' connections, the outcomes of operations and the checker. If a history
// cannot be checked in time, it is reported as undecided, and the run is not successful.
//
// # Power cuts
//
// The nodes run `redoubt chaos node`. This is `redoubt serve` with a [Disk] that keeps unsynced data
// in the memory of the process. With a normal disk, SIGKILL loses no written data, because the kernel
// has it. Here SIGKILL loses what a power cut would lose. Before about half of all kills, the disks of
// a majority are slow. Then a write that was acknowledged before its sync can be lost during 25 ms
// instead of about one.
//
// Some faults are not possible here: partly written blocks, lost file names, clock jumps and damaged
// data. The simulator, package sim, has all of them, and can replay them.
//
// # Soak
//
// With Config.Soak the nodes run `redoubt serve` on small machines, and more workloads fill them. soak.go
// has the list. Checks that read all data run only once, after the last round.
//
// # Canaries
//
// Checks that never find anything prove nothing. With Config.Canary the nodes are deliberately
// misconfigured, with normal settings of redoubt. The run is then successful only if it finds the
// resulting violation.
package chaos
