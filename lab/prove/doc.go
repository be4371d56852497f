// Package prove counts what a server of Redis's protocol loses while its nodes fail. It knows nothing
// about the server, and its caller causes the faults. docs/PROOF.md describes it for users.
//
// # A run
//
//  1. The nodes must share their data, and must have free memory (memory.go).
//  2. Clients write, read, lock and queue (workloads.go), while the operator or Config.Faults break nodes.
//  3. The data is read back through each node that confirms writes, until these nodes agree (read_back.go).
//     Their writes must reach a majority of the nodes (replicas.go).
//  4. The history and the data are compared (verify.go).
//  5. The keys of the run are deleted.
//
// # No false accusations
//
// Only a confirmed write is a promise. A write with any other outcome may take effect at any later time,
// or never. This includes all errors, because other servers do not say what theirs guarantee. Keys never
// expire and locks are never released, so no clock and no pause of a client can explain a finding. A
// read counts only between two writes that the same connection has taken, so none is from a replica.
//
// # Other keys
//
// All keys begin with a random prefix. They are deleted by their names, and no command lists keys. The
// prefix is a hash tag, so Redis Cluster keeps all of them in one slot.
package prove
