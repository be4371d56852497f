package resp

import (
	"math"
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

func TestMaxAnyBytesCoversTheReply(t *testing.T) {
	long := strings.Repeat("x", 1000)
	for _, v := range []any{
		nil, math.MinInt64, -math.MaxFloat64, long, []byte(long), Text(long), TextParts{[]byte(long), nil, []byte(long)},
		Map{long, Set{long, long}}, []any{[]any{}, []string{long}, ErrorReply(long)},
	} {
		if bytes, most := len(AppendAny(nil, 3, v)), MaxAnyBytes(v); most < bytes || most > bytes+100 {
			t.Errorf("%T has %d bytes, and the bound is %d", v, bytes, most)
		}
	}
}

func TestTextPartsAreOneText(t *testing.T) {
	for _, proto := range []int{2, 3} {
		got, want := AppendAny(nil, proto, TextParts{[]byte("a"), nil, []byte("bc")}), AppendAny(nil, proto, Text("abc"))
		if string(got) != string(want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
