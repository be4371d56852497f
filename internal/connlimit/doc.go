// Package connlimit limits the connections of a port, so that idle connections keep nobody out.
//
// A limit that refuses new connections lets an attacker take all slots and keep them. So a full
// [Pool] closes its oldest idle connection instead. A connection is idle until its owner calls
// [Slot.Keep], for example after a login. Young connections are safe for a moment, so a client that
// logs in at once always gets in. Meanwhile further connections wait in the kernel.
//
// The ports for clients, for HTTP and for nodes all use this package.
package connlimit
