package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"redoubt/internal/progress"
)

// Status has some of the fields of a node's /status.
type Status struct {
	Tasks         []progress.Report `json:"tasks"`
	Problems      []Problem         `json:"problems"`
	SnapshotIndex uint64            `json:"snapshot_index"`

	Version        string `json:"version"`
	Node           string `json:"node"`
	Role           string `json:"role"` // "leader", "follower", "candidate", …
	Leader         string `json:"leader"`
	Term           uint64 `json:"term"`
	CommitIndex    uint64 `json:"commit_index"`
	AppliedIndex   uint64 `json:"applied_index"`
	FirstIndex     uint64 `json:"first_index"`
	LastIndex      uint64 `json:"last_index"`
	PersistedIndex uint64 `json:"persisted_index"`
	StateHash      string `json:"state_hash"`
	StateHashIndex uint64 `json:"state_hash_index"`
	Pending        int    `json:"pending"`
	CommandLevel   uint64 `json:"command_level"`
}

// Problem is a state that a node reports to its operator.
type Problem struct{ Name, Text string }

// Status requests the status of the node.
func (n *Node) Status() (Status, error) { return n.status(httpTimeout) }

func (n *Node) status(patience time.Duration) (s Status, err error) {
	page, err := n.Page("/status", patience)
	if err == nil {
		err = json.Unmarshal(page, &s)
	}
	return s, err
}

// httpTimeout limits a request to a node. A paused node does not reply.
const httpTimeout = 500 * time.Millisecond

// Page returns a page of the node, or an error if its status is not 200.
func (n *Node) Page(path string, patience time.Duration) ([]byte, error) {
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) {
		return n.tls.Dial(ctx, net.Dialer{}, addr, patience)
	}
	// Open connections would break each time a node is killed.
	client := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}
	res, err := client.Get("http://" + n.HTTPAddr + path)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s: %s", n.ID, path, res.Status)
	}
	return io.ReadAll(res.Body)
}
