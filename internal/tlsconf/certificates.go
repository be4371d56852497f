package tlsconf

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"redoubt/internal/typed"
)

// Files are the names of PEM files.
type Files struct {
	Cert string // own certificate with its intermediate certificates; "" = none
	Key  string // its key; "" = none
	// Authorities for the other side's certificate. Without both, the authorities of the system are
	// used.
	CA    string
	CADir string // directory with files *.crt and *.pem
}

// Certificates has the content of Files. It is safe for concurrent use.
type Certificates struct {
	files   Files
	current atomic.Pointer[keyMaterial]

	mu     sync.Mutex
	tried  [sha256.Size]byte // hash of the files at the last check
	failed error             // why they are not in use; nil = in use
}

type keyMaterial struct {
	own         *tls.Certificate // nil = none
	authorities *x509.CertPool   // nil = authorities of the system
	expiry      time.Time        // the earliest expiry in own
}

// Load reads the files. An error names the file that is wrong. An expired certificate is no error:
// the clock may be wrong, and Reload may bring a new one.
func Load(files Files) (*Certificates, error) {
	c := &Certificates{files: files}
	if _, err := c.Reload(); err != nil {
		return nil, err
	}
	return c, nil
}

// Reload reads the files again, and reports whether they have changed since the last call. If they
// are not valid, the old certificates stay in use.
func (c *Certificates) Reload() (changed bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	m, sum, err := c.files.read()
	if old := c.current.Load(); err == nil && old != nil && m.expiry.Before(old.expiry) && time.Now().After(m.expiry) {
		err = fmt.Errorf("%s: the certificate has expired on %s", c.files.Cert, m.expiry.Format(time.DateTime))
	}
	if sum == c.tried && c.current.Load() != nil && (err == nil) == (c.failed == nil) {
		return false, nil
	}
	c.tried, c.failed = sum, err
	if err == nil {
		c.current.Store(m)
	}
	return true, err
}

// State describes the certificates for metrics.
type State struct {
	Expiry time.Time // expiry of the own certificate; zero = none
	Failed bool      // the files have changed and are not valid
}

// State may be called for nil.
func (c *Certificates) State() State {
	if c == nil {
		return State{}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return State{Expiry: c.current.Load().expiry, Failed: c.failed != nil}
}

// read reads the files. It returns the hash of their content also if they are not valid.
func (f Files) read() (m *keyMaterial, sum [sha256.Size]byte, err error) {
	all := sha256.New()
	read := func(path string) []byte {
		text, fault := typed.ReadFile(path)
		if err == nil {
			err = fault // the error contains the path
		}
		fmt.Fprintf(all, "%s %d\n", path, len(text))
		all.Write(text)
		return text
	}
	m = &keyMaterial{}
	var cert, key []byte
	if f.Cert != "" {
		cert, key = read(f.Cert), read(f.Key)
	}
	var authorities []string
	if f.CADir != "" {
		for _, pattern := range []string{"*.crt", "*.pem"} {
			found, _ := filepath.Glob(filepath.Join(f.CADir, pattern))
			authorities = append(authorities, found...)
		}
		if len(authorities) == 0 {
			err = errors.Join(err, fmt.Errorf("%s has no files *.crt or *.pem", f.CADir))
		}
	}
	if f.CA != "" {
		authorities = append(authorities, f.CA)
	}
	for _, path := range authorities {
		if m.authorities == nil {
			m.authorities = x509.NewCertPool()
		}
		if text := read(path); err == nil && !m.authorities.AppendCertsFromPEM(text) {
			err = fmt.Errorf("%s contains no certificate", path)
		}
	}
	if err == nil && f.Cert != "" {
		err = m.take(f, cert, key)
	}
	return m, [sha256.Size]byte(all.Sum(nil)), err
}

// take adds a certificate and its key.
func (m *keyMaterial) take(f Files, cert, key []byte) error {
	if block, _ := pem.Decode(key); block == nil {
		return fmt.Errorf("%s contains no key in PEM format", f.Key)
	} else if block.Type == "ENCRYPTED PRIVATE KEY" || bytes.Contains(key, []byte("Proc-Type: 4,ENCRYPTED")) {
		return fmt.Errorf("%s: the key has a password. To remove it, run: openssl pkey -in %s -out FILE", f.Key, f.Key)
	}
	own, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return fmt.Errorf("%s and %s do not match: %w", f.Cert, f.Key, err)
	}
	for _, der := range own.Certificate {
		link, err := x509.ParseCertificate(der)
		if err != nil {
			return fmt.Errorf("%s: %w", f.Cert, err)
		}
		if m.expiry.IsZero() || link.NotAfter.Before(m.expiry) {
			m.expiry = link.NotAfter
		}
	}
	m.own = &own
	return nil
}

// verify checks the certificates of the other side. name must match only if the authorities of the
// system are used.
func (m *keyMaterial) verify(shown []*x509.Certificate, name string) error {
	_, err := m.chainsOf(shown, name)
	return err
}

// chainsOf is verify, and also returns the chains to an authority.
func (m *keyMaterial) chainsOf(shown []*x509.Certificate, name string) ([][]*x509.Certificate, error) {
	if len(shown) == 0 {
		return nil, errors.New("the other side sent no certificate")
	}
	o := x509.VerifyOptions{
		Roots: m.authorities, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	}
	if m.authorities == nil {
		o.DNSName = name
	}
	for _, link := range shown[1:] {
		o.Intermediates.AddCert(link)
	}
	return shown[0].Verify(o)
}
