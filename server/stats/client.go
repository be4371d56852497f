package stats

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"redoubt/fsm/command"
	"redoubt/server/pubsub"
)

// Session is what a connection shows of itself after each pipeline.
type Session struct {
	Name, LibName, LibVersion string
	NoEvict, NoTouch          bool
	Proto, DB                 int
	Multi, Watch              int // number of queued commands (-1 outside MULTI) and of watched keys
	MultiBytes                int
	QueryCap, OutputCap       int // sizes of the buffers for requests and replies
	ArgBytes                  int // size of the last command's arguments
	Last                      time.Time
	Command                   *command.Spec
	Subscriptions             pubsub.Counts
}

// Client describes a connection at one moment.
type Client struct {
	Session
	ID              int64
	Addr, LocalAddr string
	Descriptor      int
	AgeSeconds      int64
	UserID          uint64
	User            string
	IsBlocked       bool
	Tracking        pubsub.TrackingState
	QueryBytes      int // of commands without a reply
	Messages        int // that wait for the client
	OutputBytes     int64
}

// connBytes is the memory of an idle connection: the stack of its goroutine, the first buffers and
// the struct.
const connBytes = 12 << 10

// Line returns a line of CLIENT LIST, without its end.
func (c *Client) Line() string {
	queryFree := max(c.QueryCap-c.QueryBytes, 0)
	command := "NULL"
	if c.Command != nil {
		command = c.Command.Name
	}
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=%d name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=%d "+
		"multi=%d qbuf=%d qbuf-free=%d argv-mem=%d multi-mem=%d rbs=%d rbp=%d obl=0 oll=%d omem=%d tot-mem=%d "+
		"events=r cmd=%s user=%s redir=%d resp=%d lib-name=%s lib-ver=%s watch=%d",
		c.ID, c.Addr, c.LocalAddr, c.Descriptor, c.Name, c.AgeSeconds,
		int64(time.Since(c.Last).Seconds()), c.flags(), c.DB,
		c.Subscriptions[pubsub.Channel], c.Subscriptions[pubsub.Pattern], c.Subscriptions[pubsub.ShardChannel],
		c.Multi, c.QueryBytes, queryFree, c.ArgBytes, c.MultiBytes, c.OutputCap, c.OutputCap, c.Messages, c.OutputBytes,
		int64(c.QueryBytes+queryFree+c.ArgBytes+c.MultiBytes+c.OutputCap+connBytes)+c.OutputBytes,
		command, c.User, c.Tracking.Redirect, c.Proto, c.LibName, c.LibVersion, c.Watch)
}

func (c *Client) flags() (letters string) {
	flag := func(letter string, isSet bool) {
		if isSet {
			letters += letter
		}
	}
	flag("O", c.Subscriptions[pubsub.Monitor] > 0)
	flag("P", c.Subscriptions.IsSubscribed())
	flag("x", c.Multi >= 0)
	flag("b", c.IsBlocked)
	flag("t", c.Tracking.Redirect >= 0)
	flag("R", c.Tracking.IsBroken)
	flag("B", c.Tracking.Bcast)
	flag("e", c.NoEvict)
	flag("T", c.NoTouch)
	return cmp.Or(letters, "N")
}

// Filter has the conditions of CLIENT LIST and CLIENT KILL. A zero field matches any client. Nodes send it
// to each other, so its names in JSON never change.
type Filter struct {
	IDs           []int64 `json:"ids,omitempty"` // sorted
	NotID         int64   `json:"not_id,omitempty"`
	Addr          *string `json:"addr,omitempty"`
	LocalAddr     *string `json:"laddr,omitempty"`
	UserID        *uint64 `json:"user_id,omitempty"`
	MinAgeSeconds int64   `json:"min_age_seconds,omitempty"`
	Type          string  `json:"type,omitempty"` // no client is a master or a replica
}

// Matches reports whether a client meets all conditions.
func (f *Filter) Matches(c *Client) bool {
	kind := "normal"
	if c.Subscriptions.IsSubscribed() {
		kind = "pubsub"
	}
	_, isListed := slices.BinarySearch(f.IDs, c.ID)
	return (len(f.IDs) == 0 || isListed) && f.NotID != c.ID &&
		(f.Type == "" || f.Type == kind) &&
		(f.Addr == nil || *f.Addr == c.Addr) &&
		(f.LocalAddr == nil || *f.LocalAddr == c.LocalAddr) &&
		(f.UserID == nil || *f.UserID == c.UserID) &&
		(f.MinAgeSeconds == 0 || f.MinAgeSeconds <= c.AgeSeconds)
}
