package chaos

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"redoubt/internal/await"
	"redoubt/lab/cluster"
	"redoubt/lab/probe"
	"redoubt/replica/changes"
	"redoubt/resp"
)

// seenChange is a change that the follower has received.
type seenChange struct {
	at   changes.Position
	text string
}

var historyID = regexp.MustCompile(`@[0-9a-f]{16}`)

// changeText leaves out the history id, because positions of a new cluster get it later.
func changeText(change resp.Value) string {
	return historyID.ReplaceAllString(change.String(), "")
}

// audit reads all changes of the round again, from one node. The node must have the same changes,
// or report a gap. This must be true for each node, no matter what happened to its disk.
func (f *follower) audit(ctx context.Context, n *cluster.Node) error {
	c := caller{Nodes: []*cluster.Node{n}}
	defer c.Disconnect()
	after := f.began.String()
	for left := f.round; len(left) > 0; {
		v, out := c.Command(probe.ReplyTimeout, "REDOUBT", "CHANGES", "AFTER", after, "COUNT", "1000")
		if strings.HasPrefix(out.Why, "GAP ") {
			f.counts[gapsTold]++
			after = out.Why[strings.LastIndexByte(out.Why, ' ')+1:]
			first, err := changes.ParsePosition(after)
			if err != nil {
				return fmt.Errorf("%s: %s", n.ID, out.Why)
			}
			left = slices.DeleteFunc(slices.Clone(left), func(c seenChange) bool { return c.at.Compare(first) <= 0 })
			continue
		}
		if out.Result != probe.Acknowledged {
			if ctx.Err() != nil {
				return fmt.Errorf("%s does not return its changes: %s", n.ID, out.Why)
			}
			_ = await.Time(ctx, probe.RefusedPause)
			continue
		}
		found := v.Array[1].Array
		for i := range min(len(found), len(left)) {
			if text := changeText(found[i]); text != left[i].text {
				return fmt.Errorf("%s has the change %s where another node has %s", n.ID, text, left[i].text)
			}
		}
		if len(found) == 0 && ctx.Err() != nil {
			return fmt.Errorf("%s does not have the change %s", n.ID, left[0].text)
		}
		left = left[min(len(found), len(left)):]
		after = v.Array[0].Str
	}
	return nil
}
