package keyspace

import (
	"math/rand/v2"
	"testing"
)

func TestSlot(t *testing.T) {
	for key, want := range map[string]int{
		"":                     0,
		"123456789":            0x31c3, // the check value of CRC16/XMODEM
		"foo":                  12182,
		"{foo}.x":              12182,
		"a{foo}{bar}":          12182,
		"{user1000}.following": Slot([]byte("user1000")),
	} {
		if got := Slot([]byte(key)); got != want {
			t.Errorf("Slot(%q) = %d, want %d", key, got, want)
		}
	}
	// An empty tag is ignored.
	if Slot([]byte("{}a")) == Slot([]byte("{}b")) && Slot([]byte("{}a")) == Slot(nil) {
		t.Error("an empty tag was used")
	}
	if Slot([]byte("foo{{bar}}zap")) != Slot([]byte("{bar")) {
		t.Error("the tag is the part between the first { and the next }")
	}
	// Processing eight bytes at once must give the same result as the definition, bit by bit.
	random := rand.New(rand.NewPCG(1, 2))
	for length := range 64 {
		key := make([]byte, length)
		var crc uint16
		for i := range key {
			key[i] = "abcdefghijklmnop"[random.IntN(16)] ^ byte(random.IntN(2))<<7
			for bit := 7; bit >= 0; bit-- {
				carry := crc>>15 ^ uint16(key[i]>>bit&1)
				crc = crc<<1 ^ carry*0x1021
			}
		}
		if got, want := Slot(key), int(crc)%SlotCount; got != want {
			t.Errorf("Slot(%q) = %d, want %d", key, got, want)
		}
	}
}

// TestHashIsSipHash13 compares with the hash of bytes in CPython. It is the same function with
// the key 0 if hash randomisation is off.
func TestHashIsSipHash13(t *testing.T) {
	for blob, want := range map[string]uint64{
		"a":                 0x407448d2b89b1813,
		"abcdefg":           0x6db12aae9070f506,
		"abcdefgh":          0x3f7b849c0b8e35ea,
		"abcdefghi":         0xf89b34a3d11eb6e5,
		"0123456789abcdef0": 0xf738bb4f30801228,
	} {
		if got := (Secret{}).hash([]byte(blob)); got != want {
			t.Errorf("%q: %#x, want %#x", blob, got, want)
		}
	}
}
