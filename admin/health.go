package admin

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"redoubt/internal/tlsconf"
	"redoubt/resp"
)

// ReadyByHTTP asks the HTTP port of a node. It returns why the node is not ready, or nil.
func ReadyByHTTP(tls *tlsconf.Dialer, addr string, timeout time.Duration) error {
	client := http.Client{Timeout: timeout, Transport: &http.Transport{ // without a proxy
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			return tls.Dial(ctx, net.Dialer{}, addr, timeout)
		},
	}}
	res, err := client.Get("http://" + addr + "/readyz")
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode == http.StatusOK {
		return nil
	}
	report, err := io.ReadAll(io.LimitReader(res.Body, 4<<10))
	if err != nil {
		return err
	}
	var failing []string
	for line := range strings.Lines(string(report)) {
		if check, ok := strings.CutPrefix(line, "[-] "); ok {
			failing = append(failing, strings.TrimSpace(check))
		}
	}
	return errors.New(cmp.Or(strings.Join(failing, ", "), res.Status))
}

// Ready is like ReadyByHTTP, but asks the port for clients.
func Ready(tls *tlsconf.Dialer, addr string, timeout time.Duration) error {
	link, err := resp.DialTLS(tls, addr, timeout)
	if err != nil {
		return err
	}
	defer link.Close()
	v, err := link.Do("REDOUBT", "READY")
	if err != nil {
		return err
	}
	if text, ok := strings.CutPrefix(v.Str, "NOTREADY "); ok {
		return errors.New(text)
	}
	return v.Err()
}
