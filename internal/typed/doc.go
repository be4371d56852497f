// Package typed reads the text that people type into files: settings, users, secrets and commands.
//
// Editors and shells of Windows begin a file with a byte order mark, and may use UTF-16. The mark says how to read
// the file. Nothing is guessed: bytes without a mark stay as they are.
package typed
