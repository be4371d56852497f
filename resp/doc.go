// Package resp implements the Redis protocol. It encodes replies (append.go), finds the commands in
// what untrusted clients send (guard.go, inline.go, reader.go), has the texts of all error replies
// (errors*.go), finds the end of an encoded reply (cut.go), and has a small blocking client (client.go, value.go).
//
// # Requests
//
//	request = array | inline
//	array   = "*" number CRLF { "$" number CRLF bytes CRLF }
//	inline  = words separated by spaces, up to LF or CRLF; see SplitWords
//	number  = ["-"] digits, no leading zeros, no "+"
//
// Like Redis, it ignores an array with no arguments or a negative number of them, and a line without
// words. Replies to malformed requests are exactly those of Redis, with these differences:
//
//  1. Redis does not check the two bytes after a bulk string, and the byte after the CR of a line.
//     Here they must be CRLF and LF.
//  2. An error is reported as soon as it is certain. Examples are an argument that does not begin with
//     '$', and a NUL in an inline command.
//  3. An array may have 1,048,576 arguments, not 2,147,483,647. The limit also applies to inline
//     commands. If the query buffer is full, the client gets an error reply.
//  4. TLS, HTTP, SMTP and the proxy protocol are recognised by their first line and end the connection
//     without a reply. Redis recognises only POST and Host:.
//
// # Limits
//
//	                     before AUTH      after
//	arguments            10               1,048,576
//	bytes per argument   16,384           proto-max-bulk-len
//	bytes per line       65,536           65,536
//	bytes per command    65,536           client-query-buffer-limit
//
// A length is checked as soon as it is read, and no memory is allocated for it. The query buffer grows
// with the bytes that arrive, to at most three times their size. Each byte is examined once, or twice
// if a batch ended inside its command. There is no recursion.
//
// After AUTH, a command that is too long does not end the connection. Reader.Skip skips it (skip.go).
//
// # Ownership
//
//  1. The slices that ReadPipeline returns belong to the caller. All arguments of one call share a
//     block of memory. Clone an argument that is kept longer than the others. The argument of
//     Reader.TakeLong has a block of its own. With Reader.Done, the caller may give memory back (pool.go,
//     spare.go).
//  2. The Append functions keep no reference to dst.
//  3. Guard and Reader belong to the goroutine that reads the connection. They never write to the
//     connection, close it or set its deadlines.
//
// # Why redcon encodes replies but does not read requests
//
// The guard must find the borders of all commands and arguments before it can pass on any byte. A
// second pass through redcon's Reader would gain nothing. The guard can cut the batch from its own
// buffer, with three allocations per pipeline instead of several per command. BenchmarkReader measures
// both: the guard with all its checks takes about half the time of redcon's Reader alone.
//
// redcon's Reader also has problems with untrusted clients. Its buffer never shrinks. It parses an
// incomplete command again after each read, recurses once per read, and trusts announced lengths.
package resp
