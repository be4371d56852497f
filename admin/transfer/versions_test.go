package transfer

import (
	"context"
	"strings"
	"testing"

	"redoubt/fsm/rdb"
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

// Replies of Valkey 9.1 to DUMP and FUNCTION DUMP. The field a of the hash expires, and b does not.
const (
	valkeyString  = "\x00\x01vP\x00^\"\a#\x87j\xed:"
	valkeyHash    = "\x16\x02\x01a\xc0\x01\x00@\x94R\xa3\x03\x00\x00\x01b\xc0\x02\xff\xff\xff\xff\xff\xff\xff\xffP\x00\xd7\xc8\xef\xadKc+\xce"
	valkeyLibrary = "\xf58#!lua name=l\nredis.register_function(\"f\",function() end)P\x00\x84\xdf\n\xdcK\x94C\xe1"
)

// parsed returns a command of a replication stream as the target gets it.
func parsed(t *testing.T, args ...string) []string {
	t.Helper()
	s := newIdleSource(t)
	if err := s.start(position{}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.spool.Write(resp.AppendCommand(nil, args...)); err != nil {
		t.Fatal(err)
	}
	p, err := s.parse()
	if err != nil {
		t.Fatal(err)
	}
	return p.commands[0].args
}

func TestRestoreOfANewerServer(t *testing.T) {
	for _, payload := range []string{valkeyString, valkeyHash} {
		got := []byte(parsed(t, "restore", "k", "0", payload)[3])
		want, have := contentOfPayload([]byte(payload)), contentOfPayload(got)
		if _, ok := rdb.Open(got, 1000); !ok || difference(&want, &have, 0) != "" {
			t.Errorf("%q became %q", payload, got)
		}
		damaged := payload[:1] + "x" + payload[1:]
		if got := parsed(t, "restore", "k", "0", damaged)[3]; got != damaged {
			t.Errorf("the damaged %q became %q", damaged, got)
		}
	}
	if _, ok := rdb.Open([]byte(parsed(t, "function", "restore", valkeyLibrary)[2]), 1000); !ok {
		t.Error("the library is refused")
	}
}

func TestHashForValkey(t *testing.T) {
	var w rdb.Writer
	w.ExpiringHash(2, 4e12)
	for i, expireAt := range []int64{4e12, 0} {
		w.ExpiringField([]byte("ab")[i:i+1], []byte("12")[i:i+1], expireAt)
	}
	ours := string(w.Payload())
	// Valkey itself writes the values as numbers.
	theirs := strings.NewReplacer("\xc0\x01", "\x011", "\xc0\x02", "\x012").Replace(valkeyHash[:len(valkeyHash)-8])
	for version, want := range map[string]string{"": ours, "8.1.0": ours, "9.1.0": theirs} {
		to := target{link: link{info: info{"valkey_version": version}}}
		if got := to.adapt(in(0, "RESTORE", "k", "0", ours))[3]; !strings.HasPrefix(got, want) || contentOfPayload([]byte(got)).isDamaged {
			t.Errorf("Valkey %q gets %q, want %q", version, got, want)
		}
	}
}

func TestStreamForRedis70(t *testing.T) {
	stream := func(activeMs int64) string {
		var w rdb.Writer
		group := rdb.Group{Name: []byte("g"), Consumers: []rdb.Consumer{{Name: []byte("c"), SeenMs: 9, ActiveMs: activeMs}}}
		w.Stream(&rdb.Stream{Groups: []rdb.Group{group}}, func(func(rdb.StreamID, [][]byte) bool) {})
		return string(w.Payload())
	}
	if stream(5) == stream(9) {
		t.Fatal("the payload lacks the active time")
	}
	for version, want := range map[string]string{"7.0.15": stream(9), "7.2.4": stream(5)} {
		to := target{link: link{info: info{"redis_version": version}}}
		if got := to.adapt(in(0, "RESTORE", "k", "0", stream(5)))[3]; got != want {
			t.Errorf("Redis %s gets %q, want %q", version, got, want)
		}
	}
}
