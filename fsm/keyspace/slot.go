package keyspace

import "bytes"

// SlotCount is the number of hash slots of a database, as in Redis Cluster.
const SlotCount = 16384

// Slot returns the hash slot of a key. It is the CRC16 of the key, or only of the part between
// the first { and the next } if that part is not empty.
func Slot(key []byte) int {
	if open := bytes.IndexByte(key, '{'); open >= 0 {
		if n := bytes.IndexByte(key[open+1:], '}'); n > 0 {
			key = key[open+1 : open+1+n]
		}
	}
	var crc uint16
	for ; len(key) >= 8; key = key[8:] {
		crc = crc16Tables[7][key[0]^byte(crc>>8)] ^ crc16Tables[6][key[1]^byte(crc)] ^
			crc16Tables[5][key[2]] ^ crc16Tables[4][key[3]] ^ crc16Tables[3][key[4]] ^
			crc16Tables[2][key[5]] ^ crc16Tables[1][key[6]] ^ crc16Tables[0][key[7]]
	}
	for _, b := range key {
		crc = crc<<8 ^ crc16Tables[0][byte(crc>>8)^b]
	}
	return int(crc) % SlotCount
}

// crc16Tables are the tables of CRC16/XMODEM: polynomial 0x1021, most significant bit first.
// Table n contains the checksums of a byte followed by n zero bytes. With them Slot processes
// eight bytes at once. Byte by byte, Slot would take a fifth of the time of a GET.
var crc16Tables = func() (tables [8][256]uint16) {
	for i := range 256 {
		crc := uint16(i) << 8
		for n := range 8 * 8 {
			carry := crc & 0x8000
			crc <<= 1
			if carry != 0 {
				crc ^= 0x1021
			}
			if n%8 == 7 {
				tables[n/8][i] = crc
			}
		}
	}
	return tables
}()
