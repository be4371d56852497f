package web

import (
	"fmt"
	"slices"
	"strings"

	"redoubt/admin/monitor"
	"redoubt/fsm"
	"redoubt/raft"
)

// alarm is a state in which the cluster or a member fails its clients. The console has it in its banner. Its
// beginning and its end are events.
type alarm struct {
	Name   string      `json:"name"`             // memory_full, no_answer, disk_full, or that of a problem
	Member raft.NodeID `json:"member,omitempty"` // "": it concerns the whole cluster
	Text   string      `json:"text"`
	over   string      // the text of its end
}

// alarmsOf takes the newest status of each member. So an alarm does not end because its member falls silent.
func alarmsOf(members []clusterMember, fullness fsm.Fullness) (alarms []alarm) {
	if fullness.IsFull {
		limit := "maxmemory"
		if fullness.IsByPinned {
			limit = "maxmemory_pinned"
		}
		alarms = append(alarms, alarm{
			Name: "memory_full", over: "the cluster has room for writes again",
			Text: fmt.Sprintf("the cluster is full (%s): writes that need memory get OOM", limit),
		})
	}
	for _, m := range members {
		raise := func(name, text, over string) {
			alarms = append(alarms, alarm{name, m.ID, string(m.ID) + " " + text, string(m.ID) + " " + over})
		}
		if m.Answers == answersNo {
			raise("no_answer", "does not answer", "answers again")
		}
		if m.Status == nil {
			continue
		}
		isDisk := func(check string) bool { return strings.HasPrefix(check, "disk:") }
		if slices.ContainsFunc(m.Status.NotReady, isDisk) {
			raise("disk_full", "has an almost full disk", "has free space on its disk again")
		}
		for _, p := range m.Status.Problems {
			if p.Unready {
				raise(p.Name, "has the problem "+p.Name+": "+p.Text, "no longer has the problem "+p.Name)
			}
		}
	}
	return alarms
}

// raisedAlarms are those whose beginning was an event, and whose end was none yet.
type raisedAlarms []alarm

// update takes the alarms of a page, and returns what has begun or ended. It leaves out those of this node, which
// differences reports sooner.
func (raised *raisedAlarms) update(page *clusterPage) (events []monitor.Event) {
	has := func(alarms []alarm, a alarm) bool {
		return slices.ContainsFunc(alarms, func(b alarm) bool { return a.Name == b.Name && a.Member == b.Member })
	}
	var now []alarm
	for _, a := range *raised {
		i := slices.IndexFunc(page.Members, func(m clusterMember) bool { return m.ID == a.Member })
		switch {
		case a.Member != "" && i < 0: // the member was removed
		case has(page.Alarms, a), i >= 0 && page.Members[i].Answers == notAsked:
			now = append(now, a)
		default:
			events = append(events, monitor.Event{Kind: "health", Level: monitor.LevelInfo, Text: a.over})
		}
	}
	for _, a := range page.Alarms {
		if a.Member != page.Node && !has(now, a) {
			now = append(now, a)
			events = append(events, monitor.Event{Kind: "health", Level: monitor.LevelWarn, Text: a.Text})
		}
	}
	*raised = now
	return events
}
