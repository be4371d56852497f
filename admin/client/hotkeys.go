//lint:file-ignore ST1005 The errors have the form of those of redis-cli.

package client

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"redoubt/resp"
)

// findHotKeys is --hotkeys. Each node counts the commands of its own clients, so it adds up all nodes. If one fails,
// it shows the keys of the others, and then the error.
func (s *session) findHotKeys() error {
	nodes, err := s.otherMembers()
	if err != nil {
		return err
	}
	var failures []error
	fails := func(node *session, err error) bool {
		if err != nil {
			failures = append(failures, fmt.Errorf("The clients of %s are missing: %w", node.address(), err))
		}
		return err != nil
	}
	for _, node := range nodes {
		defer node.disconnect()
	}
	nodes = slices.DeleteFunc(append(nodes, s), func(node *session) bool { return fails(node, node.startHotKeys()) })
	if len(nodes) == 0 {
		return errors.Join(failures...)
	}
	time.Sleep(time.Duration(s.hotSeconds) * time.Second)
	sums := map[string]map[string]int64{"by-cpu-time-us": {}, "by-net-bytes": {}}
	nodes = slices.DeleteFunc(nodes, func(node *session) bool { return fails(node, node.addHotKeys(sums)) })
	err = s.print(fmt.Sprintf("Nodes: %d, seconds: %d\n\nMicroseconds  Key\n%s\n       Bytes  Key\n%s",
		len(nodes), s.hotSeconds, hottest(sums["by-cpu-time-us"]), hottest(sums["by-net-bytes"])))
	return errors.Join(append(failures, err)...)
}

// otherMembers returns a session without a connection for each. A Redis has none.
func (s *session) otherMembers() (nodes []*session, err error) {
	info, err := s.call("INFO", "raft")
	if err != nil {
		return nil, failed("INFO", err)
	}
	member := regexp.MustCompile(`(?m)^raft_member\d+:id=([^,]*),.*addr=([^,\r]*)`)
	for _, m := range member.FindAllStringSubmatch(info.Str, -1) {
		if strings.Contains(info.Str, "\nraft_node_id:"+m[1]+"\r") {
			continue
		}
		node := &session{Options: s.Options, Process: s.Process, dialer: s.dialer}
		node.socket, node.connectTimeout = "", cmp.Or(s.connectTimeout, 5*time.Second)
		if err := node.setAddr(m[2]); err != nil {
			return nil, fmt.Errorf("member %s: %w", m[1], err)
		}
		nodes = append(nodes, node)
	}
	return nodes, nil
}

// startHotKeys names a duration, so the node stops even if this process is killed.
func (s *session) startHotKeys() error {
	if s.conn == nil {
		if err := s.connect(); err != nil {
			return err
		}
	}
	seconds := strconv.Itoa(s.hotSeconds)
	_, err := s.call("HOTKEYS", "START", "METRICS", "2", "CPU", "NET", "COUNT", "64", "DURATION", seconds)
	return err
}

// addHotKeys adds the lists of HOTKEYS GET to the sums with their names.
func (s *session) addHotKeys(sums map[string]map[string]int64) error {
	reply, err := s.call("HOTKEYS", "GET")
	if err == nil && len(reply.Array) == 0 {
		return errors.New("another client has reset the results")
	}
	for _, report := range reply.Array {
		for name, list := range pairsOf(report) {
			for key, n := range pairsOf(list) {
				if sums[name] != nil {
					sums[name][key] += n.Int
				}
			}
		}
	}
	return err
}

// pairsOf reads a map, or an array of names and values.
func pairsOf(v resp.Value) map[string]resp.Value {
	pairs := map[string]resp.Value{}
	for i := 0; i+1 < len(v.Array); i += 2 {
		pairs[v.Array[i].Str] = v.Array[i+1]
	}
	return pairs
}

// hottest returns a line for each of the keys with the highest sums.
func hottest(sums map[string]int64) string {
	const shownKeys = 16
	keys := slices.SortedFunc(maps.Keys(sums), func(a, b string) int {
		return cmp.Or(cmp.Compare(sums[b], sums[a]), cmp.Compare(a, b))
	})
	var lines strings.Builder
	for _, key := range keys[:min(len(keys), shownKeys)] {
		fmt.Fprintf(&lines, "%12d  %s\n", sums[key], quote(key))
	}
	return lines.String()
}
