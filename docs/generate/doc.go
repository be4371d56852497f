// Generate writes docs/COMMANDS.md and the tables of docs/SETTINGS.md from the code, and the tables
// of contents of the pages for operators from their headings. "make docs" runs it.
package main
