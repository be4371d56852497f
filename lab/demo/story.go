package demo

import (
	"fmt"
	"net"
	"strings"
)

// Step is a part of the story. Its acts follow each other.
type Step struct {
	Title string
	Acts  []Act
	After string // text after the last act
}

// Act is an action that the user starts.
type Act struct {
	Text   string // what will happen, what to watch, and why
	Button string // what Enter does
	do     func(*actor)
}

// Story returns the steps of the demo. The last act can be repeated.
func (s *Stage) Story() []Step {
	n := len(s.Cluster.Nodes)
	minority := (n - 1) / 2
	return []Step{
		{"Any node will do", []Act{
			{fmt.Sprintf("%s processes form a cluster. "+
				"One is the leader and orders all writes, the others are followers. "+
				"You can use any of them with any Redis client. For example, in another terminal:%s",
				inWords[n], s.commands()),
				"do it here", (*actor).useAnyNode},
		}, "The table shows the term, the first and last entry of each log, " +
			"the newest committed and the newest applied entry, and how many entries a node has not applied yet " +
			"(lag). Below it are the confirmed writes of one client per node."},
		{"The leader dies", []Act{
			{"Every write goes through the leader. " +
				"Now its process is killed with SIGKILL, so it cannot save data or warn the others. " +
				"Watch the roles and the curve of the writes while the others elect a new leader in a new term.",
				"kill the leader", (*actor).killLeader},
			{"The dead node still has its data. After its start it sees a newer term, follows the new leader, " +
				"and gets the entries that it has missed.",
				"start it again", (*actor).revive},
		}, ""},
		{"A follower misses a lot", []Act{
			{fmt.Sprintf("A write needs a majority, %d of %d nodes, so the cluster works without one follower. "+
				"One is killed now, and many more clients than usual write while it is down.", n/2+1, n),
				"kill a follower, write a lot", (*actor).killFollower},
			{"Watch its lag: the committed entries that it has not applied yet. " +
				"It goes down to 0 while the clients continue to write.",
				"start it again", (*actor).catchUp},
		}, ""},
		{"The network splits", []Act{
			{fmt.Sprintf("The leader%s is cut off from the other %d nodes. "+
				"Connections stay open, but no data arrives, "+
				"so the nodes notice it later than a killed process. "+
				"The majority elects a new leader and continues. The other side must refuse all commands.",
				alsoCut(minority), n-minority),
				"split the network", (*actor).split},
			{"When the two sides are connected again, the old leader sees a higher term and becomes a follower. " +
				"All nodes then get what the majority wrote.",
				"heal the network", (*actor).reunite},
		}, ""},
		{"The log does not grow forever", []Act{
			{"A snapshot contains the whole keyspace, so older log entries can be deleted. " +
				"A follower is killed, and the others execute BGSAVE. " +
				"Watch the column \"first\": the oldest entry in a node's log.",
				"kill a follower, BGSAVE on the others", (*actor).compact},
			{"No log has all the entries that the dead node needs. " +
				"After its start it gets a snapshot from the leader, and then the later entries.",
				"start it again", (*actor).install},
		}, ""},
		{"Nodes join and leave", []Act{
			{"A new process starts with an empty disk and, in --join, the addresses of the others. " +
				"It joins as a learner without a vote and receives the data. " +
				"When it has caught up, it becomes a voter automatically. This is quick: watch the events below.",
				"add a node", (*actor).grow},
			{"Now the leader is removed for good, with one command to any node. Its client stops first. " +
				"The others continue to write, and none of their requests may fail.",
				"remove the leader", (*actor).removeLeader},
		}, "In this way you can replace machines without an interruption. " +
			"The name of a removed node is never used again."},
		{"The proof", []Act{
			{"The clients pause. Each of their writes is read through each node: " +
				"confirmed writes must exist, and refused ones must not. " +
				"The hash of the whole state must be the same on all nodes.",
				"prove it", (*actor).prove},
		}, ""},
	}
}

// commands returns the first examples as lines for a shell, each with the node that it uses.
func (s *Stage) commands() (lines string) {
	for _, e := range s.examples()[:3] {
		_, port, _ := net.SplitHostPort(e.node.Addr)
		lines += fmt.Sprintf("\n  %-40s through %s", "redoubt cli -p "+port+" "+strings.ToLower(e.command), e.node.ID)
	}
	return lines
}

func alsoCut(minority int) string {
	switch minority {
	case 1:
		return ""
	case 2:
		return ", together with one follower,"
	}
	return fmt.Sprintf(", together with %d followers,", minority-1)
}

// farewell is the text after the last step.
const farewell = "Now try it yourself: kill, freeze or isolate nodes while the clients write. " +
	"Enter repairs the cluster and repeats the proof."

var inWords = map[int]string{3: "Three", 4: "Four", 5: "Five", 6: "Six", 7: "Seven", 8: "Eight", 9: "Nine"}
