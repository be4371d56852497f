package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"redoubt/admin/monitor"
	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/replica/peer"
	"redoubt/resp"
	"redoubt/server/config"
	"redoubt/server/status"
	"redoubt/wal"
)

// joinTimeout is how long a node tries to join. joinRetryInterval is the time between two attempts.
const (
	joinTimeout       = time.Minute
	joinRetryInterval = time.Second
)

// joiner adds a node with an empty data directory to a running cluster.
//
// The data directory is created after the members have added the node. If the process ends in
// between, the next process finds a member without data that has its name and address, and becomes
// that member.
type joiner struct {
	config  *config.Settings
	version string
	log     *slog.Logger

	id        wal.Identity // for the new data directory
	self      raft.Member  // with the name that it takes
	asLearner bool         // it replaces a learner
}

func newJoiner(c *config.Settings, version string, log *slog.Logger) *joiner {
	id := wal.NewIdentity(raft.NodeID(c.ID), c.Databases)
	return &joiner{config: c, version: version, log: log, id: id, self: c.Self}
}

// permanentError is an error that another attempt cannot solve.
type permanentError struct{ error }

func (u permanentError) Unwrap() error { return u.error }

func permanentf(format string, args ...any) error { return permanentError{fmt.Errorf(format, args...)} }

// join asks the seeds in turn until one adds this node, and returns the id of the cluster.
func (j *joiner) join(ctx context.Context, timeout time.Duration) (clusterID string, err error) {
	for deadline := time.Now().Add(timeout); ; {
		for _, addr := range j.config.Seeds() {
			if clusterID, err = j.requestJoin(ctx, addr); err == nil {
				j.log.Info("joined the cluster", "event", "join", "by", addr, "cluster", clusterID)
				return clusterID, nil
			}
			if ctx.Err() != nil {
				return "", ctx.Err()
			}
			err = fmt.Errorf("--join %s: %w", addr, err)
			if errors.As(err, new(permanentError)) {
				return "", err
			}
			j.log.Warn("not added yet", "event", "join", "by", addr, "err", err)
		}
		if time.Now().After(deadline) {
			return "", fmt.Errorf("not added within %s: %w", timeout, err)
		}
		if err := await.Time(ctx, joinRetryInterval); err != nil {
			return "", err
		}
	}
}

// requestJoin asks one node to add this one. Errors other than a permanentError may be temporary, or concern
// only that node.
func (j *joiner) requestJoin(ctx context.Context, addr string) (clusterID string, err error) {
	c := j.config
	if err := j.authenticate(addr); err != nil {
		return "", err
	}
	link, err := resp.Login(addr, c.Credentials(), c.CommandTimeout+time.Second)
	if err != nil {
		return "", loginError(err)
	}
	defer link.Close()
	defer context.AfterFunc(ctx, func() { _ = link.Close() })()
	page, err := monitor.Status(link)
	if err != nil {
		return "", loginError(err)
	}
	if page.Leader == "" {
		return "", fmt.Errorf("%s knows no leader", page.Node)
	}
	if err := fsm.CheckLevel(page.CommandLevel, fsm.HighestLevel); err != nil {
		return "", permanentError{err}
	}
	// Founders with 0.4.0 have level 1 for a moment.
	if page.CommandLevel < fsm.LevelEffects && page.CommandLevel > 1 {
		return "", permanentf("%s is at command level %d: %w", page.Node, page.CommandLevel, ErrOldMembers)
	}
	var lost []*status.Member
	if c.LostData == config.ReplaceLost {
		if lost, err = j.takeName(page); err != nil {
			return "", err
		}
	}
	listed, err := j.isListed(page)
	if err != nil {
		return "", err
	}
	if err := j.checkDatabases(link); err != nil {
		return "", err
	}
	probeErr := j.probe(addr, page)
	if probeErr != nil && (listed || !errors.Is(probeErr, errHiddenPort)) {
		return "", probeErr
	}
	if listed {
		return page.ClusterID, nil
	}
	err = j.add(link, lost)
	switch {
	case err == nil && probeErr != nil:
		return "", probeErr // the next attempt finds the port open
	case resp.ErrorCode(err) == "", resp.IsUnavailable(err):
		return page.ClusterID, err
	case strings.HasSuffix(err.Error(), strings.TrimPrefix(raft.ErrMember.Error(), "raft: ")):
		return "", err // this node, or another one with its name, was just added: isListed will find out
	}
	return "", permanentError{monitor.Explain(err)}
}

// loginError makes a missing or wrong password a permanent error, because all nodes have the same
// password.
func loginError(err error) error {
	if code := resp.ErrorCode(err); code == "NOAUTH" || code == "WRONGPASS" {
		return permanentError{monitor.Explain(err)}
	}
	return monitor.Explain(err)
}

