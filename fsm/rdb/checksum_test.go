package rdb

import (
	"hash/crc64"
	"math/rand/v2"
	"testing"
)

func TestChecksumIsThatOfTheStandardLibrary(t *testing.T) {
	table, b := crc64.MakeTable(jones), make([]byte, 3000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	for n := range len(b) {
		if got, want := addToChecksum(checksum(b[:n/3]), b[n/3:n]), ^crc64.Update(1<<64-1, table, b[:n]); got != want {
			t.Fatalf("the checksum of %d bytes is %x, want %x", n, got, want)
		}
	}
}
