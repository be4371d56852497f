package web

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"redoubt/internal/await"
	"redoubt/replica/memory"
	"redoubt/server/config"
)

// connector serves the port on a socket. The returned function connects and sends a text.
func (p *port) connector() func(text string) net.Conn {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		p.t.Fatal(err)
	}
	p.http.ReadHeaderTimeout, p.http.ReadTimeout, p.http.IdleTimeout = 0, 0, 0 // only a lack of places ends a connection
	var served sync.WaitGroup
	served.Go(func() { p.Serve(l) })
	p.t.Cleanup(func() {
		p.Close()
		served.Wait()
	})
	return func(text string) net.Conn {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			p.t.Fatal(err)
		}
		p.t.Cleanup(func() { c.Close() })
		c.SetDeadline(time.Now().Add(patience))
		io.WriteString(c, text)
		return c
	}
}

func wantStatus(t *testing.T, c net.Conn, want int) {
	t.Helper()
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil || res.StatusCode != want {
		t.Fatalf("got %v, %v, want status %d", res, err, want)
	}
}

const (
	probe = "GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n"
	// slowPut lacks the one byte of its body.
	slowPut = "PUT /v1/keys/k HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer geheim\r\nContent-Length: 1\r\n\r\n"
)

func TestIdleConnectionsDoNotSilenceProbes(t *testing.T) {
	t.Parallel()
	for name, sent := range map[string]string{
		"nothing": "", "half a header": "GET /livez HT", "a request": probe,
		"no body": "GET /livez HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			p := start(t, options{values: func(v *config.Settings) { v.RequirePass = "geheim" }})
			send := p.connector()
			admitted := send(slowPut)
			await.Until(t, "the request is admitted", func() bool { return p.slots.Kept() == 1 })
			for range MaxConns + 20 {
				send(sent)
			}
			wantStatus(t, send(probe), http.StatusOK)
			if n := p.clients.Stats().Rejected.SinceReset(); n != 22 {
				t.Errorf("%d connections were closed", n)
			}
			io.WriteString(admitted, "v")
			wantStatus(t, admitted, http.StatusCreated)
		})
	}
}

func TestSlowClientsDoNotSilenceProbes(t *testing.T) {
	t.Parallel()
	p := start(t, options{values: func(v *config.Settings) { v.RequirePass = "geheim" }})
	send := p.connector()
	var slow []net.Conn
	for range maxAuthorized {
		slow = append(slow, send(slowPut))
	}
	await.Until(t, "the requests are admitted", func() bool { return p.slots.Kept() == maxAuthorized })
	wantStatus(t, send(slowPut+"v"), http.StatusServiceUnavailable)
	wantStatus(t, send(probe), http.StatusOK)
	for _, c := range slow {
		c.Close()
	}
	await.Until(t, "the places are free", func() bool { return p.slots.Kept() == 0 })
}

func TestAnExhaustedHeapClosesTheNewestRequestsBeyondTheirShare(t *testing.T) {
	t.Parallel()
	heap := memory.NewHeap(32<<20, nil)
	p := start(t, options{heap: heap, values: func(v *config.Settings) { v.RequirePass = "geheim" }})
	send := p.connector()
	share := int(heap.Plan().WithKeys(0).InFlightBytes / 2 / connectionBytes)
	var clients []net.Conn
	for i := range share + 10 {
		clients = append(clients, send(slowPut))
		await.Until(t, "the request is admitted", func() bool { return p.slots.Kept() == i+1 })
	}
	p.letGoOfMemory()
	if kept := p.slots.Kept(); kept != share {
		t.Fatalf("%d requests are left, want %d", kept, share)
	}
	if response, _ := io.ReadAll(clients[len(clients)-1]); len(response) > 0 {
		t.Errorf("the newest request gets %q", response)
	}
	io.WriteString(clients[0], "v")
	wantStatus(t, clients[0], http.StatusCreated)
}

