//go:build !unix

package netpoll

// taker accepts no bytes on this system, so a goroutine writes everything.
type taker struct{}

func newTaker(any) taker { return taker{} }

func (*taker) Take([]byte) int { return 0 }

func (*taker) descriptor() int { return -1 }
