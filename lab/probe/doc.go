// Package probe sends operations to servers, records what each client saw, and checks whether one order
// of the operations explains all replies. Packages chaos, prove and demo use it.
//
// # Outcomes
//
// There are three outcomes of an operation:
//
//   - It was acknowledged.
//   - It was refused with an error which guarantees that it was not executed. The history does not
//     contain such operations. If a client reads the value of a refused write, no operation explains
//     that reply.
//   - Its outcome is unknown: -UNCERTAIN, a timeout, or a connection that broke after the request.
//     Such an operation has no end in the history, and its client number is not used again.
//
// No operation is ever repeated. Values are unique, so lost, stale and repeated writes are detected.
package probe
