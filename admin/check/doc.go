// Package check looks at a running Redis or Valkey, and says what would fail or differ with redoubt in its place.
//
//	check.go     the connection, and the order of the steps
//	commands.go  the commands that clients have sent, and those that the server hides
//	missing.go   why redoubt lacks some commands; docs/COMMANDS.md prints this table too
//	settings.go  settings, users and modules
//	scripts.go   functions, and the scripts that a server shows
//	keys.go      a sample of the keys, and the size of a node
//	report.go    the result, and its text
//
// The rules are:
//
//  1. It only reads, and no command takes longer on a server with more keys.
//  2. It has no list of what redoubt can do. It asks the code that would decide: the registry of commands and types,
//     the settings, the parser of users, and Lua.
//  3. A question that the server refuses ends nothing. The report names what is unknown because of it.
//  4. The report has no password and no value of a key.
package check
