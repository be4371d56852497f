package web

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/replica/peer"
)

// An error says that nothing was done only if that is certain.
func TestOutcomesOfActions(t *testing.T) {
	t.Parallel()
	const transfer, snapshot = "Redoubt-Action: transfer", "Redoubt-Action: snapshot"
	start(t, options{}).run([]step{
		{request: "POST /v1/actions/transfer", headers: []string{transfer}, code: 409, want: `~"executed":"no"`},
	})
	start(t, options{absent: 1, timeout: 50 * time.Millisecond}).run([]step{
		{request: "POST /v1/actions/transfer", headers: []string{transfer}, code: 503, want: `~"executed":"no"`},
		{request: `POST /v1/actions/snapshot {"node":"n2"}`, headers: []string{snapshot}, code: 503, want: `~"executed":"no"`},
	})
	for _, tt := range []struct {
		err    error
		status int
	}{
		{machine.ErrNoLeader, 503},
		{peer.ErrNotConnected, 503},
		{raft.ErrTransferring, 503},
		{raft.ErrNoTransferee, 409},
		{errorReply("NOAUTH Authentication required."), 409},
		{errorReply("ERR snapshot failed: context canceled"), 502},
		{fmt.Errorf("%w: cut short", machine.ErrUnclear), 502},
		{context.DeadlineExceeded, 502},
		{io.ErrUnexpectedEOF, 502},
		{errors.New("something new"), 502},
	} {
		p := actionProblem(tt.err)
		unknown := tt.status == 502
		if p.status != tt.status || (p.Executed == executedUnknown) != unknown || strings.TrimSpace(p.Message) == "" {
			t.Errorf("%v: %+v, want %d", tt.err, p, tt.status)
		}
	}
}
