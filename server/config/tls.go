package config

import (
	"fmt"

	"redoubt/internal/tlsconf"
)

// SpeaksTLS reports whether any port uses TLS.
func (s *Settings) SpeaksTLS() bool {
	return s.clientsSpeakTLS() || s.TLSReplication != tlsconf.No || s.TLSHTTP != tlsconf.No
}

func (s *Settings) clientsSpeakTLS() bool { return s.TLS != tlsconf.No || s.hasSecondPort() }

// TLSFiles returns the files of the certificates.
func (s *Settings) TLSFiles() tlsconf.Files {
	return tlsconf.Files{Cert: s.TLSCertFile, Key: s.TLSKeyFile, CA: s.TLSCAFile, CADir: s.TLSCADir}
}

// deriveTLS uses the mode of the clients for all ports that have none, and reads the certificates.
func (s *Settings) deriveTLS() (err error) {
	for name, mode := range map[string]*string{"tls-replication": &s.TLSReplication, "tls-http": &s.TLSHTTP} {
		if s.Derives(name) {
			*mode = s.TLS
		}
	}
	if s.HasNoPeers {
		s.TLSReplication = tlsconf.No
	}
	if s.SpeaksTLS() && s.TLSCertFile != "" && s.TLSKeyFile != "" {
		if s.Certificates, err = tlsconf.Load(s.TLSFiles()); err != nil {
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
	case f.Cert != "" && !s.SpeaksTLS() && !s.AsRedis:
		refuse("there is a --tls-cert-file, but no port uses TLS: set --tls yes")
	}
	if s.clientsSpeakTLS() && s.TLSAuthClients != tlsconf.No && !hasAuthority {
		refuse("--tls-auth-clients %s needs the authority of the clients: set --tls-ca-cert-file, or --tls-auth-clients no", s.TLSAuthClients)
	}
	if s.TLSReplication != tlsconf.No && !hasAuthority {
		refuse("--tls-replication %s needs the authority of the nodes: set --tls-ca-cert-file", s.TLSReplication)
	}
	if s.TLSClientUser == UsersByName && (!s.clientsSpeakTLS() || s.TLSAuthClients == tlsconf.No) {
		refuse("--tls-auth-clients-user needs --tls, and --tls-auth-clients yes or optional")
	}
}

// Dialer returns a dialer for ports of other nodes with this mode, or nil for plain text.
func (s *Settings) Dialer(mode string) *tlsconf.Dialer {
	if mode == tlsconf.No || s.Certificates == nil {
		return nil
	}
	return s.Certificates.Dialer(s.Protocols(), mode == tlsconf.Optional)
}

// ClientDialer returns a dialer for the ports of other nodes for clients, or nil for plain text.
func (s *Settings) ClientDialer() *tlsconf.Dialer { return s.Dialer(s.TLS) }

// Protocols returns the accepted versions of TLS.
func (s *Settings) Protocols() tlsconf.Protocols {
	p, _ := tlsconf.ParseProtocols(string(s.TLSProtocols)) // already checked
	return p
}
