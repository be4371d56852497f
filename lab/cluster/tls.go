package cluster

import (
	"os"
	"path/filepath"
	"time"

	"redoubt/resp"
	"redoubt/secure"
)

const certificateLifetime = 365 * 24 * time.Hour

// certify creates an authority, one certificate for all nodes and one for clients, in the directory
// tls. If they exist from an earlier start, it uses them again.
func (c *Cluster) certify() error {
	dir := filepath.Join(c.Dir, "tls")
	c.ClientFiles = secure.Files{
		Cert: filepath.Join(dir, "client.crt"), Key: filepath.Join(dir, "client.key"), CA: filepath.Join(dir, secure.AuthorityFile),
	}
	certificates, err := secure.Load(c.ClientFiles)
	if err != nil {
		if err := issue(dir); err != nil {
			return err
		}
		if certificates, err = secure.Load(c.ClientFiles); err != nil {
			return err
		}
	}
	c.tls = certificates.Dialer(secure.Protocols{}, false)
	c.config.Args = append(c.config.Args, "--tls", secure.Yes, "--tls-auth-clients", secure.Optional, "--tls-ca-cert-file", c.ClientFiles.CA,
		"--tls-cert-file", filepath.Join(dir, "node.crt"), "--tls-key-file", filepath.Join(dir, "node.key"))
	if c.config.Links && !c.config.Namespaces {
		c.config.Args = append(c.config.Args, "--tls-replication", secure.No) // the proxies must read the handshake
	}
	return nil
}

func issue(dir string) error {
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	authority, err := secure.NewAuthority(dir)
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
