package machine

import (
	"testing"

	"redoubt/internal/slow"
	"redoubt/resp"
)

func TestACommandEndsInTimeHoweverSlowItsStepsAre(t *testing.T) {
	slow.Test(t)
	for _, test := range []struct {
		pollMs                 int64
		maxSteps, reply, value string
	}{
		{1, "400000000", "$-1", "2"},
		{1, "100000", "$-1", "2"},
		{2000, "400000000", "-" + resp.ErrTooSlowOnLeader, "1"},
		{2000, "400000000000", "$-1", "2"},
	} {
		n := newAlone(t)
		n.want("SET n 1", "+OK\r\n")
		n.want("REDOUBT SET command-max-steps "+test.maxSteps, "+OK\r\n")
		n.applier.Hooks.NowMs = n.upMs
		n.applier.Hooks.Polled = func() { n.UpMicros += 1000 * test.pollMs }
		n.want("EVAL redis.call('incr','n')for--[[]]i=1,(1e6)do(tostring)(1)end 0", test.reply+"\r\n")
		n.want("GET n", "$1\r\n"+test.value+"\r\n")
	}
}
