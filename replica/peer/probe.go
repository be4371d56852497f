package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"redoubt/raft"
)

// ErrSecret: the two nodes have no common cluster secret.
var ErrSecret = errors.New("the cluster secrets differ")

// Probe makes the handshake with a member and then disconnects. So a node that wants to join finds
// out early whether the member accepts it. If not, the error wraps ErrSecret, ErrRemoved or
// ErrIncarnation. c needs neither Listener nor Handler.
func Probe(c Config, to raft.NodeID, addr string) error {
	_, err := probe(c, to, addr)
	switch refusalIn(err).word {
	case refusedSecret:
		return fmt.Errorf("%w: %s at %s", ErrSecret, to, addr)
	case refusedNoSecret:
		return fmt.Errorf("%w: %s at %s: %s", ErrSecret, to, addr, refusalIn(err).text)
	case refusedRemoved:
		return fmt.Errorf("%w: says %s", ErrRemoved, to)
	case refusedIncarnation:
		return fmt.Errorf("%w: says %s", ErrIncarnation, to)
	}
	return err
}

// Affiliation says to which cluster a node belongs; 0: unknown.
type Affiliation uint8

// The answers of AskCluster.
const (
	SameCluster Affiliation = iota + 1
	OtherCluster
)

// AskCluster finds out to which cluster m belongs. It calls a node without a name, so it is always
// refused and replaces no connection. The refusal has the answer.
func AskCluster(c Config, m raft.Member) Affiliation {
	c.HandshakeTimeout = time.Second // m may be asking, too, and accepts no connection until then
	answer, err := probe(c, "", m.PeerAddr)
	switch word := provenRefusal(err); {
	case word == refusedWrongNode:
		return SameCluster
	case word == refusedWrongCluster && answer.id == m.ID:
		return OtherCluster
	}
	return 0
}

// AskRelease returns the release that the member m runs, or "" if it does not answer. Like AskCluster, it replaces no
// connection. A release that is too old for a connection proves nothing.
func AskRelease(c Config, m raft.Member) string {
	c.HandshakeTimeout = time.Second // m may be asking, too
	answer, err := probe(c, "", m.PeerAddr)
	if answer.id != m.ID || provenRefusal(err) != refusedWrongNode && refusalIn(err).word != refusedProtocol {
		return ""
	}
	release, _, _ := parseRelease(answer.version)
	return release
}

// Prove returns nil if the node at addr proves a secret of c. Like AskCluster, it replaces no
// connection.
func Prove(c Config, addr string) error {
	if _, err := probe(c, "", addr); provenRefusal(err) == "" {
		return err
	}
	return nil
}

// AnswerProve lets Prove succeed at c.Listener, until stop is called. It accepts no node. c needs no Handler.
func AnswerProve(c Config) (stop func()) {
	c.Handler = Handler{Verify: func(raft.NodeID, uint64) error { return errors.New("this is no node") }}
	t := New(c)
	t.Start()
	return t.Close
}

func probe(c Config, to raft.NodeID, addr string) (challenge, error) {
	c.Handler = Handler{Verify: func(raft.NodeID, uint64) error { return nil }, Message: func(Message) {}}
	t := &Transport{config: c.withDefaults()}
	dialer := net.Dialer{Timeout: t.config.DialTimeout}
	conn, err := c.TLS.Dial(context.Background(), dialer, addr, t.config.HandshakeTimeout)
	if err != nil {
		return challenge{}, err
	}
	defer conn.Close()
	_, answer, err := t.dialHandshake(conn, to, laneCtl)
	return answer, err
}
