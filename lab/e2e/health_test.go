package e2e

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"redoubt/internal/freeport"
	"redoubt/server/config"
)

// The health check of a container has the environment of the node, but not its arguments. It must
// give the result of /readyz for any address and password of the node.
func TestHealthFindsTheNode(t *testing.T) {
	for _, tt := range []struct {
		name      string
		args      []string
		file      string // text of the file of REDOUBT_CONFIG
		configSet string
	}{
		{name: "no password"},
		{name: "password as an argument", args: []string{"--requirepass", "x"}},
		{name: "password in the file", file: "requirepass x\n"},
		{name: "password set later", configSet: "x"},
		{name: "without HTTP", args: []string{"--http-addr", "", "--requirepass", "x"}},
		{name: "too many clients", args: []string{"--maxclients", "1"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newCluster(t, 1, tt.args...)
			n := c.nodes[0]
			file := filepath.Join(t.TempDir(), "redoubt.conf")
			if err := os.WriteFile(file, []byte(tt.file), 0o600); err != nil {
				t.Fatal(err)
			}
			t.Setenv(config.EnvName("config"), file)
			t.Setenv(config.EnvName("data-dir"), n.DataDir)
			t.Setenv(config.EnvName("addr"), freeport.Addrs(t, 1)[0]) // the arguments have another address
			c.start(n)
			c.await("health says that the node is ready", func() bool {
				_, code := c.run("health")
				return code == exitOK
			})
			client := n.client()
			defer client.Close()
			if tt.configSet != "" {
				if err := client.ConfigSet(context.Background(), "requirepass", tt.configSet).Err(); err != nil {
					t.Fatal(err)
				}
			}
			_ = client.Ping(context.Background()) // keeps a connection open
			if out, code := c.run("health"); code != exitOK {
				t.Errorf("exit code %d, %s", code, out)
			}
		})
	}
}

// Without a majority, both ports say why the node is not ready.
func TestHealthOfANodeThatIsNotReady(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	n := c.nodes[0]
	c.start(n)
	for _, args := range [][]string{{"health", "--data-dir", n.DataDir}, {"health", "--addr", n.Addr}} {
		out := ""
		c.await("an answer to "+strings.Join(args, " "), func() bool {
			var code int
			out, code = c.run(args...)
			return code == exitError && strings.Contains(out, "leader: none known")
		})
		if strings.Count(out, "\n") != 1 {
			t.Errorf("%q: %q", args, out)
		}
	}
}

func TestLimitThatIsHitAgainIsAProblem(t *testing.T) {
	t.Parallel()
	c, ctx := newCluster(t, 1), background(t)
	c.startAll()
	client := c.nodes[0].client()
	check(t, client.ConfigSet(ctx, "script-max-steps", "1000").Err())
	for range 3 {
		client.Eval(ctx, "while true do end", nil)
	}
	c.await("the problem", func() bool { return strings.Contains(client.Info(ctx, "raft").Val(), "limit_reached") })
}
