package tlsconf

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
)

// The values of settings that allow or require something.
const (
	No       = "no"
	Optional = "optional" // both are allowed
	Yes      = "yes"
)

// Protocols is a range of TLS versions.
type Protocols struct{ Min, Max uint16 }

// ParseProtocols reads Redis's names, separated by spaces. "" means all versions.
func ParseProtocols(text string) (Protocols, error) {
	var versions []uint16
	for name := range strings.FieldsSeq(text) {
		switch {
		case strings.EqualFold(name, "TLSv1.2"):
			versions = append(versions, tls.VersionTLS12)
		case strings.EqualFold(name, "TLSv1.3"):
			versions = append(versions, tls.VersionTLS13)
		default:
			return Protocols{}, fmt.Errorf("%q is not TLSv1.2 or TLSv1.3", name)
		}
	}
	if versions == nil {
		return Protocols{tls.VersionTLS12, tls.VersionTLS13}, nil
	}
	return Protocols{slices.Min(versions), slices.Max(versions)}, nil
}

// server returns the configuration for the accepting side. clients says whether clients need a
// certificate.
func (c *Certificates) server(p Protocols, clients string) *tls.Config {
	config := &tls.Config{
		MinVersion: p.Min, MaxVersion: p.Max,
		DynamicRecordSizingDisabled: true, // this delay helps only browsers
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return c.current.Load().own, nil
		},
	}
	switch clients {
	case Yes:
		config.ClientAuth = tls.RequireAnyClientCert
	case Optional:
		config.ClientAuth = tls.RequestClientCert
	default:
		return config
	}
	config.VerifyPeerCertificate = func(shown [][]byte, _ [][]*x509.Certificate) error {
		return c.current.Load().checkSize(shown)
	}
	// ClientCAs would keep the old authorities after a reload. VerifyConnection also runs for
	// resumed sessions.
	config.VerifyConnection = func(s tls.ConnectionState) error {
		if len(s.PeerCertificates) == 0 && clients == Optional {
			return nil
		}
		return c.current.Load().verify(s.PeerCertificates, "")
	}
	return config
}

// client returns the configuration for the side that dials host.
func (c *Certificates) client(p Protocols, host string, insecure bool) *tls.Config {
	return &tls.Config{
		MinVersion: p.Min, MaxVersion: p.Max, ServerName: host,
		DynamicRecordSizingDisabled: true,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			if own := c.current.Load().own; own != nil {
				return own, nil
			}
			return &tls.Certificate{}, nil
		},
		InsecureSkipVerify: true, // VerifyConnection checks the certificate
		VerifyConnection: func(s tls.ConnectionState) error {
			if insecure {
				return nil
			}
			return c.current.Load().verify(s.PeerCertificates, host)
		},
	}
}
