package resp

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net/http/httptest"
	"testing"

	"redoubt/internal/await"
)

func TestDialWithAConfigOfCryptoTLS(t *testing.T) {
	server := httptest.NewUnstartedServer(nil)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	authority := x509.NewCertPool()
	authority.AddCert(server.Certificate())
	for _, tt := range []struct {
		name               string
		config             *tls.Config
		connects, verifies bool
	}{
		{"the authority of the server", &tls.Config{RootCAs: authority}, true, true},
		{"another name", &tls.Config{RootCAs: authority, ServerName: "other.invalid"}, false, true},
		{"the authorities of the system", nil, false, true},
		{"no check", &tls.Config{InsecureSkipVerify: true}, true, false},
	} {
		dialer := NewTLSDialer(tt.config)
		client, err := DialTLS(dialer, server.Listener.Addr().String(), await.Patience)
		if (err == nil) != tt.connects || dialer.Verifies() != tt.verifies {
			t.Errorf("%s: the error is %v, and Verifies %t", tt.name, err, dialer.Verifies())
		}
		if err == nil {
			client.Close()
		}
	}
}
