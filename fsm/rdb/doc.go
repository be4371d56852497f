// Package rdb reads and writes Redis's RDB files, and the values in them. DUMP returns values in the
// same format. So data can move between Redis and redoubt in both directions.
//
// A DUMP payload consists of the type of the value (1 byte), the value, the version of the format (2
// bytes) and a CRC-64 of everything before it. The package writes the oldest form of each type that
// Redis 7.0 still reads, without compression. It reads all forms since version 2 of Redis.
//
// [File] reads whole RDB files of Redis since 2.4 and of Valkey. [NewFileWriter] writes one. Both keep
// only a small part of the file in memory.
//
// Servers differ in what they can read ([Dialect]), and in one detail of their listpacks ([Backlen]).
//
// The value of a module's type is a list of numbers and strings. [ModuleReader] and [ModuleWriter] stream them, and
// leave their meaning to the caller.
//
// Payloads come from untrusted clients. Reading one takes memory in proportion to its length, and
// invalid bytes cause an error.
package rdb
