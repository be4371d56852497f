package e2e

import (
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"redoubt/resp"
)

// Each burst has 1 MB. The subscribers begin to read only when all of it is published.
func TestBurstForManySubscribers(t *testing.T) {
	t.Parallel()
	subscribers, memory := 10_000, "256mb"
	if testing.Short() {
		subscribers, memory = 100, "64mb"
	}
	c := newCluster(t, 1, "--maxmemory", memory, "--maxclients", fmt.Sprint(subscribers+10))
	c.startAll()
	publisher, ctx := c.leader().client(), background(t)
	if limit := publisher.ConfigGet(ctx, "maxclients").Val()["maxclients"]; limit != fmt.Sprint(subscribers+10) {
		t.Skipf("the limit of open files allows only %s clients", limit)
	}
	var all []net.Conn
	for range subscribers {
		all = append(all, subscribeToNews(t, publisher.Options().Addr))
	}
	for _, bytes := range []int{1 << 20, 1 << 10, 100} {
		text, messages := strings.Repeat("x", bytes), 1<<20/bytes
		burst := publisher.Pipeline()
		for range messages {
			burst.Publish(ctx, "news", text)
		}
		_, err := burst.Exec(ctx)
		check(t, err)
		readFromAll(t, all, messages*len(resp.AppendCommand(nil, "message", "news", text)))
	}
	if info := publisher.Info(ctx, "stats").Val(); !strings.Contains(info, "evicted_clients:0\r\n") {
		t.Errorf("clients were closed: %s", info)
	}
}

// subscribeToNews returns when the subscription is confirmed.
func subscribeToNews(t *testing.T, addr string) net.Conn {
	nc, err := net.Dial("tcp", addr)
	check(t, err)
	t.Cleanup(func() { nc.Close() })
	check(t, nc.SetDeadline(time.Now().Add(10*time.Minute)))
	_, err = io.WriteString(nc, "SUBSCRIBE news\r\n")
	check(t, err)
	_, err = io.ReadFull(nc, make([]byte, len("*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n")))
	check(t, err)
	return nc
}

func readFromAll(t *testing.T, all []net.Conn, bytes int) {
	var readers sync.WaitGroup
	errs := make([]error, len(all))
	for i, nc := range all {
		readers.Go(func() { _, errs[i] = io.CopyN(io.Discard, nc, int64(bytes)) })
	}
	readers.Wait()
	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	if len(errs) > 0 {
		t.Fatalf("%d of %d subscribers have not got %d bytes: %v", len(errs), len(all), bytes, errs[0])
	}
}
