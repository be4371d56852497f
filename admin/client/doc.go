// Package client is "redoubt cli": a client for the command line that takes the place of redis-cli. Scripts read
// its output and its exit code, so both are those of redis-cli, also where another choice would be better. For
// example, an error reply gives the exit code 0 unless there is -e. The exception is a command that would run in
// another database than -n names: it is not sent.
//
//	options.go     the command line and its help
//	client.go      Run, and the modes that take one command
//	connection.go  connects and logs in
//	session.go     sends a command, shows its replies, and follows the state of the connection
//	lines.go       commands from standard input or from the prompt
//	prompt.go      line editing, completion and history
//	bulk.go        --scan, --pipe and --rdb
//	bigkeys.go     --bigkeys and --memkeys
//	hotkeys.go     --hotkeys, which has its own output, because it needs no LFU policy
//	format.go      replies as text
//
// # Broken connections
//
// A command is sent once. If its connection breaks, nobody knows whether it was executed, so the client reports
// the error. The next command opens a new connection, with the same login, database and protocol. The exception
// is a connection that has broken after WATCH or MULTI: the rest of the transaction would run without its
// protection. So the client stops reading standard input. At the prompt, it tells the user.
//
// It follows -MOVED and -ASK with -c, because these errors say that the command was not executed.
package client
