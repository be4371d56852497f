package node

import (
	"context"
	"fmt"
	"os"
	"time"

	"redoubt/internal/await"
	"redoubt/replica"
	"redoubt/replica/machine"
)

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
				p.Log.Info("SIGHUP ignored: there are no certificates to reload", "event", "certificate")
				continue
			}
		case <-tick:
		}
		switch changed, err := certificates.Reload(); {
		case err != nil && changed:
			p.Log.Error("the new certificate is invalid: the old one stays in use", "event", "certificate", "err", err)
		case changed:
			p.Log.Info("new certificate in use", "event", "certificate", "expires", certificates.State().Expiry)
		}
	}
}

// showExpiry shows an expired certificate as a problem of the node. It returns when ctx ends.
func (p *process) showExpiry(ctx context.Context, node *replica.Node) {
	const name = "certificate_expired"
	for p.config.Certificates != nil && ctx.Err() == nil {
		if expiry := p.config.Certificates.State().Expiry; time.Now().After(expiry) {
			node.Raise(machine.Problem{Name: name, Text: fmt.Sprintf("the certificate %s has expired on %s UTC: renew it, or correct the clock",
				p.config.TLSCertFile, expiry.UTC().Format(time.DateTime))})
		} else if node.Recent().Problems.Has(name) {
			node.Resolve(name)
		}
		_ = await.Time(ctx, time.Second)
	}
}
