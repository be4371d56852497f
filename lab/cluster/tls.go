package cluster

import (
	"os"
	"path/filepath"
	"time"

	"redoubt/internal/tlsconf"
	"redoubt/resp"
)

const certificateLifetime = 365 * 24 * time.Hour

// certify creates an authority, one certificate for all nodes and one for clients, in the directory
// tls. If they exist from an earlier start, it uses them again.
func (c *Cluster) certify() error {
	dir := filepath.Join(c.Dir, "tls")
	c.ClientFiles = tlsconf.Files{
		Cert: filepath.Join(dir, "client.crt"), Key: filepath.Join(dir, "client.key"), CA: filepath.Join(dir, tlsconf.AuthorityFile),
	}
	certificates, err := tlsconf.Load(c.ClientFiles)
	if err != nil {
		if err := issue(dir); err != nil {
			return err
		}
		if certificates, err = tlsconf.Load(c.ClientFiles); err != nil {
			return err
		}
	}
	c.tls = certificates.Dialer(tlsconf.Protocols{}, false)
	c.config.Args = append(c.config.Args, "--tls", tlsconf.Yes, "--tls-auth-clients", tlsconf.Optional, "--tls-ca-cert-file", c.ClientFiles.CA,
		"--tls-cert-file", filepath.Join(dir, "node.crt"), "--tls-key-file", filepath.Join(dir, "node.key"))
	if c.config.Links && !c.config.Namespaces {
		c.config.Args = append(c.config.Args, "--tls-replication", tlsconf.No) // the proxies must read the handshake
	}
	return nil
}

func issue(dir string) error {
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	authority, err := tlsconf.NewAuthority(dir)
	if err != nil {
		return err
	}
	if _, err = authority.Issue("node", certificateLifetime, "localhost", "127.0.0.1", "::1"); err != nil {
		return err
	}
	_, err = authority.Issue("client", certificateLifetime)
	return err
}

// Dial connects to the node as a client.
func (n *Node) Dial(timeout time.Duration) (*resp.Client, error) {
	return resp.DialTLS(n.tls, n.Addr, timeout)
}
