// Package convert runs redoubt-convert, which turns the log of commands in a data directory into a log of effects. This
// version cannot execute such a log. The program is that of release 0.4.0, and deploy/converter.sh builds it from its
// commit. So its command line and its exit codes never change:
//
//	redoubt-convert [--ignore-hashes] [--allow-long-entries] DIRECTORY
//
// It prints nothing, except the reason of a failure. docs/operations/UPGRADE.md lists the exit codes.
//
// The new log has the same indexes, terms and hard state. It begins after the newest snapshot, and includes the entries
// that are not committed. Snapshots, value files and the feed stay as they are. After a kill at any moment, the
// directory has the old log or the new one (wal/convert.go).
package convert
