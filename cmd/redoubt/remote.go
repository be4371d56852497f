package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"redoubt/internal/tlsconf"
	"redoubt/resp"
	"redoubt/server/config"
)

// remote has the nodes that a command talks to.
type remote struct {
	Addr     string        `group:"Nodes" placeholder:"HOST:PORT" nonempty:"" help:"Any member, or several, separated by commas." shown:"the node that the environment or the file of REDOUBT_CONFIG names with addr, or with cluster and id, else 127.0.0.1:6379"`
	User     string        `placeholder:"NAME" env:"REDOUBT_USER" help:"Log in as this user." shown:"REDOUBT_USER in the environment, else the user default"`
	Password string        `placeholder:"TEXT" help:"Password of the nodes." shown:"REDOUBT_PASSWORD or REDOUBT_REQUIREPASS in the environment, which other users of the machine cannot see, else requirepass in that file"`
	Timeout  time.Duration `placeholder:"DURATION" help:"Maximum time to wait for a node."`
	tlsOptions

	second string          // second password to try
	dialer *tlsconf.Dialer // nil = plain text
}

// resolve takes missing options from the environment and checks all.
func (r *remote) resolve() error {
	node, err := nodeOfEnvironment()
	if err != nil {
		return err
	}
	if r.Addr == "" {
		if r.Addr, err = remoteAddr(node); err != nil {
			return err
		}
	}
	r.Password = cmp.Or(r.Password, os.Getenv(envPassword), node.RequirePass)
	r.second = node.RequirePassSecond
	for _, addr := range r.addrs() {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return fmt.Errorf("--addr %q is not HOST:PORT", addr)
		}
	}
	if r.Timeout <= 0 {
		return errors.New("--timeout must be more than 0")
	}
	r.dialer, err = r.dialerFor(node)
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
	for _, name := range []string{
		"defaults", "config", "addr", "port", "bind", "id", "cluster", "requirepass", "requirepass-second",
		"tls", "tls-http", "tls-cert-file", "tls-key-file", "tls-ca-cert-file", "tls-ca-cert-dir",
	} {
		if value := os.Getenv(config.EnvName(name)); value != "" {
			environ = append(environ, config.EnvName(name)+"="+value)
		}
	}
	return config.Read(nil, environ)
}

// credentials returns two passwords while the password is being changed, because some nodes may
// accept only one.
func (r *remote) credentials() []resp.Credential {
	if r.User != "" {
		return []resp.Credential{{User: r.User, Password: r.Password, TLS: r.dialer}}
	}
	return []resp.Credential{{Password: r.Password, TLS: r.dialer}, {Password: r.second}}
}

func (r *remote) servers() resp.Servers {
	return resp.Servers{Addrs: r.addrs(), Credentials: r.credentials(), Timeout: r.Timeout}
}

// explainSilence is for the case that no node has answered.
func (r *remote) explainSilence(w io.Writer) {
	if r.Addr == "127.0.0.1:6379" { // the default
		fmt.Fprintf(w, "The default address is %s. Name another one with --addr. \"redoubt dev\" has a node at 127.0.0.1:7001.\n", r.Addr)
	}
}

func (r *remote) addrs() []string { return strings.Split(r.Addr, ",") }

// envPassword is only for commands. serve ignores it.
const envPassword = config.EnvPrefix + "PASSWORD"
