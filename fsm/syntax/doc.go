// Package syntax describes the arguments of commands.
//
// Each row of the command table contains the syntax of its command in one line:
//
//	key seconds:integer [NX | XX | GT | LT]
//
// Words in capitals and the signs = ~ * $ are literal. They also introduce the words in small
// letters after them. [ ] marks an optional part, < > a group, | separates alternatives, and
// ... means that the part before it may be repeated, including its literal word. A word in
// small letters is an argument, optionally with its type. Without a type it is a string, or a
// key if its name is key.
package syntax
