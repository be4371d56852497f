//go:build !unix

package netpoll

// nonblockingWriter accepts no bytes on this system, so a goroutine writes everything.
type nonblockingWriter struct{}

func newNonblockingWriter(any) nonblockingWriter { return nonblockingWriter{} }

func (*nonblockingWriter) TryWrite([]byte) int { return 0 }

func (*nonblockingWriter) descriptor() int { return -1 }

func (*nonblockingWriter) unsent() int { return 0 }

func (*nonblockingWriter) unread() int { return 0 }

func (*nonblockingWriter) hasHungUp() bool { return false }
