package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"time"

	"redoubt/config"
	"redoubt/peer"
	"redoubt/replica"
	"redoubt/resp"
	"redoubt/secure"
)

// Replies to plain text on a port that only accepts TLS.
const (
	plainClient = "ERR this port needs TLS: connect with --tls, or use a rediss:// URL"
	plainHTTP   = "HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain\r\n\r\nThis port needs https.\n"
)

// secureListeners adds TLS to the listeners as the settings say.
func (p *process) secureListeners() {
	c := p.config
	for _, port := range []struct {
		listener *net.Listener
		mode     string
		clients  string // whether clients need a certificate
		refusal  string
	}{
		{&p.clients, c.TLS, c.TLSAuthClients, string(resp.AppendError(nil, plainClient))},
		{&p.cluster, c.TLS, c.TLSAuthClients, string(resp.AppendError(nil, plainClient))},
		{&p.peers, c.TLSReplication, secure.Yes, peer.PlainRefusal},
		{&p.http, c.TLSHTTP, secure.No, plainHTTP},
	} {
		if *port.listener == nil || port.mode == secure.No {
			continue
		}
		l := c.Certificates.Listen(*port.listener, c.Protocols(), port.clients, port.mode == secure.Optional)
		l.Refusal = port.refusal
		*port.listener = l
	}
}

// certificatesInterval is the time between two checks for new certificate files.
const certificatesInterval = 5 * time.Second

// reloadCertificates reads the certificates again when their files have changed, and immediately
// after a SIGHUP. Without TLS it only logs the signal, because Redis ignores it too. It returns
// when ctx ends.
func (p *process) reloadCertificates(ctx context.Context, hangUps <-chan os.Signal) {
	certificates := p.config.Certificates
	var tick <-chan time.Time
	if certificates != nil {
		tick = time.Tick(certificatesInterval)
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-hangUps:
			if certificates == nil {
				p.log.Info("SIGHUP ignored: there are no certificates to reload", "event", "certificate")
				continue
			}
		case <-tick:
		}
		switch changed, err := certificates.Reload(); {
		case err != nil && changed:
			p.log.Error("the new certificate is invalid: the old one stays in use", "event", "certificate", "err", err)
		case changed:
			p.log.Info("new certificate in use", "event", "certificate", "expires", certificates.State().Expiry)
		}
	}
}

// showExpiry shows an expired certificate as a problem of the node. It returns when ctx ends.
func (p *process) showExpiry(ctx context.Context, node *replica.Node) {
	const name = "certificate_expired"
	for tick := time.Tick(time.Second); p.config.Certificates != nil; {
		if expiry := p.config.Certificates.State().Expiry; time.Now().After(expiry) {
			node.Raise(replica.Problem{Name: name, Text: fmt.Sprintf("the certificate %s has expired on %s UTC: renew it, or correct the clock",
				p.config.TLSCertFile, expiry.UTC().Format(time.DateTime))})
		} else if node.Recent().Problems.Has(name) {
			node.Resolve(name)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
	}
}

// scheme returns the scheme of URLs for the HTTP port.
func scheme(c *config.Settings) string {
	if c.TLSHTTP == secure.Yes {
		return "https"
	}
	return "http"
}
