package config

import (
	"fmt"

	"redoubt/secure"
)

// SpeaksTLS reports whether any port uses TLS.
func (s *Settings) SpeaksTLS() bool {
	return s.TLS != secure.No || s.TLSReplication != secure.No || s.TLSHTTP != secure.No
}

// TLSFiles returns the files of the certificates.
func (s *Settings) TLSFiles() secure.Files {
	return secure.Files{Cert: s.TLSCertFile, Key: s.TLSKeyFile, CA: s.TLSCAFile, CADir: s.TLSCADir}
}

// deriveTLS uses the mode of the clients for all ports that have none, and reads the certificates.
func (s *Settings) deriveTLS() (err error) {
	for name, mode := range map[string]*string{"tls-replication": &s.TLSReplication, "tls-http": &s.TLSHTTP} {
		if s.Derives(name) {
			*mode = s.TLS
		}
	}
	if s.SpeaksTLS() && s.TLSCertFile != "" && s.TLSKeyFile != "" {
		if s.Certificates, err = secure.Load(s.TLSFiles()); err != nil {
			return fmt.Errorf("TLS: %w", err)
		}
	}
	return nil
}

func (s *Settings) checkTLS(refuse func(string, ...any)) {
	f := s.TLSFiles()
	hasAuthority := f.CA != "" || f.CADir != ""
	switch {
	case (f.Cert == "") != (f.Key == ""):
		refuse("--tls-cert-file and --tls-key-file belong together: set both")
	case f.Cert == "" && s.SpeaksTLS():
		refuse("TLS needs a certificate: set --tls-cert-file and --tls-key-file")
	case f.Cert != "" && !s.SpeaksTLS():
		refuse("there is a --tls-cert-file, but no port uses TLS: set --tls yes")
	}
	if s.TLS != secure.No && s.TLSAuthClients != secure.No && !hasAuthority {
		refuse("--tls-auth-clients %s needs the authority of the clients: set --tls-ca-cert-file, or --tls-auth-clients no", s.TLSAuthClients)
	}
	if s.TLSReplication != secure.No && !hasAuthority {
		refuse("--tls-replication %s needs the authority of the nodes: set --tls-ca-cert-file", s.TLSReplication)
	}
	if s.TLSClientUser == UsersByName && (s.TLS == secure.No || s.TLSAuthClients == secure.No) {
		refuse("--tls-auth-clients-user needs --tls, and --tls-auth-clients yes or optional")
	}
}

// Dialer returns a dialer for ports of other nodes with this mode, or nil for plain text.
func (s *Settings) Dialer(mode string) *secure.Dialer {
	if mode == secure.No || s.Certificates == nil {
		return nil
	}
	return s.Certificates.Dialer(s.Protocols(), mode == secure.Optional)
}

// ClientDialer returns a dialer for the ports of other nodes for clients, or nil for plain text.
func (s *Settings) ClientDialer() *secure.Dialer { return s.Dialer(s.TLS) }

// Protocols returns the accepted versions of TLS.
func (s *Settings) Protocols() secure.Protocols {
	p, _ := secure.ParseProtocols(string(s.TLSProtocols)) // already checked
	return p
}
