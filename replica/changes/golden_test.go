package changes

import (
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"
	"reflect"
	"testing"

	"redoubt/fsm"
)

// TestGoldenFrame keeps the format stable, because later releases must read the files of earlier
// ones. If these bytes change, frameVersion must change too.
func TestGoldenFrame(t *testing.T) {
	changes := []fsm.Change{
		{Index: 300, Number: 1, TimeMs: 1_700_000_000_000, DB: 2, Event: "set", Key: []byte("key"),
			Command: [][]byte{[]byte("SET"), []byte("key"), []byte("value")}},
		{Index: 301, Number: 2, TimeMs: 1_700_000_000_001, Event: "flushdb"},
	}
	want := header{after: 299, to: 301, writtenMs: 1_700_000_000_002}
	frame := newFrame(nil)
	for i := range changes {
		frame = appendChange(frame, &changes[i])
	}
	sealFrame(frame, want)
	const golden = "70cc9bb84f1c59612b010000000000002d010000000000000268e5cf8b01000001ac020180a0abfef962020373657401036b65790403534554036b65790576616c7565ad020282a0abfef9620007666c75736864620000"
	if got := hex.EncodeToString(frame); got != golden {
		t.Errorf("got  %s\nwant %s", got, golden)
	}
	old, err := hex.DecodeString(golden)
	if err != nil {
		t.Fatal(err)
	}
	if h, err := openFrame(old); h != want || err != nil {
		t.Errorf("the header is %+v, %v", h, err)
	}
	if got, err := readChanges(old[headerBytes:], Position{}, Filter{}, func(int) bool { return true }); !reflect.DeepEqual(got, changes) || err != nil {
		t.Errorf("the changes are %+v, %v", got, err)
	}
	old[32]++
	binary.LittleEndian.PutUint32(old, crc32.Checksum(old[4:headerBytes], castagnoli))
	if _, err := openFrame(old); err == nil {
		t.Error("a frame of a later version was accepted")
	}
}
