package server

import (
	"testing"

	"redoubt/fsm"
	"redoubt/replica"
	"redoubt/resp"
)

// While a member has an older version, a client learns why a new command or option is refused.
func TestNewCommandsBelowTheirLevel(t *testing.T) {
	in := startNodes(t, 1, nil, func(c *replica.Config) { c.Store.HighestLevel = fsm.Level2 })[0]
	w := dial(t, "tcp", in.addr)
	awaitField(t, w, "INFO raft", "raft_command_level:2")
	for _, line := range []string{"DELEX k", "DIGEST k", "SET k v IFNE w", "REDOUBT ONCE 1-a SET k v IFNE w"} {
		w.want(t, line, "-"+resp.ErrLevel+"\r\n")
	}
	w.want(t, "SET IFNE IFNE", "+OK\r\n")
}
