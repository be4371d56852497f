package node

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"redoubt/admin/monitor"
	"redoubt/internal/await"
	"redoubt/raft"
	"redoubt/replica/peer"
	"redoubt/resp"
	"redoubt/server/config"
	"redoubt/server/status"
)

// A node that has lost its data directory cannot use its name again, because it has forgotten its
// votes and acknowledged entries. With --lost-data replace, it replaces the lost node under the
// next free name: n2, then n2.2, n2.3 and so on. That name is stored in the directory.

// takeName chooses the name with which this node joins, and returns its earlier members.
func (j *joiner) takeName(page *status.Page) (lost []*status.Member, err error) {
	for losses := 0; ; losses++ {
		name := config.NameAfterLosses(j.config.ID, losses)
		m := page.Member(name)
		switch {
		case m != nil && m.Incarnation != "" && m.Up:
			return nil, fmt.Errorf("%s already runs at %s", name, m.Addr)
		case m != nil && m.Incarnation != "":
			lost = append(lost, m)
		case !slices.Contains(page.Removed, name):
			j.self.ID = name
			return lost, nil
		}
	}
}

// add asks a node to add this one in place of its earlier members.
func (j *joiner) add(link *resp.Client, lost []*status.Member) error {
	id, addr := string(j.self.ID), config.AnnouncedForm(j.self)
	var voter raft.NodeID
	for _, m := range lost {
		if m.Role == raft.Voter.String() {
			voter = m.ID
			continue
		}
		j.asLearner = j.asLearner || m.Role == raft.Learner.String()
		if err := changeMember(link, "REMOVE", string(m.ID)); err != nil {
			return err
		}
	}
	switch {
	case voter != "":
		return changeMember(link, "REPLACE", string(voter), id, addr)
	case j.asLearner:
		return changeMember(link, "ADD", id, addr, "LEARNER")
	}
	return changeMember(link, "ADD", id, addr)
}

func changeMember(link *resp.Client, args ...string) error {
	_, err := link.Call(append([]string{"REDOUBT", "MEMBER"}, args...)...)
	return err
}

// isNewCluster asks the other members of --cluster whether the cluster already exists. It waits
// until all have answered or one knows a leader. The first election needs all members too. If none has data, they
// cannot tell a new cluster from one that has lost everything: only askInit can.
//
// It asks the addresses of --join first, because all members of --cluster may have lost their data while
// a majority of later members runs.
func (j *joiner) isNewCluster(ctx context.Context) (bool, error) {
	c := j.config
	for said := ""; ; {
		if slices.ContainsFunc(c.JoinAddrs(), j.knowsLeader) {
			return false, nil
		}
		var missing []string
		for _, m := range c.Bootstrap.Members {
			if m.ID == j.self.ID {
				continue
			}
			page, err := j.statusOf(m.Addr)
			switch {
			case err != nil:
				missing = append(missing, fmt.Sprintf("%s: %v", m.ID, err))
			case page.Leader != "":
				return false, nil
			case !isFresh(page, j.self.ID):
				missing = append(missing, fmt.Sprintf("%s has data but knows no leader", m.ID))
			}
		}
		if len(missing) == 0 {
			err := j.askInit()
			if err == nil {
				return true, nil
			}
			missing = append(missing, err.Error())
		}
		if text := strings.Join(missing, "; "); text != said {
			j.log.Warn("waiting for other members, to find out whether this node has lost its data",
				"event", "join", "missing", text)
			said = text
		}
		if err := await.Time(ctx, joinRetryInterval); err != nil {
			return false, err
		}
	}
}

// knowsLeader reports whether the node at addr knows a leader. An error means false, because an address of
// --join does not answer before a new cluster is ready.
func (j *joiner) knowsLeader(addr string) bool {
	page, err := j.statusOf(addr)
	return err == nil && page.Leader != ""
}

// statusOf returns the status of a node of --cluster or --join. A node without data cannot prove itself
// yet, so it is recognised without a login.
func (j *joiner) statusOf(addr string) (*status.Page, error) {
	c := j.config
	link, err := resp.DialTLS(c.ClientDialer(), addr, c.CommandTimeout)
	if err != nil {
		return nil, monitor.Explain(err)
	}
	_, err = link.Call("REDOUBT", "READY")
	_ = link.Close()
	if err != nil && (strings.HasSuffix(err.Error(), taskJoin) || strings.HasSuffix(err.Error(), taskAsk)) {
		return &status.Page{Role: status.RoleNew}, nil
	}
	if err := j.authenticate(addr); err != nil {
		return nil, err
	}
	return monitor.Ask(addr, c.Credentials(), c.CommandTimeout)
}

// authenticate returns an error if the password must not go to addr. Anybody may listen at the address of a
// member of --cluster, so the member first proves itself at its port for nodes.
func (j *joiner) authenticate(addr string) error {
	c := j.config
	i := slices.IndexFunc(c.Bootstrap.Members, func(m raft.Member) bool { return m.Addr == addr })
	if i < 0 || c.NodePasswords()[0] == "" {
		return nil
	}
	err := peer.Prove(j.peerConfig(clusterID(c)), c.Bootstrap.Members[i].PeerAddr)
	if err != nil {
		return fmt.Errorf("no proof of the cluster secret at its port for nodes: %w", monitor.Explain(err))
	}
	return nil
}

// isFresh reports whether a node has no data, or has just started a cluster in which self has not
// appeared yet.
func isFresh(page *status.Page, self raft.NodeID) bool {
	m := page.Member(self)
	return page.Role == status.RoleNew || m != nil && m.Incarnation == ""
}
