package fsm

import (
	"fmt"
	"strings"
	"testing"
)

// BITPOS skips runs of bytes that lack the bit. The bit may be at either end of a run, or of a block of the string.
func TestBitPosFindsALoneBitInALongString(t *testing.T) {
	const length = 20_000
	for bit, filler := range []string{"\xff", "\x00"} {
		for _, at := range []int{0, 7, 8*512 - 1, 8 * 512, 8*16384 - 1, 8 * 16384, 8*length - 1} {
			s, wanted := fixedSession(), fmt.Sprint(bit)
			s.run(t, [][][]byte{words("SET", "k", strings.Repeat(filler, length)), words("SETBIT", "k", fmt.Sprint(at), wanted)})
			for _, c := range []struct{ from, to, want int }{
				{0, 8 * length, at}, {at / 3, at, at}, {at, at, at}, {at + 1, 8 * length, -1}, {1, max(0, at-1), -1},
			} {
				command := words("BITPOS", "k", wanted, fmt.Sprint(c.from), fmt.Sprint(c.to), "BIT")
				if got := s.run(t, [][][]byte{command})[0]; string(got) != fmt.Sprintf(":%d\r\n", c.want) {
					t.Errorf("%s replies %q, want %d", command, got, c.want)
				}
			}
		}
	}
}
