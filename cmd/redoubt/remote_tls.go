package main

import (
	"cmp"
	"flag"
	"fmt"

	"redoubt/config"
	"redoubt/secure"
)

// tlsOptions are the TLS options of commands, with the names of redis-cli. The defaults are the
// settings of a node in the same environment.
type tlsOptions struct {
	tls, insecure bool
	files         secure.Files
}

const tlsUsage = `  --tls               use TLS (default: REDOUBT_TLS or that file)
  --cacert FILE       authority of the nodes (default: REDOUBT_TLS_CA_CERT_FILE
                      or that file, else those of the system)
  --cacertdir DIR     directory with such files
  --cert FILE         certificate for nodes that require one (default:
                      REDOUBT_TLS_CERT_FILE or that file)
  --key FILE          its key (default: REDOUBT_TLS_KEY_FILE or that file)
  --insecure          accept any certificate, so the server may be anyone
`

func (o *tlsOptions) flags(f *flag.FlagSet) {
	f.BoolVar(&o.tls, "tls", false, "")
	f.BoolVar(&o.insecure, "insecure", false, "")
	f.StringVar(&o.files.CA, "cacert", "", "")
	f.StringVar(&o.files.CADir, "cacertdir", "", "")
	f.StringVar(&o.files.Cert, "cert", "", "")
	f.StringVar(&o.files.Key, "key", "", "")
}

// resolve returns nil for plain text.
func (o *tlsOptions) resolve(node *config.Settings) (*secure.Dialer, error) {
	given := o.files
	if given != (secure.Files{}) || o.insecure {
		o.tls = true
	}
	if !o.tls && node.TLS == secure.No {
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
	certificates, err := secure.Load(given)
	if err != nil {
		return nil, fmt.Errorf("TLS: %w", err)
	}
	d := certificates.Dialer(secure.Protocols{}, !o.tls && node.TLS == secure.Optional)
	d.TrustsAll = o.insecure
	return d, nil
}
