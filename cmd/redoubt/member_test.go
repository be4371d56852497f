package main

import (
	"bytes"
	"context"
	"net"
	"strings"
	"testing"

	"redoubt/internal/slow"
)

func TestMemberUsage(t *testing.T) {
	for _, tt := range []struct {
		args string
		want string
	}{
		{"", "member needs a verb"},
		{"fire n1", `member has no verb "fire"`},
		{"add n1", "wrong number of operands for member add"},
		{"remove n1 --learner", "--learner is for add"},
		{"list --addr nowhere", `--addr "nowhere" is not HOST:PORT`},
	} {
		var out, errs bytes.Buffer
		if code := runCommand(context.Background(), "member", strings.Fields(tt.args), &out, &errs); code != exitUsage || !strings.Contains(errs.String(), tt.want) {
			t.Errorf("%q: code %d, %q", tt.args, code, errs.String())
		}
	}
	var out, errs bytes.Buffer
	addr := nowhere
	if code := runCommand(context.Background(), "member", []string{"remove", "n1", "--addr", addr}, &out, &errs); code != exitError || !strings.Contains(errs.String(), "nothing was changed: "+addr+": connection refused") {
		t.Errorf("nobody there: code %d, %q", code, errs.String())
	}
}

// TestOutcomeOfAChangeIsNotKnown: if the connection breaks, the node may have begun the change. The
// replies of the next nodes do not tell the outcome.
func TestOutcomeOfAChangeIsNotKnown(t *testing.T) {
	slow.Test(t)
	for _, tt := range []struct{ name, timeout, want string }{
		{"out of time", "3s", "outcome unknown within 3s: "},
		{"interrupted", "1m", "outcome unknown when interrupted: "},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			go func() {
				for { // until it has read the change; the earlier request for the status gets no reply either
					conn, err := l.Accept()
					if err != nil {
						return
					}
					request := make([]byte, 100)
					n, _ := conn.Read(request)
					last := strings.Contains(string(request[:n]), "REMOVE")
					if last {
						l.Close()
					}
					conn.Close()
					if last && tt.name == "interrupted" {
						interrupt()
					}
				}
			}()
			var out, errs bytes.Buffer
			code := runCommand(ctx, "member", []string{"remove", "n1", "--addr", l.Addr().String(), "--timeout", tt.timeout}, &out, &errs)
			if code != exitError || !strings.Contains(errs.String(), tt.want) {
				t.Errorf("code %d, %q, want …%s…", code, errs.String(), tt.want)
			}
		})
	}
}
