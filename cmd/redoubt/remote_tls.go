package main

import (
	"cmp"
	"fmt"

	"redoubt/internal/tlsconf"
	"redoubt/server/config"
)

// tlsOptions are the TLS options of commands, with the names of redis-cli. The defaults are the
// settings of a node in the same environment.
type tlsOptions struct {
	TLS      bool   `group:"TLS" help:"Use TLS." shown:"REDOUBT_TLS, or the file of REDOUBT_CONFIG"`
	CA       string `name:"cacert" placeholder:"FILE" help:"Authority of the nodes." shown:"REDOUBT_TLS_CA_CERT_FILE or that file, else those of the system"`
	CADir    string `name:"cacertdir" placeholder:"DIR" help:"Directory with such files."`
	Cert     string `placeholder:"FILE" help:"Certificate for nodes that require one." shown:"REDOUBT_TLS_CERT_FILE or that file"`
	Key      string `placeholder:"FILE" help:"Its key." shown:"REDOUBT_TLS_KEY_FILE or that file"`
	Insecure bool   `help:"Accept any certificate, so the server may be anyone."`
}

// dialerFor returns nil for plain text.
func (o *tlsOptions) dialerFor(node *config.Settings) (*tlsconf.Dialer, error) {
	given := tlsconf.Files{CA: o.CA, CADir: o.CADir, Cert: o.Cert, Key: o.Key}
	if given != (tlsconf.Files{}) || o.Insecure {
		o.TLS = true
	}
	if !o.TLS && node.TLS == tlsconf.No {
		return nil, nil
	}
	if given.CA == "" && given.CADir == "" {
		given.CA, given.CADir = node.TLSCAFile, node.TLSCADir
	}
	if given.Cert == "" && given.Key == "" {
		given.Cert, given.Key = node.TLSCertFile, node.TLSKeyFile
	}
	if (given.Cert == "") != (given.Key == "") {
		return nil, fmt.Errorf("--cert and --key belong together, but there is only %s", cmp.Or(given.Cert, given.Key))
	}
	certificates, err := tlsconf.Load(given)
	if err != nil {
		return nil, fmt.Errorf("TLS: %w", err)
	}
	d := certificates.Dialer(tlsconf.Protocols{}, !o.TLS && node.TLS == tlsconf.Optional)
	d.Insecure = o.Insecure
	return d, nil
}
