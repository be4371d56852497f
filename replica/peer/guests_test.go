package peer

import (
	"testing"

	"redoubt/internal/await"
)

func TestNothingStaysOfAGuestThatHasLeft(t *testing.T) {
	t.Parallel()
	guest, host := start(t, "n1", "", nil), start(t, "n2", "", nil)
	guest.dials(t, host)
	guest.Send(heartbeat(host, 1))
	receive(t, host.messages)
	guest.Close()
	await.Until(t, "the host has forgotten its guest", func() bool {
		host.Transport.mu.Lock()
		defer host.Transport.mu.Unlock()
		return len(host.peers)+len(host.inbound)+len(host.traffic)+len(host.elsewhere) == 0
	})
}
