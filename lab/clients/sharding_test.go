package clients

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"redoubt/internal/await"
	"redoubt/internal/freeport"
	"redoubt/lab/cluster"
	"redoubt/resp"
)

// shards are three clusters, and the examples of docs/CLIENTS.md for them.
type shards struct {
	clusters []*cluster.Cluster
	section  string // of the page, with the real ports
	ports    []int  // of twemproxy, of HAProxy for each cluster, and for the figures of twemproxy
}

// ask sends a command through a ring or a proxy. It returns "" after an error.
type ask func(command string) (reply string)

// A tool that drops a silent shard writes its keys to the others, and does not find them afterwards.
func TestShardingLosesNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("starts three clusters: make nightly runs it")
	}
	s := newShards(t)
	for name, start := range map[string]func(*testing.T) ask{"Ring": s.startRing, "twemproxy": s.startProxies} {
		t.Run(name, func(t *testing.T) { s.writeThroughFaults(t, start(t)) })
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newShards(t *testing.T) *shards {
	page, err := os.ReadFile("../../docs/CLIENTS.md")
	check(t, err)
	ports, claim, err := freeport.Reserve(5)
	check(t, err)
	t.Cleanup(func() { claim.Close() })
	s, pairs := &shards{ports: ports}, []string{":6400", fmt.Sprint(":", ports[0])}
	for i := range 3 {
		c, err := cluster.New(cluster.Config{Program: program, Nodes: 3})
		check(t, err)
		t.Cleanup(func() { check(t, c.Close()) })
		check(t, c.Start(t.Context()))
		s.clusters = append(s.clusters, c)
		pairs = append(pairs, fmt.Sprint(":", 6401+i), fmt.Sprint(":", ports[1+i]))
		for j, n := range c.Nodes {
			_, httpPort, _ := strings.Cut(n.HTTPAddr, ":")
			pairs = append(pairs, fmt.Sprint("127.0.0.1:", 7001+10*i+j), n.Addr, fmt.Sprint("port ", 8001+10*i+j), "port "+httpPort)
		}
	}
	_, section, _ := strings.Cut(string(page), "\n## More than one cluster\n")
	s.section = strings.NewReplacer(pairs...).Replace(section)
	return s
}

// fileOf writes the example in a language to a file.
func (s *shards) fileOf(t *testing.T, language string) string {
	example := regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindStringSubmatch(s.section)
	if example == nil {
		t.Fatalf("the page has no example in %s", language)
	}
	file := filepath.Join(t.TempDir(), "example."+language)
	check(t, os.WriteFile(file, []byte(example[1]), 0o600))
	return file
}

func startUntilEnd(t *testing.T, cmd *exec.Cmd) {
	if cmd.Err != nil {
		t.Skip(cmd.Err)
	}
	check(t, cmd.Start())
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
}

func (s *shards) startRing(t *testing.T) ask {
	binary := filepath.Join(t.TempDir(), "ring")
	if out, err := exec.Command("go", "build", "-o", binary, s.fileOf(t, "go")).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	cmd := exec.Command(binary)
	in, err := cmd.StdinPipe()
	check(t, err)
	out, err := cmd.StdoutPipe()
	check(t, err)
	startUntilEnd(t, cmd)
	replies := bufio.NewReader(out)
	return func(command string) string {
		io.WriteString(in, command+"\n")
		line, err := replies.ReadString('\n')
		check(t, err)
		if line == "error: redis: nil\n" {
			return "missing"
		} else if strings.HasPrefix(line, "error: ") {
			return ""
		}
		return strings.TrimSpace(line)
	}
}

func (s *shards) startProxies(t *testing.T) ask {
	startUntilEnd(t, exec.Command("haproxy", "-f", s.fileOf(t, "haproxy")))
	startUntilEnd(t, exec.Command("nutcracker", "-c", s.fileOf(t, "yaml"), "-a", "127.0.0.1", "-s", strconv.Itoa(s.ports[4])))
	return func(command string) string {
		c, err := resp.Dial(fmt.Sprint("127.0.0.1:", s.ports[0]), await.Patience)
		if err != nil {
			return ""
		}
		defer c.Close()
		v, err := c.Call(strings.Fields(command)...)
		if err == nil && v.Null {
			return "missing"
		} else if err != nil {
			return ""
		}
		return v.Str
	}
}

func (s *shards) writeThroughFaults(t *testing.T, ask ask) {
	var confirmed []string
	sent := 0
	write := func() bool {
		sent++
		key := fmt.Sprint(t.Name(), ":", sent*7919)
		ok := ask("SET "+key+" "+key) == "OK"
		if ok {
			confirmed = append(confirmed, key)
		}
		return ok
	}
	awaitAllShards := func() {
		inARow := 0
		await.Until(t, "50 confirmed writes in a row", func() bool {
			inARow++
			if !write() {
				inARow = 0
			}
			return inARow == 50
		})
	}
	awaitAllShards()

	leader, err := s.clusters[0].AwaitLeader(t.Context())
	check(t, err)
	leader.Kill()
	awaitAllShards()
	check(t, leader.Restart(t.Context()))

	for _, n := range s.clusters[1].Nodes {
		n.Kill()
	}
	refused, before := 0, len(confirmed)
	await.Until(t, "the keys of the dead cluster fail again and again, and others do not", func() bool {
		if !write() {
			refused++
		}
		return refused >= 10 && len(confirmed) >= before+10
	})
	check(t, s.clusters[1].Start(t.Context()))
	awaitAllShards()

	for _, key := range confirmed {
		var got string
		await.Until(t, "a read of "+key, func() bool { got = ask("GET " + key); return got != "" })
		if got != key {
			t.Fatalf("the confirmed key %s is %s", key, got)
		}
	}
	t.Logf("%d of %d writes were confirmed, and all of them are there", len(confirmed), sent)
}
