package transfer

import (
	"context"
	"strings"
	"testing"

	"redoubt/resp"
)

// recorder is a connection that notes the commands, and answers OK.
type recorder struct {
	Conn
	sent []string
}

func (r *recorder) Send(args ...string)          { r.sent = append(r.sent, strings.Join(args, " ")) }
func (r *recorder) Flush() error                 { return nil }
func (r *recorder) Receive() (resp.Value, error) { return resp.Value{Type: '+', Str: "OK"}, nil }
func (r *recorder) ReceiveLine() (string, error) { return "+CONTINUE", nil }
func (r *recorder) Close() error                 { return nil }

func newIdleSource(t *testing.T) *redisSource {
	t.Helper()
	s, err := newRedisSource(newProcess(context.Background(), Options{World: System{}}, 0))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.close)
	return s
}

func TestValkeyIsToldOurVersion(t *testing.T) {
	for version, want := range map[string]bool{"": false, "7.2.5": false, "8.1.0": false, "9.1.0": true, "10.0.0": true} {
		s, conn := newIdleSource(t), &recorder{}
		s.replica.conn, s.replica.info = conn, info{"valkey_version": version}
		if _, err := s.psync("?", "-1"); err != nil || strings.Contains(conn.sent[0], "version 9.0.0") != want {
			t.Errorf("Valkey %q: sent %q, %v", version, conn.sent, err)
		}
	}
}
