package server

import (
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/replica"
	"redoubt/replica/batch"
	"redoubt/resp"
	"redoubt/server/config"
)

func TestNoNodeSendsACommandThatAnOlderLeaderLacks(t *testing.T) {
	asBefore := func(c *replica.Config) { c.Store.HighestLevel = fsm.LevelEffects }
	old := startNodes(t, 1, func(*config.Settings) {}, asBefore)[0]
	c, refusal := dial(t, "tcp", old.addr), "-"+resp.ErrLevel+"\r\n"
	registry.Commands.Each(func(s *command.Spec) {
		if s.Level == 0 {
			return
		}
		line := strings.ReplaceAll(s.Name, "|", " ") + strings.Repeat(" x", max(s.Arity, -s.Arity)-1-strings.Count(s.Name, "|"))
		c.want(t, line, refusal)
		c.want(t, "MULTI", "+OK\r\n")
		c.want(t, line, refusal)
		c.want(t, "EXEC", "-"+resp.ErrExecAbort+"\r\n")
	})
	b := batch.New()
	b.Commands = []fsm.Command{commandOf(0, "INCREX", []byte("k"))}
	if err := old.Execute(t.Context(), b); err != nil || string(b.Reply) != refusal {
		t.Errorf("a client without RESP gets %q, %v", b.Reply, err)
	}
	dial(t, "tcp", start(t, func(*config.Settings) {}).addr).want(t, "INCREX k", "*2\r\n:1\r\n:1\r\n")
}
