package web

import (
	"testing"

	"redoubt/fsm"
	"redoubt/replica/machine"
	"redoubt/server/status"
)

func TestAlarmsBeginAndEndOnce(t *testing.T) {
	t.Parallel()
	well, diskFull := &status.Page{}, &status.Page{NotReady: []string{"leader: none known", "disk: 5 bytes free"}}
	stalled := func(text string) *status.Page {
		return &status.Page{Problems: machine.Problems{{Name: "disk_stalled", Text: text, Unready: true}, {Name: "slow"}}}
	}
	n2 := func(answers string, page *status.Page) []clusterMember {
		return []clusterMember{{ID: "n2", Answers: answers, Status: page}}
	}
	var raised raisedAlarms
	for i, step := range []struct {
		members  []clusterMember
		fullness fsm.Fullness
		alarms   int
		events   string
	}{
		{members: n2(answersYes, well)},
		{fullness: fsm.Fullness{UsedBytes: 2, LimitBytes: 1}}, // keys are evicted
		{
			fullness: fsm.Fullness{IsFull: true, IsByPinned: true}, alarms: 1,
			events: "health warn: the cluster is full (maxmemory_pinned): writes that need memory get OOM",
		},
		{fullness: fsm.Fullness{IsFull: true}, alarms: 1},
		{events: "health info: the cluster has room for writes again"},
		{members: n2(answersYes, stalled("for 3 s")), alarms: 1, events: "health warn: n2 has the problem disk_stalled: for 3 s"},
		{members: n2(answersYes, stalled("for 4 s")), alarms: 1},
		{members: n2(answersNo, stalled("for 4 s")), alarms: 2, events: "health warn: n2 does not answer"},
		{members: n2(notAsked, nil)},
		{members: n2(answersYes, well), events: "health info: n2 no longer has the problem disk_stalled; health info: n2 answers again"},
		{members: n2(answersYes, diskFull), alarms: 1, events: "health warn: n2 has an almost full disk"},
		{}, // n2 was removed
		{members: []clusterMember{{ID: "n1", Answers: answersYes, Status: diskFull}}, alarms: 1},
	} {
		page := &clusterPage{Node: "n1", Members: step.members, Alarms: alarmsOf(step.members, step.fullness)}
		if events := inWords(raised.update(page)); events != step.events || len(page.Alarms) != step.alarms {
			t.Errorf("step %d: %q and %v, want %q and %d alarms", i, events, page.Alarms, step.events, step.alarms)
		}
	}
}
