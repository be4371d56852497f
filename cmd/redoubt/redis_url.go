package main

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strconv"
	"strings"

	"redoubt/resp"
	"redoubt/secure"
)

// redisURL has the address of another Redis, and the login.
type redisURL struct {
	addr     string // HOST:PORT
	user     string // "" = the default user
	password string
	db       int            // 0 if the URL names none
	tls      *secure.Dialer // nil = plain text
}

const (
	redisURLForm = "redis://[[USER:]PASSWORD@]HOST[:PORT][/DATABASE], or rediss:// for TLS"

	// redisURLUsage explains the URL in help texts.
	redisURLUsage = `With rediss:// the URL can name files, as in rediss://HOST?cacert=ca.crt&cert=own.crt&key=own.key.
Without cacert, the authorities of the system are used.
`
)

// parseRedisURL reads a URL in the format of redis-cli -u. With rediss:// it may have parameters
// with the names of redis-cli's options for TLS. Errors never contain the URL, because it may have
// a password.
func parseRedisURL(s string) (redisURL, error) {
	u, err := url.Parse(s)
	if err != nil || u.Scheme != "redis" && u.Scheme != "rediss" {
		return redisURL{}, errors.New("the URL of a Redis has the format " + redisURLForm +
			"; write special characters of a password as %XX")
	}
	if u.Hostname() == "" || u.RawQuery != "" && u.Scheme == "redis" || u.Fragment != "" {
		return redisURL{}, errors.New("the URL of a Redis has a host, and nothing after the database: " + redisURLForm)
	}
	port := u.Port()
	if port == "" {
		port = "6379"
	}
	out := redisURL{addr: net.JoinHostPort(u.Hostname(), port)}
	if password, isThere := u.User.Password(); isThere {
		out.user, out.password = u.User.Username(), password
	} else {
		out.password = u.User.Username()
	}
	if db := strings.Trim(u.Path, "/"); db != "" {
		out.db, err = strconv.Atoi(db)
		if err != nil || out.db < 0 {
			return redisURL{}, errors.New("the database in the URL of a Redis is a number from 0: " + redisURLForm)
		}
	}
	if u.Scheme == "rediss" {
		out.tls, err = dialerOf(u.RawQuery)
	}
	return out, err
}

var errURLParameters = errors.New("the parameters of a rediss:// URL are cacert, cacertdir, cert, key and insecure")

// dialerOf returns a dialer with the certificates of a URL.
func dialerOf(query string) (*secure.Dialer, error) {
	values, err := url.ParseQuery(query)
	if err != nil {
		return nil, errURLParameters
	}
	var files secure.Files
	trustsAll := false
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
			trustsAll = value[0] != "false"
		default:
			return nil, errURLParameters
		}
	}
	if (files.Cert == "") != (files.Key == "") {
		return nil, errors.New("a rediss:// URL needs both cert and key, or neither")
	}
	certificates, err := secure.Load(files)
	if err != nil {
		return nil, fmt.Errorf("TLS: %w", err)
	}
	d := certificates.Dialer(secure.Protocols{}, false)
	d.TrustsAll = trustsAll
	return d, nil
}

// credentials returns the login for this Redis.
func (u *redisURL) credentials() []resp.Credential {
	return []resp.Credential{{User: u.user, Password: u.password, TLS: u.tls}}
}

const (
	envFromPassword = envPrefix + "FROM_PASSWORD"
	envFollowTo     = envPrefix + "FOLLOW_TO"
)

// parseSource reads the URL of a running Redis. The password may be in the environment.
func parseSource(text string) (redisURL, error) {
	u, err := parseRedisURL(text)
	if err == nil && u.db != 0 {
		err = errors.New("--from has no database: all databases are copied")
	}
	u.password = cmp.Or(u.password, os.Getenv(envFromPassword))
	return u, err
}
