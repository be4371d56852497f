package clients

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"redoubt/lab/cluster"
)

// TestExamples runs the programs of docs/CLIENTS.md whose libraries are installed. Each must print
// the numbers from 1 to 100, whatever happens to its replies.
func TestExamples(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster for each language: make nightly runs it")
	}
	page, err := os.ReadFile("../../docs/CLIENTS.md")
	if err != nil {
		t.Fatal(err)
	}
	modules, err := filepath.Abs("../../.clients/node_modules")
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("NODE_PATH", modules)
	for _, language := range []struct {
		heading, file string
		installed     []string // succeeds if the library is installed
		run           []string
	}{
		{"Python", "example.py", []string{"/usr/bin/python3", "-c", "import redis"}, []string{"/usr/bin/python3"}},
		{"Java", "Example.java", []string{"javap", "redis.clients.jedis.RedisSentinelClient"}, []string{"java"}},
		{"JavaScript", "example.cjs", []string{"node", "-e", "require('ioredis')"}, []string{"node"}},
		{"Go", "example.go", []string{"go", "version"}, []string{"go", "run"}},
		{"Ruby", "example.rb", []string{"ruby", "-e", "require 'redis'"}, []string{"ruby"}},
	} {
		t.Run(language.heading, func(t *testing.T) {
			source := regexp.MustCompile("(?s)\n### " + language.heading + "\n.*?```\\w+\n(.*?)```").FindSubmatch(page)
			if source == nil {
				t.Fatal("the page has no such example")
			}
			if exec.Command(language.installed[0], language.installed[1:]...).Run() != nil {
				t.Skip("its library is not installed (see doc.go)")
			}
			runExample(t, string(source[1]), filepath.Join(t.TempDir(), language.file), language.run)
		})
	}
}

func runExample(t *testing.T, source, file string, command []string) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	c, err := cluster.New(cluster.Config{Program: program, Nodes: 3})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.Start(ctx); err != nil {
		t.Fatal(err)
	}
	p := startProxy(t, c)
	defer p.stop()
	if err := os.WriteFile(file, []byte(p.pagePorts.Replace(source)), 0o600); err != nil {
		t.Fatal(err)
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, command[0], append(command[1:], file)...)
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Second
	var want strings.Builder
	for i := range 100 {
		fmt.Fprintln(&want, i+1)
	}
	if out, err := cmd.Output(); err != nil || string(out) != want.String() {
		t.Errorf("printed %v, want 1 to 100; %v\n%s", strings.Fields(string(out)), err, &stderr)
	}
	if writes := p.writes.Load(); writes < 100+faults {
		t.Errorf("the proxy saw %d writes, want 100 and one more for each of %d faults", writes, faults)
	}
}

// proxy stands before each node of a cluster, and spoils the replies to the first writes. The node
// has executed these writes.
type proxy struct {
	pagePorts *strings.Replacer // from the ports of the page to those of the proxy
	nodePorts *strings.Replacer // from the ports of the nodes, so that a Sentinel names the proxy
	listeners map[*cluster.Node]net.Listener
	writes    atomic.Int64
	ctx       context.Context
	cancel    func()
	running   sync.WaitGroup
}

// faults is the number of replies that spoil changes.
const faults = 6

func startProxy(t *testing.T, c *cluster.Cluster) *proxy {
	p := &proxy{listeners: map[*cluster.Node]net.Listener{}}
	p.ctx, p.cancel = context.WithCancel(t.Context())
	var page, nodes []string
	for i, n := range c.Nodes {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		p.listeners[n] = l
		// Both ports have five digits, so the lengths in replies stay right.
		_, own, _ := net.SplitHostPort(l.Addr().String())
		_, behind, _ := net.SplitHostPort(n.Addr)
		page, nodes = append(page, fmt.Sprint(7001+i), own), append(nodes, behind, own)
	}
	p.pagePorts, p.nodePorts = strings.NewReplacer(page...), strings.NewReplacer(nodes...)
	for n, l := range p.listeners {
		context.AfterFunc(p.ctx, func() { l.Close() })
		p.running.Go(func() {
			for client, err := l.Accept(); err == nil; client, err = l.Accept() {
				p.running.Go(func() { p.serve(client, n) })
			}
		})
	}
	return p
}

func (p *proxy) stop() {
	p.cancel()
	p.running.Wait()
}

func (p *proxy) serve(client net.Conn, n *cluster.Node) {
	defer client.Close()
	node, err := net.Dial("tcp", n.Addr)
	if err != nil {
		return
	}
	defer node.Close()
	defer context.AfterFunc(p.ctx, func() { node.Close() })()
	var isWrite atomic.Bool
	p.running.Go(func() {
		defer node.Close()
		relay(node, client, func(request string) string {
			isWrite.Store(strings.Contains(request, "\r\norders\r\n"))
			return request
		})
	})
	relay(client, node, func(reply string) string {
		if isWrite.Swap(false) {
			return p.spoil(reply, n)
		}
		return p.nodePorts.Replace(reply)
	})
}

// spoil returns what the client gets for the reply to a write. "" breaks the connection.
func (p *proxy) spoil(reply string, n *cluster.Node) string {
	switch p.writes.Add(1) {
	case 10:
		return "-UNCERTAIN the outcome is unknown\r\n"
	case 20:
		return "-CLUSTERDOWN there is no leader\r\n"
	case 30:
		return "-TRYAGAIN the leader has changed\r\n"
	case 40:
		return "-LOADING the node loads its data\r\n"
	case 50:
		return ""
	case 60: // a client of Sentinel writes to the leader
		p.listeners[n].Close()
		n.Kill()
		return ""
	}
	return reply
}

// relay copies messages until a connection ends or change returns "". They are short, so each
// arrives in one piece.
func relay(to, from net.Conn, change func(string) string) {
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		message := change(string(buffer[:n]))
		if message == "" {
			return
		}
		if _, err := to.Write([]byte(message)); err != nil {
			return
		}
	}
}
