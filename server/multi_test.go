package server

import (
	"fmt"
	"io"
	"net"
	"runtime"
	"testing"
	"time"

	"redoubt/internal/await"
	"redoubt/resp"
)

// The memory that a command of a transaction allocates does not depend on the length of the
// transaction. SELECT makes the connection merge its own replies with those of the log.
func TestLongTransactionTakesLinearWork(t *testing.T) {
	addr := start(t, nil).addr
	bytesPerCommand := func(commands int) uint64 {
		request := []byte("MULTI\r\n")
		for i := range commands / 2 {
			request = fmt.Appendf(request, "SELECT %d\r\nSET k%d v\r\n", i%2, i)
		}
		request = append(request, "EXEC\r\n"...)
		replyBytes := len("+OK\r\n") + commands*len("+QUEUED\r\n+OK\r\n") + len(resp.AppendArray(nil, commands))
		nc, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		nc.SetDeadline(time.Now().Add(await.Patience))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		go nc.Write(request)
		if _, err := io.CopyN(io.Discard, nc, int64(replyBytes)); err != nil {
			t.Fatal(err)
		}
		runtime.ReadMemStats(&after)
		return (after.TotalAlloc - before.TotalAlloc) / uint64(commands)
	}
	if short, long := bytesPerCommand(10_000), bytesPerCommand(200_000); long > 2*short {
		t.Errorf("a command allocates %d bytes in a transaction of 10,000, and %d in one of 200,000", short, long)
	}
}
