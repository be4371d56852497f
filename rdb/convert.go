package rdb

import (
	"encoding/binary"
	"slices"
)

// Portable returns the payload of a newer server as one that Open or OpenLibraries accepts. Any
// other payload is returned as it is, also a damaged one and one of an unknown type.
func Portable(payload []byte) []byte {
	n := len(payload) - footBytes
	if n < 0 || binary.LittleEndian.Uint16(payload[n:]) <= newestVersion || !isIntact(payload) {
		return payload
	}
	if _, isKnown := kinds[payload[0]]; !isKnown && n > 0 && payload[0] != formLibrary {
		return payload
	}
	w := Writer{b: slices.Clone(payload[:n]), version: newestVersion}
	return w.Payload()
}

func isIntact(payload []byte) bool {
	n := len(payload) - 8
	return binary.LittleEndian.Uint64(payload[n:]) == checksum(payload[:n])
}
