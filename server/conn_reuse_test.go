package server

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"redoubt/internal/await"
	"redoubt/internal/slow"
	"redoubt/server/stats"
)

func largeValue(letter byte) string { return strings.Repeat(string(letter), 100_000) }

func bulkOf(value string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(value), value) }

func TestLargeRepliesLeaveLittleGarbage(t *testing.T) {
	slow.Test(t)
	const requests = 200
	in := start(t, nil)
	w, value := dial(t, "tcp", in.addr), largeValue('a')
	w.exchange(t, []byte(encoded("SET k", value)), 1)
	reply, before := make([]byte, len(bulkOf(value))), allocatedBytes()
	for range requests {
		w.send(t, "GET k\r\n")
		if _, err := io.ReadFull(w.Conn, reply); err != nil {
			t.Fatal(err)
		}
	}
	if each := int(allocatedBytes()-before) / requests; each > len(value)/2 {
		t.Errorf("a reply of %d bytes allocates %d", len(value), each)
	}
	awaitStats(t, in, "the buffers are free", func(st stats.Clients) bool { return st.ClientMemoryBytes == 0 })
}

// Each value is followed by others of the same length, which take its buffer if they can.
func TestLaterRequestsChangeNoEarlierValue(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	w, other := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	send := func(command string, letter byte) string {
		return w.exchange(t, []byte(encoded(command, largeValue(letter))), 1)
	}
	overwrite := func() {
		send("EXISTS", 'x')
		send("SET other", 'y')
	}
	overwrite()
	w.want(t, "CONFIG SET slowlog-log-slower-than 0", "+OK\r\n")
	send("SET string", 'a')
	send("WATCH", 'b')
	overwrite()
	other.exchange(t, []byte(encoded("SET", largeValue('b'), "1")), 1)
	w.want(t, "MULTI", "+OK\r\n")
	w.want(t, "EXEC", "*-1\r\n")
	w.want(t, "MULTI", "+OK\r\n")
	send("RPUSH list", 'c')
	overwrite()
	w.do(t, "EXEC")
	overwrite()
	for request, letter := range map[string]byte{"GET string": 'a', "LPOP list": 'c'} {
		if got := w.do(t, request); got != bulkOf(largeValue(letter)) {
			t.Errorf("%s: got %.40q", request, got)
		}
	}
	if got := w.do(t, "SLOWLOG GET -1"); !strings.Contains(got, largeValue('a')[:100]) {
		t.Errorf("the slow log has lost the value of SET: %.1000q", got)
	}
}

func TestLaterRepliesChangeNoneThatWaitsForTheClient(t *testing.T) {
	t.Parallel()
	const requests, letters = 200, "abcdefg"
	in := start(t, nil)
	w := dial(t, "tcp", in.addr)
	for _, letter := range []byte(letters) {
		w.exchange(t, []byte(encoded("SET", string(letter), largeValue(letter))), 1)
	}
	c := in.connections()[0]
	for i := range requests { // one pipeline each, and more than the socket takes
		request := fmt.Sprintf("GET %c\r\n", letters[i%len(letters)])
		sentBytes := c.guard.BytesRead() + int64(len(request))
		w.send(t, request)
		await.Until(t, "the request is answered", func() bool { return c.loadView().answeredBytes == sentBytes })
	}
	for i := range requests {
		if got := w.reply(t); got != bulkOf(largeValue(letters[i%len(letters)])) {
			t.Fatalf("reply %d is %.40q", i, got)
		}
	}
}
