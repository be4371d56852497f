package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"

	"redoubt/internal/await"
	"redoubt/internal/tlsconf"
	"redoubt/server/config"
	"redoubt/wal"
)

// addressesName is a file in the data directory, in the format of a configuration file. It has the
// addresses on which the node really listens, no matter where its settings come from.
const addressesName = "ADDRESSES"

// addressesPaths returns the places of the file. The health check of a container does not know the arguments of
// the node. So there the file also has a fixed place.
func addressesPaths(c *config.Settings) []string {
	paths := []string{filepath.Join(c.DataDir, addressesName)}
	if c.Defaults == config.InContainer {
		paths = append(paths, filepath.Join(os.TempDir(), "redoubt-addresses"))
	}
	return paths
}

func (n *Node) writeAddresses() error {
	c := n.config
	text := fmt.Sprintf("addr %s\n", n.Addr())
	if _, isSocket := n.clients[0].Addr().(*net.UnixAddr); isSocket {
		path, _ := filepath.Abs(n.Addr()) // without a working directory, redoubt health finds no socket
		text = fmt.Sprintf("addr %q\n", path)
	}
	if n.http != nil {
		text += fmt.Sprintf("http-addr %s\n", n.HTTPAddr())
	}
	if c.SpeaksTLS() {
		text += fmt.Sprintf("tls %s\ntls-http %s\n", c.TLS, c.TLSHTTP)
	}
	if c.TLS != tlsconf.No && n.http == nil { // the port for clients may ask for a certificate
		text += fmt.Sprintf("tls-cert-file %q\ntls-key-file %q\n", c.TLSCertFile, c.TLSKeyFile)
	}
	paths := addressesPaths(c)
	for _, path := range paths[1:] {
		_ = writeIfChanged(path, text) // a container may have no writable place but its volume
	}
	return writeIfChanged(paths[0], text)
}

// recordAnnounced writes the addresses of --announce into the log of a single node. Nodes that join find them there.
func (n *Node) recordAnnounced(ctx context.Context) {
	if !n.config.Given("announce") || !n.isSingle() {
		return
	}
	err := await.Done(ctx, "the start", func() (bool, error) { return n.server.IsCurrent(), nil })
	if err == nil {
		err = n.recordAddresses(ctx)
	}
	if err != nil && ctx.Err() == nil {
		n.program.Log.Warn("the address of --announce was not recorded: use redoubt member address",
			"event", "start", "err", err)
	}
}

// writeIfChanged does not write a file that is already correct, because the disk may be full.
func writeIfChanged(path, text string) error {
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
	for _, path := range slices.Backward(addressesPaths(c)) {
		text, err := os.ReadFile(path)
		if os.IsNotExist(err) {
			continue
		}
		if err != nil {
			return err
		}
		c.HTTPAddr, c.TLS, c.TLSHTTP = "", tlsconf.No, tlsconf.No
		return c.ApplyFile(path, string(text))
	}
	return nil
}
