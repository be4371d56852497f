package cluster

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"slices"
	"strings"
	"time"
)

// Record is a line of a node's log.
type Record struct {
	Node    string            `json:"-"`
	Time    time.Time         `json:"time"`
	Level   slog.Level        `json:"level"`
	Message string            `json:"msg"`
	Event   string            `json:"event"` // such as "leader"
	Rest    map[string]string `json:"-"`     // all other fields
}

// String returns the message and the other fields, sorted by key.
func (r Record) String() string {
	parts := []string{r.Message}
	for k, v := range r.Rest {
		parts = append(parts, k+"="+v)
	}
	slices.Sort(parts[1:])
	return strings.Join(parts, " ")
}

// Follow calls f for each record that the nodes write from now on, until ctx ends. All calls are
// from one goroutine.
func (c *Cluster) Follow(ctx context.Context, f func(Record)) {
	offsets := map[*Node]int64{}
	for _, n := range c.Nodes {
		if info, err := os.Stat(n.LogFile); err == nil {
			offsets[n] = info.Size()
		}
	}
	go func() {
		poll := time.NewTicker(50 * time.Millisecond)
		defer poll.Stop()
		for {
			c.mu.Lock()
			nodes := c.Nodes
			c.mu.Unlock()
			for _, n := range nodes {
				offsets[n] = n.ReadLog(offsets[n], f)
			}
			select {
			case <-ctx.Done():
				return
			case <-poll.C:
			}
		}
	}()
}

// ReadLog calls f for each complete record after the offset. It returns the offset after them.
func (n *Node) ReadLog(offset int64, f func(Record)) int64 {
	file, err := os.Open(n.LogFile)
	if err != nil {
		return offset // does not exist yet
	}
	defer file.Close()
	lines := bufio.NewReader(io.NewSectionReader(file, offset, math.MaxInt64))
	for {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return offset
		}
		if r, ok := parseRecord(n.ID, line); ok {
			f(r)
		}
		offset += int64(len(line))
	}
}

// parseRecord parses a line of the log. It returns false for other output of a node.
func parseRecord(node string, line []byte) (Record, bool) {
	r := Record{Node: node, Rest: map[string]string{}}
	var fields map[string]any
	if json.Unmarshal(line, &r) != nil || json.Unmarshal(line, &fields) != nil {
		return r, false
	}
	for k, v := range fields {
		if n, ok := v.(float64); ok {
			v = fmt.Sprintf("%.0f", n)
		}
		if !slices.Contains([]string{"time", "level", "msg", "event", "node"}, k) {
			r.Rest[k] = fmt.Sprint(v)
		}
	}
	return r, !r.Time.IsZero()
}
