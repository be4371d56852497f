package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"redoubt/internal/tlsconf"
	"redoubt/server/config"
	"redoubt/wal"
)

// addressesName is a file in the data directory, in the format of a configuration file. It has the
// addresses on which the node really listens, no matter where its settings come from.
const addressesName = "ADDRESSES"

// writeAddresses does not write the file if it is already correct, because the disk may be full.
func (n *Node) writeAddresses() error {
	text := fmt.Sprintf("addr %s\n", n.Addr())
	if n.http != nil {
		text += fmt.Sprintf("http-addr %s\n", n.HTTPAddr())
	}
	if c := n.config; c.SpeaksTLS() {
		text += fmt.Sprintf("tls %s\ntls-http %s\n", c.TLS, c.TLSHTTP)
	}
	path := filepath.Join(n.config.DataDir, addressesName)
	if old, err := os.ReadFile(path); err == nil && string(old) == text {
		return nil
	}
	f, err := wal.OpenNoLink(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

// ReadAddresses sets the addresses of c to those of the node with its data directory, running or
// not. If there is no such node, they stay unchanged.
func ReadAddresses(c *config.Settings) error {
	path := filepath.Join(c.DataDir, addressesName)
	text, err := os.ReadFile(path)
	if os.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	c.HTTPAddr, c.TLS, c.TLSHTTP = "", tlsconf.No, tlsconf.No
	return c.ApplyFile(path, string(text))
}
