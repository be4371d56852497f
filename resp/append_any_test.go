package resp

import (
	"strings"
	"testing"
)

func TestAppendAny(t *testing.T) {
	type name string
	v := []any{Simple("OK"), nil, name("a"), []byte("b"), uint8(1), -2, 0.5, Text("t"), ErrorReply("ERR e"), Map{"k", Set{"s"}}, []int64(nil)}
	for proto, want := range map[int]string{
		2: "*11 +OK $-1 $1 a $1 b :1 :-2 $3 0.5 $1 t -ERR e *2 $1 k *1 $1 s *0 ",
		3: "*11 +OK _ $1 a $1 b :1 :-2 ,0.5 =5 txt:t -ERR e %1 $1 k ~1 $1 s *0 ",
	} {
		if got := strings.ReplaceAll(string(AppendAny(nil, proto, v)), "\r\n", " "); got != want {
			t.Errorf("RESP%d: got %s, want %s", proto, got, want)
		}
	}
}
