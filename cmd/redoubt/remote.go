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

	"redoubt/config"
	"redoubt/resp"
	"redoubt/secure"
)

// remote has the nodes that a command talks to.
type remote struct {
	addr     string // HOST:PORT, or several with commas
	user     string // "" = the default user
	password string
	second   string // second password to try
	timeout  time.Duration
	tlsOptions
	dialer *secure.Dialer // nil = plain text
}

const remoteUsage = `  --addr HOST:PORT    %s (default: the node that the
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
func (r *remote) flags(f *flag.FlagSet, timeout time.Duration) {
	f.StringVar(&r.addr, "addr", "", "")
	f.StringVar(&r.user, "user", os.Getenv(envUser), "")
	f.StringVar(&r.password, "password", "", "")
	f.DurationVar(&r.timeout, "timeout", timeout, "")
	r.tlsOptions.flags(f)
}

// resolve takes missing options from the environment and checks all.
func (r *remote) resolve() error {
	node, err := nodeOfEnvironment()
	if err != nil {
		return err
	}
	if r.addr == "" {
		if r.addr, err = remoteAddr(node); err != nil {
			return err
		}
	}
	r.password = cmp.Or(r.password, os.Getenv(envPassword), node.RequirePass)
	r.second = node.RequirePassSecond
	for _, addr := range r.addrs() {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return fmt.Errorf("--addr %q is not HOST:PORT", addr)
		}
	}
	if r.timeout <= 0 {
		return errors.New("--timeout must be more than 0")
	}
	r.dialer, err = r.tlsOptions.resolve(node)
	return err
}

// remoteAddr returns the address of the node with these settings. If they name no node, it returns those
// of all members of --cluster.
func remoteAddr(c *config.Settings) (string, error) {
	if c.Given("addr") || c.Cluster == "" {
		return config.Reachable(c.Addr), nil
	}
	conf, err := config.ParseCluster(c.Cluster)
	if err != nil {
		return "", fmt.Errorf("the setting cluster: %w", err)
	}
	var addrs []string
	for _, m := range conf.Members {
		if c.Given("id") && string(m.ID) == c.ID {
			return m.Addr, nil
		}
		addrs = append(addrs, m.Addr)
	}
	return strings.Join(addrs, ","), nil
}

// nodeOfEnvironment returns the settings of a node that is started in this environment. It reads
// only those that a command needs, because the others may be wrong.
func nodeOfEnvironment() (*config.Settings, error) {
	var environ []string
	for _, name := range []string{"config", "addr", "id", "cluster", "requirepass", "requirepass-second", "tls", "tls-http",
		"tls-cert-file", "tls-key-file", "tls-ca-cert-file", "tls-ca-cert-dir"} {
		if value := os.Getenv(config.EnvName(name)); value != "" {
			environ = append(environ, config.EnvName(name)+"="+value)
		}
	}
	return config.Read(nil, environ)
}

// credentials returns two passwords while the password is being changed, because some nodes may
// accept only one.
func (r *remote) credentials() []resp.Credential {
	if r.user != "" {
		return []resp.Credential{{User: r.user, Password: r.password, TLS: r.dialer}}
	}
	return []resp.Credential{{Password: r.password, TLS: r.dialer}, {Password: r.second}}
}

func (r *remote) servers() resp.Servers {
	return resp.Servers{Addrs: r.addrs(), Credentials: r.credentials(), Timeout: r.timeout}
}

func (r *remote) addrs() []string { return strings.Split(r.addr, ",") }

// These variables are only for commands. serve ignores them.
const (
	envUser     = config.EnvPrefix + "USER"
	envPassword = config.EnvPrefix + "PASSWORD"
)
