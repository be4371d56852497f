package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"redoubt/resp"
	"redoubt/secure"
)

// target has the nodes that a command talks to.
type target struct {
	addr     string // HOST:PORT, or several with commas
	user     string // "" = the default user
	password string
	second   string // second password to try
	timeout  time.Duration
	tlsOptions
	dialer *secure.Dialer // nil = plain text
}

const targetUsage = `  --addr HOST:PORT    %s (default: the node that the
                      environment or the file of REDOUBT_CONFIG names with addr,
                      or with cluster and id, else 127.0.0.1:6379)
` + loginUsage

const loginUsage = `  --user NAME         log in as this user (default: REDOUBT_USER in the environment,
                      else the user default)
  --password TEXT     password of the nodes (default: REDOUBT_PASSWORD or
                      REDOUBT_REQUIREPASS in the environment, which other users of
                      the machine cannot see, else requirepass in that file)
  --timeout DURATION  maximum time to wait for a node (default %s)
` + tlsUsage

// flags defines the options that all these commands have.
func (t *target) flags(f *flag.FlagSet, timeout time.Duration) {
	f.StringVar(&t.addr, "addr", "", "")
	f.StringVar(&t.user, "user", os.Getenv(envUser), "")
	f.StringVar(&t.password, "password", "", "")
	f.DurationVar(&t.timeout, "timeout", timeout, "")
	t.tlsOptions.flags(f)
}

// resolve takes missing options from the environment and checks all.
func (t *target) resolve() error {
	node, err := nodeOfEnvironment()
	if err != nil {
		return err
	}
	if t.addr == "" {
		if t.addr, err = node.targetAddr(); err != nil {
			return err
		}
	}
	t.password = cmp.Or(t.password, os.Getenv(envPassword), node.RequirePass)
	t.second = node.RequirePassSecond
	for _, addr := range t.addrs() {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return fmt.Errorf("--addr %q is not HOST:PORT", addr)
		}
	}
	if t.timeout <= 0 {
		return errors.New("--timeout must be more than 0")
	}
	t.dialer, err = t.tlsOptions.resolve(node)
	return err
}

// targetAddr returns the address of the node with these settings. If they name no node, it returns those
// of all members of --cluster.
func (c *Config) targetAddr() (string, error) {
	if c.given("addr") || c.Cluster == "" {
		return reachable(c.Addr), nil
	}
	conf, err := parseCluster(c.Cluster)
	if err != nil {
		return "", fmt.Errorf("the setting cluster: %w", err)
	}
	var addrs []string
	for _, m := range conf.Members {
		if c.given("id") && string(m.ID) == c.ID {
			return m.Addr, nil
		}
		addrs = append(addrs, m.Addr)
	}
	return strings.Join(addrs, ","), nil
}

// nodeOfEnvironment returns the settings of a node that is started in this environment. It reads
// only those that a command needs, because the others may be wrong.
func nodeOfEnvironment() (*Config, error) {
	var environ []string
	for _, name := range []string{"config", "addr", "id", "cluster", "requirepass", "requirepass-second", "tls", "tls-http",
		"tls-cert-file", "tls-key-file", "tls-ca-cert-file", "tls-ca-cert-dir"} {
		if value := os.Getenv(envName(name)); value != "" {
			environ = append(environ, envName(name)+"="+value)
		}
	}
	return readSettings(nil, environ)
}

// credentials returns two passwords while the password is being changed, because some nodes may
// accept only one.
func (t *target) credentials() []resp.Credential {
	if t.user != "" {
		return []resp.Credential{{User: t.user, Password: t.password, TLS: t.dialer}}
	}
	return []resp.Credential{{Password: t.password, TLS: t.dialer}, {Password: t.second}}
}

func (t *target) addrs() []string { return strings.Split(t.addr, ",") }

// These variables are only for commands. serve ignores them.
const (
	envUser     = envPrefix + "USER"
	envPassword = envPrefix + "PASSWORD"
)
