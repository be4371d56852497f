// Package convert turns the log of commands in a data directory into a log of effects. It is the program
// redoubt-convert, which later releases ship because they cannot execute such a log.
//
// The new log has the same indexes, terms and hard state. It begins after the newest snapshot, and includes the entries
// that are not committed. Snapshots, value files and the feed stay as they are. Package wal says how the new log
// replaces the old one.
//
// A stretch of a backup is converted in the same way. Make a directory with an identity, the state as its snapshot, the
// value files of that state, and a log with the following entries. TestGoldenBackupsAsDirectories in lab/upgrade
// does so.
package convert