// Passwords and tokens share the brake of package server. The clock of this test stands still.
func TestGuessesAreSlow(t *testing.T) {
	t.Parallel()
	p := start(t, options{
		values: func(v *config.Settings) { v.RequirePass = "geheim" },
		config: func(c *Config) { c.Token = "t0ken" },
	})
	const keys, actions, guesser = "GET /v1/keys/a", "POST /v1/actions/snapshot", "10.0.0.9:1"
	ask := func(from, request, secret string) (code int) { // by a client that does not wait for answers
		gone, cancel := context.WithCancel(context.Background())
		cancel()
		method, path, _ := strings.Cut(request, " ")
		r := httptest.NewRequestWithContext(gone, method, path, nil)
		r.Host, r.RemoteAddr = "127.0.0.1:7379", from
		r.Header.Set("Authorization", "Bearer "+secret)
		r.Header.Set(actionHeader, "snapshot")
		w := httptest.NewRecorder()
		p.http.Handler.ServeHTTP(w, r)
		return w.Code
	}
	for i := range 16 { // outside the bubble, because a wrong password makes the node read its users
		if code := ask("10.0.0.7:1", keys, "old"); code != 401 {
			t.Fatalf("attempt %d with an old password: %d", i, code)
		}
	}
	if code := ask("10.0.0.7:1", keys, "geheim"); code != 404 {
		t.Errorf("the right password after an old one: %d", code)
	}
	synctest.Test(t, func(t *testing.T) {
		for i := range 16 {
			if code := ask(guesser, actions, fmt.Sprint(i)); code != 401 {
				t.Fatalf("guess %d: %d", i, code)
			}
		}
		for request, right := range map[string]string{keys: "geheim", actions: "t0ken"} {
			for _, secret := range []string{"wrong", right} {
				if code := ask(guesser, request, secret); code != 429 {
					t.Errorf("%s with %s, after many guesses: %d", request, secret, code)
				}
			}
		}
	})
	if code := ask("10.0.0.8:1", keys, "geheim"); code != 404 {
		t.Errorf("another address is answered with %d", code)
	}
}

func TestFewLargeHeadersAreKeptWithoutALogin(t *testing.T) {
	t.Parallel()
	const clients = 3 * maxLargeHeaders
	p := start(t, options{values: func(v *config.Settings) { v.RequirePass = "geheim" }})
	send, lines := p.connector(), strings.Repeat("A: b\r\n", 200)
	var admitted []net.Conn
	for i := range clients {
		admitted = append(admitted, send(strings.Replace(slowPut, "Host", lines+"Host", 1)))
		await.Until(t, "the request is admitted", func() bool { return p.slots.Kept() == i+1 })
	}
	for range clients {
		send("GET /livez HTTP/1.1\r\n" + lines)
	}
	await.Until(t, "the others are closed", func() bool {
		return p.clients.Stats().Rejected.SinceReset() == clients-maxLargeHeaders
	})
	io.WriteString(admitted[0], "v")
	wantStatus(t, admitted[0], http.StatusCreated)
}

func TestHeaderOfAnAdmittedRequestCounts(t *testing.T) {
	t.Parallel()
	const lines = maxHeaderItems - 10
	p := start(t, options{values: func(v *config.Settings) { v.RequirePass = "geheim" }})
	client := p.connector()(strings.Replace(slowPut, "Host", strings.Repeat("A: b\r\n", lines)+"Host", 1))
	await.Until(t, "the header counts", func() bool { return p.clients.Stats().ClientMemoryBytes >= lines*itemBytes })
	io.WriteString(client, "v")
	wantStatus(t, client, http.StatusCreated)
	await.Until(t, "nothing counts", func() bool { return p.clients.Stats().ClientMemoryBytes == 0 })
}

func TestOnlyAHeaderHasALimitForItsItems(t *testing.T) {
	t.Parallel()
	p := start(t, options{})
	send := p.connector()
	const put = "PUT /v1/keys/k HTTP/1.1\nHost: localhost\nContent-Length: 9000\n"
	body := strings.Repeat("\n", 9000)
	c := send("")
	for _, want := range []int{http.StatusCreated, http.StatusNoContent} {
		io.WriteString(c, put+strings.Repeat("A: b\n", maxHeaderItems-10)+"\n"+body)
		wantStatus(t, c, want)
	}
	wantStatus(t, send(put+strings.Repeat("A: b\n", 2000)+"\n"), http.StatusRequestHeaderFieldsTooLarge)
	const chunked = "PUT /v1/keys/k HTTP/1.1\nHost: localhost\nTransfer-Encoding: chunked\n" // only then net/http splits Trailer
	wantStatus(t, send(chunked+"Trailer: "+strings.Repeat("a,", 5000)+"a\n\n0\r\n\r\n"), http.StatusRequestHeaderFieldsTooLarge)

	var names strings.Builder
	for i := range maxHeaderItems + 1 {
		fmt.Fprintf(&names, "%x:\n", i)
	}
	responses, _ := io.ReadAll(send(probe + put + names.String() + "\n" + body)) // one read gets both headers
	if !strings.Contains(string(responses), http.StatusText(http.StatusRequestHeaderFieldsTooLarge)) {
		t.Errorf("a pipelined header gets %q", responses)
	}
}
