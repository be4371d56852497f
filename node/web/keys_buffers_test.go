package web

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"redoubt/internal/await"
	"redoubt/server/config"
)

// Values that clients receive or send slowly count for maxmemory-clients.
func TestValuesCountAsBuffersOfClients(t *testing.T) {
	t.Parallel()
	const size = 20 << 20 // more than the kernel buffers for a connection
	value := strings.Repeat("x", size)
	p := start(t, options{values: func(v *config.Settings) { v.ClientMemory = config.ClientMemory{Bytes: size * 3 / 2} }})
	url := p.serve()
	if res := p.do("PUT", "/v1/keys/big", value); res.Code != 201 {
		t.Fatalf("PUT: %d %s", res.Code, res.Body)
	}
	for _, request := range []string{
		"GET /v1/keys/big HTTP/1.1\r\nHost: localhost\r\n\r\n",
		fmt.Sprintf("PUT /v1/keys/big HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", size+1, value),
	} {
		var clients [2]net.Conn
		evicted := p.clients.Stats().EvictedClients
		for i := range clients {
			nc, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
			if err != nil {
				t.Fatal(err)
			}
			defer nc.Close()
			clients[i] = nc
			_ = nc.SetDeadline(time.Now().Add(patience))
			_, _ = io.WriteString(nc, request) // fails for the one that is closed
			await.Until(p.t, "the value to be counted", func() bool {
				st := p.clients.Stats()
				return st.ClientMemoryBytes >= size*9/10 || st.EvictedClients > evicted
			})
		}
		await.Until(p.t, "one to be closed", func() bool { return p.clients.Stats().EvictedClients == evicted+1 })
		for _, nc := range clients {
			nc.Close()
		}
		await.Until(p.t, "the memory to be free", func() bool { return p.clients.Stats().ClientMemoryBytes == 0 })
	}
}

// A reader of changes that needs too much memory is closed like any other client. One that has read
// everything needs none.
func TestReadersOfChangesCountAsClients(t *testing.T) {
	t.Parallel()
	const limit = 1 << 20
	p, feed := startWithChanges(t, options{values: func(v *config.Settings) { v.ClientMemory = config.ClientMemory{Bytes: limit} }})
	r := p.follow(p.serve() + "/v1/changes")
	fits := strings.Repeat("x", limit/2)
	addSet(feed, 1000, 0, "k", fits)
	wantLines(t, r, changeJSON(1000, 0, `"k"`, `"`+fits+`"`))
	await.Until(t, "the memory to be free", func() bool { return p.clients.Stats().ClientMemoryBytes == 0 })
	addSet(feed, 1001, 0, "k", strings.Repeat("x", 2*limit))
	if rest, _ := io.ReadAll(r); len(rest) > limit {
		t.Fatalf("the reader got %d bytes", len(rest))
	}
	if n := p.clients.Stats().EvictedClients; n != 1 {
		t.Errorf("%d clients were closed", n)
	}
}
