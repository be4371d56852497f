// Package datatype is all that a data type in a package of its own needs. Such a package lies in fsm/types, and
// package registry lists it. fsm/types/cms is an example, and CONTRIBUTING.md has the steps.
//
// Invariant: a type owns no memory. Its value is bytes or items in the keyspace, and never a Go object. So the engine
// gives it undo, views, the state hash, snapshots, expiry, eviction, the feed and the disk.
//
// # Rules for commands
//
//  1. All nodes must compute the same bytes on every processor. So use no clock, no randomness and no order of a Go
//     map. Take Log, Exp and Pow from package fsm/script/number. Write float64(x*y) + z, or the compiler may fuse them.
//  2. Check all arguments first. A command must not refuse after it has replied or changed anything. If an argument
//     says how many keys follow, check it before you look at any key: with a wrong number, no rights were checked.
//  3. Check each size that a client names, before the command allocates anything.
//  4. The engine counts the access to arguments, values and replies. Count other work and memory with Call.Count and
//     Call.Allocate. A value may be larger than the memory of a command, so work on it in pieces.
//  5. Only Load and the commands write a value. So they can trust it, if Load has checked all that they rely on.
//  6. The feed has each write as the client has sent it. It must have the same effect on another server, in both
//     versions of RESP. If it has not, call Propagate.
//  7. After a release, the layout of values belongs to its command level.
package datatype
