package server

import (
	"context"
	"io"
	"net"
	"testing"

	"redoubt/resp"
)

func TestASingleCommandEndsWithItsContext(t *testing.T) {
	t.Parallel()
	in := startCluster(t, 1, nil)[0]
	w := dial(t, "tcp", in.addr)
	w.want(t, "CLIENT PAUSE 1000000 WRITE", "+OK\r\n")
	ctx, leave := context.WithCancel(t.Context())
	reply := in.StartCommand(ctx, SingleCommand{
		From:    &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)},
		Request: resp.AppendCommand(nil, []byte("INCR"), []byte("n")),
	})
	awaitField(t, w, "INFO clients", "blocked_clients:1\r\n")
	all := in.connections()
	leave()
	hungUp := 0
	for _, c := range all {
		if c.mayHaveHungUp() { // a busy node drops the commands of such clients
			hungUp++
		}
	}
	if got, _ := io.ReadAll(reply); hungUp != 1 || len(got) > 0 {
		t.Errorf("%d clients have hung up, and the reply is %q", hungUp, got)
	}
	awaitField(t, w, "INFO clients", "connected_clients:1\r\n")
	w.want(t, "CLIENT UNPAUSE", "+OK\r\n")
	w.want(t, "EXISTS n", ":0\r\n")
}