// isListed reports whether this node is already a member. It returns a permanentError if another node has its
// name or its addresses.
func (j *joiner) isListed(page *status.Page) (listed bool, err error) {
	c, self := j.config, j.self
	if slices.Contains(page.Removed, self.ID) {
		return false, permanentf("%w: %s was removed from the cluster, and no other node may use its name: "+
			"choose another --id, or set --lost-data replace", machine.ErrRefused, c.ID)
	}
	own := page.Member(self.ID) // if it replaces another member, both may have the same addresses
	for _, m := range page.Members {
		switch sameAddr := m.Addr == self.Addr || m.PeerAddr == self.PeerAddr; {
		case m.ID == self.ID && m.Incarnation != "":
			return false, permanentf("%w: %s is already a member with data, at %s: choose another --id; "+
				"if that directory is lost, the new node takes its place with --lost-data replace, "+
				"or with: redoubt member replace %s NEW-ID %s",
				machine.ErrRefused, c.ID, m.Addr, c.ID, c.Announce)
		case m.ID == self.ID && (m.Addr != self.Addr || m.PeerAddr != self.PeerAddr):
			return false, permanentf("the members expect %s at %s, not at %s: "+
				"set --announce, or use: redoubt member address %s %s", c.ID,
				config.AnnouncedForm(raft.Member{Addr: m.Addr, PeerAddr: m.PeerAddr}), c.Announce, c.ID, c.Announce)
		case m.ID == self.ID:
			listed = true
		case c.LostData == config.ReplaceLost && config.IsNameOf(m.ID, c.ID): // an earlier name of this node
		case sameAddr && m.Replaces != self.ID && (own == nil || own.Replaces != m.ID):
			return false, permanentf("%s is already a member at %s: "+
				"set --announce to an address that only this node has",
				m.ID, config.AnnouncedForm(raft.Member{Addr: m.Addr, PeerAddr: m.PeerAddr}))
		}
	}
	return listed, nil
}

// checkDatabases returns an error if the cluster has another number of databases, because replies
// would differ.
func (j *joiner) checkDatabases(link *resp.Client) error {
	v, err := link.Call("CONFIG", "GET", "databases")
	if err != nil {
		return loginError(err)
	}
	if want := strconv.Itoa(j.config.Databases); len(v.Array) == 2 && v.Array[1].Str != want {
		return permanentf("the cluster has --databases %s, but this node has %s", v.Array[1].Str, want)
	}
	return nil
}

// errHiddenPort ends when the node has been added, see hiddenListener.
var errHiddenPort = errors.New("a single node without a cluster secret opens its port for nodes when it gets a member")

// probe checks that the other nodes would accept a connection of this one. They check the cluster
// secret, which the port for clients does not.
func (j *joiner) probe(addr string, page *status.Page) error {
	m := page.Member(page.Node)
	if m == nil {
		return fmt.Errorf("%s is not a member", page.Node)
	}
	if config.IsLoopback(m.PeerAddr) && !config.IsLoopback(addr) {
		return permanentf("other nodes know %s by the address %s, which this node cannot reach: "+
			"start it with a reachable address, then use: redoubt member address %s ADDRESS",
			page.Node, m.PeerAddr, page.Node)
	}
	err := peer.Probe(j.peerConfig(page.ClusterID), page.Node, m.PeerAddr)
	switch {
	case errors.Is(err, peer.ErrSecret):
		return permanentf("%w: use the same --cluster-secret or --cluster-secret-file as the members; "+
			"without one, the same --requirepass or --masterauth", err)
	case errors.Is(err, peer.ErrRemoved), errors.Is(err, peer.ErrIncarnation):
		return permanentf("%w: %w", machine.ErrRefused, err)
	case errors.Is(err, syscall.ECONNREFUSED) && len(page.Members) == 1 && j.config.ClusterSecret != "":
		return permanentf("%s does not listen for nodes at %s: start it with the same --cluster-secret-file",
			page.Node, m.PeerAddr)
	case errors.Is(err, syscall.ECONNREFUSED) && len(page.Members) == 1:
		return fmt.Errorf("%s at %s: %w", page.Node, m.PeerAddr, errHiddenPort)
	case err != nil:
		return fmt.Errorf("unexpected reply from the port for nodes of %s, %s: %s", page.Node, m.PeerAddr,
			strings.TrimSpace(err.Error()))
	}
	return nil
}

// peerConfig returns what this node needs for a handshake with a member.
func (j *joiner) peerConfig(clusterID string) peer.Config {
	c := j.config
	return peer.Config{
		Self: peer.Identity{
			ClusterID: clusterID, NodeID: j.self.ID, Incarnation: j.id.Incarnation,
			Addr: j.self.PeerAddr, Version: j.version,
		},
		Secrets: c.ClusterSecrets(), TLS: c.Dialer(c.TLSReplication), Passwords: c.NodePasswords,
	}
}
