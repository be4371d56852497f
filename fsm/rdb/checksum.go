package rdb

import (
	"encoding/binary"
	"hash/crc64"
)

// jones is the polynomial of the checksum, with its bits reversed.
const jones = 0x95ac9329ac4bc9b5

// crcTables[n][b] is the checksum of the byte b and n zeros. With them, one step takes eight bytes ("slicing-by-8").
// Package crc64 keeps such tables only for its own polynomials, and builds them again in each call for others.
var crcTables = newCRCTables()

func newCRCTables() *[8]crc64.Table {
	tables := &[8]crc64.Table{*crc64.MakeTable(jones)}
	for n := 1; n < len(tables); n++ {
		for b, sum := range tables[n-1] {
			tables[n][b] = tables[0][byte(sum)] ^ sum>>8
		}
	}
	return tables
}

// checksum is a CRC-64 without the inversions that package crc64 makes at the start and the end.
func checksum(b []byte) uint64 { return addToChecksum(0, b) }

// addToChecksum returns the checksum of b after bytes whose checksum is sum.
func addToChecksum(sum uint64, b []byte) uint64 {
	t := crcTables
	for ; len(b) >= 8; b = b[8:] {
		sum ^= binary.LittleEndian.Uint64(b)
		sum = t[7][byte(sum)] ^ t[6][byte(sum>>8)] ^ t[5][byte(sum>>16)] ^ t[4][byte(sum>>24)] ^
			t[3][byte(sum>>32)] ^ t[2][byte(sum>>40)] ^ t[1][byte(sum>>48)] ^ t[0][byte(sum>>56)]
	}
	for _, c := range b {
		sum = t[0][byte(sum)^c] ^ sum>>8
	}
	return sum
}
