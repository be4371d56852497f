package resp

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"redoubt/internal/tlsconf"
)

// URL has the address of another Redis, and the login.
type URL struct {
	Addr string // HOST:PORT
	Credential
	DB int // 0 if the URL names none
}

const urlForm = "redis://[[USER:]PASSWORD@]HOST[:PORT][/DATABASE], or rediss:// for TLS"

// ParseURL reads a URL in the format of redis-cli -u. With rediss:// it may have parameters
// with the names of redis-cli's options for TLS. Errors never contain the URL, because it may have
// a password.
func ParseURL(s string) (URL, error) {
	u, err := url.Parse(s)
	if err != nil || u.Scheme != "redis" && u.Scheme != "rediss" {
		return URL{}, errors.New("the URL of a Redis has the format " + urlForm +
			"; write special characters of a password as %XX")
	}
	if u.Hostname() == "" || u.RawQuery != "" && u.Scheme == "redis" || u.Fragment != "" {
		return URL{}, errors.New("the URL of a Redis has a host, and nothing after the database: " + urlForm)
	}
	out := URL{Addr: net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "6379"))}
	if password, isThere := u.User.Password(); isThere {
		out.User, out.Password = u.User.Username(), password
	} else {
		out.Password = u.User.Username()
	}
	if db := strings.Trim(u.Path, "/"); db != "" {
		out.DB, err = strconv.Atoi(db)
		if err != nil || out.DB < 0 {
			return URL{}, errors.New("the database in the URL of a Redis is a number from 0: " + urlForm)
		}
	}
	if u.Scheme == "rediss" {
		out.TLS, err = dialerOf(u.RawQuery)
	}
	return out, err
}

var errURLParameters = errors.New("the parameters of a rediss:// URL are cacert, cacertdir, cert, key and insecure")

// dialerOf returns a dialer with the certificates of a URL.
func dialerOf(query string) (*TLSDialer, error) {
	values, err := url.ParseQuery(query)
	if err != nil {
		return nil, errURLParameters
	}
	var files tlsconf.Files
	insecure := false
	for name, value := range values {
		switch name {
		case "cacert":
			files.CA = value[0]
		case "cacertdir":
			files.CADir = value[0]
		case "cert":
			files.Cert = value[0]
		case "key":
			files.Key = value[0]
		case "insecure":
			insecure = value[0] != "false"
		default:
			return nil, errURLParameters
		}
	}
	if (files.Cert == "") != (files.Key == "") {
		return nil, errors.New("a rediss:// URL needs both cert and key, or neither")
	}
	certificates, err := tlsconf.Load(files)
	if err != nil {
		return nil, fmt.Errorf("TLS: %w", err)
	}
	d := certificates.Dialer(tlsconf.Protocols{}, false)
	d.Insecure = insecure
	return d, nil
}

// Servers returns the Redis of the URL.
func (u URL) Servers(timeout time.Duration) Servers {
	return Servers{Addrs: []string{u.Addr}, Credentials: []Credential{u.Credential}, Timeout: timeout}
}
