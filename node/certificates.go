package node

import (
	"context"
	"fmt"
	"time"

	"redoubt/internal/await"
	"redoubt/replica/machine"
)

// certificatesInterval is the time between two checks for new certificate files.
const certificatesInterval = 5 * time.Second

// reloadCertificates reads the certificates again when their files have changed, and immediately
// after a SIGHUP. Without TLS it only logs the signal, because Redis ignores it too. It returns
// when ctx ends.
func (n *Node) reloadCertificates(ctx context.Context) {
	certificates := n.config.Certificates
	var tick <-chan time.Time
	if certificates != nil {
		tick = time.Tick(certificatesInterval)
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.program.Reload:
			if certificates == nil {
				n.program.Log.Info("SIGHUP ignored: there are no certificates to reload", "event", "certificate")
				continue
			}
		case <-tick:
		}
		switch changed, err := certificates.Reload(); {
		case err != nil && changed:
			n.program.Log.Error("the new certificate is invalid: the old one stays in use",
				"event", "certificate", "err", err)
		case changed:
			n.program.Log.Info("new certificate in use", "event", "certificate", "expires", certificates.State().Expiry)
		}
	}
}

// showExpiry shows an expired certificate as a problem of the node. It returns when ctx ends.
func (n *Node) showExpiry(ctx context.Context) {
	const name = "certificate_expired"
	for n.config.Certificates != nil && ctx.Err() == nil {
		if expiry := n.config.Certificates.State().Expiry; time.Now().After(expiry) {
			text := fmt.Sprintf("the certificate %s has expired on %s UTC: renew it, or correct the clock",
				n.config.TLSCertFile, expiry.UTC().Format(time.DateTime))
			n.replica.Raise(machine.Problem{Name: name, Text: text})
		} else if n.replica.Recent().Problems.Has(name) {
			n.replica.Resolve(name)
		}
		_ = await.Time(ctx, time.Second)
	}
}
