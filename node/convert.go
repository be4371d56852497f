package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"redoubt/admin/convert"
	"redoubt/admin/monitor"
	"redoubt/fsm"
	"redoubt/replica/peer"
)

// ErrOldMembers means that other members run with a log of commands.
var ErrOldMembers = errors.New("this version joins no running members below command level 6: " +
	"run redoubt 0.4.0 on all nodes until the cluster is at that level, or stop all nodes before the upgrade")

// bridgeRelease begins the versions that work both below fsm.LevelEffects and at it.
const bridgeRelease = "0.4."

// findConverter returns nil if the data directory needs none. It comes before all changes of files, so the old version
// can still start after an error.
func (n *Node) findConverter(ctx context.Context) (*convert.Converter, error) {
	if _, isOwn, _ := ownIdentity(n.config, n.dir()); !isOwn { // findIdentity reports the error
		return nil, nil
	}
	if isNeeded, err := convert.IsNeeded(n.dir(), n.config.HeapBytes); !isNeeded {
		return nil, err
	}
	if err := n.checkMembers(ctx); err != nil {
		return nil, err
	}
	converter, err := convert.Find()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", n.config.DataDir, err)
	}
	converter.HeapBytes = n.config.HeapBytes
	return converter, nil
}

// checkMembers returns an ErrOldMembers if other members run, and the cluster is not known to be at fsm.LevelEffects.
// A converted node could neither follow them nor go back.
func (n *Node) checkMembers(ctx context.Context) (refusal error) {
	c := n.config
	n.handle.Prepare("asks the other members for their version")
	id, found, err := n.dir().Inspect()
	if err != nil {
		return nil // the converter mends that, or reports it
	}
	members, err := found.Config()
	if err != nil {
		return err
	}
	self := peer.Config{
		Self: peer.Identity{
			ClusterID: id.ClusterID, NodeID: id.NodeID, Incarnation: id.Incarnation, Version: Version,
		},
		Secrets: c.ClusterSecrets(), TLS: c.Dialer(c.TLSReplication), Passwords: c.NodePasswords,
	}
	for _, m := range members.Members {
		if m.ID == id.NodeID || ctx.Err() != nil {
			continue
		}
		switch release := peer.AskRelease(self, m); {
		case release == "":
		case strings.HasPrefix(release, bridgeRelease): // it has proven itself, so it may get the password
			page, err := monitor.Ask(m.Addr, c.Credentials(), c.CommandTimeout)
			if err != nil {
				refusal = fmt.Errorf("%s runs redoubt %s, and does not tell its command level (%v): %w",
					m.ID, release, monitor.Explain(err), ErrOldMembers)
			} else if page.CommandLevel < fsm.LevelEffects {
				refusal = fmt.Errorf("%s is at command level %d: %w", m.ID, page.CommandLevel, ErrOldMembers)
			} else {
				return nil // this node has missed the rise
			}
		case isBeforeBridge(release):
			refusal = fmt.Errorf("%s runs redoubt %s: %w", m.ID, release, ErrOldMembers)
		}
	}
	return refusal
}

func isBeforeBridge(release string) bool {
	var minor int
	_, err := fmt.Sscanf(release, "0.%d.", &minor)
	return err == nil && minor < 4
}

func (n *Node) convert(ctx context.Context, converter *convert.Converter) error {
	n.converting.Lock()
	defer n.converting.Unlock()
	log, began := n.program.Log.With("event", "start"), time.Now()
	log.Warn("converting the log to command level 6; releases before 0.4.0 cannot open it afterwards")
	n.handle.Prepare("converts its log")
	if err := converter.Run(ctx, n.config.DataDir); err != nil {
		return err
	}
	log.Info("converted the log", "seconds", time.Since(began).Round(time.Millisecond).Seconds())
	return nil
}
