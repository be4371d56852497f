package rdb

import "redoubt/fsm/keyspace"

// The first byte of a payload: the type of the value and its form.
const (
	formString       = 0
	formList         = 1
	formSet          = 2
	formSortedSet    = 3 // scores are decimal strings
	formHash         = 4
	formSortedSet2   = 5 // scores are binary
	formHashZipmap   = 9
	formListZiplist  = 10
	formSetIntset    = 11
	formZsetZiplist  = 12
	formHashZiplist  = 13
	formQuicklist    = 14 // a list of ziplists
	formStream       = 15
	formHashListpack = 16
	formZsetListpack = 17
	formQuicklist2   = 18 // a list of listpacks and large elements
	formStream2      = 19 // with the number of entries ever added
	formSetListpack  = 20
	formStream3      = 21 // with the time at which a consumer last received an entry
	formHashValkey   = 22 // fields can expire, as in Valkey 9
	formHashExpiring = 24 // fields can expire
	formHashTriples  = 25 // the same in a listpack
	formStream4      = 26 // with the IDs by which XADD IDMP finds repetitions
	formStream5      = 27 // with the pending entries that XNACK has taken from their consumers

	formLibrary = 245 // the code of a library of functions
)

// The nodes of formQuicklist2.
const (
	nodeElement  = 1
	nodeListpack = 2
)

var kinds = [256]keyspace.Kind{
	formString: keyspace.String,
	formList:   keyspace.List, formListZiplist: keyspace.List,
	formQuicklist: keyspace.List, formQuicklist2: keyspace.List,
	formSet: keyspace.Set, formSetIntset: keyspace.Set, formSetListpack: keyspace.Set,
	formSortedSet: keyspace.SortedSet, formSortedSet2: keyspace.SortedSet,
	formZsetZiplist: keyspace.SortedSet, formZsetListpack: keyspace.SortedSet,
	formHash: keyspace.Hash, formHashZipmap: keyspace.Hash,
	formHashZiplist: keyspace.Hash, formHashListpack: keyspace.Hash,
	formHashExpiring: keyspace.Hash, formHashTriples: keyspace.Hash, formHashValkey: keyspace.Hash,
	formStream: keyspace.Stream, formStream2: keyspace.Stream, formStream3: keyspace.Stream,
}

// kindOf also knows the forms that only files and newer payloads have. Open does not accept them.
func kindOf(form byte) keyspace.Kind {
	if isNewStream(form) {
		return keyspace.Stream
	}
	return kinds[form]
}

func isNewStream(form byte) bool { return form == formStream4 || form == formStream5 }

const (
	// redis6Version is the version of Redis 5 and 6.
	redis6Version = 9
	// writtenVersion is the version of Redis 7.0. Older versions cannot read the streams that this
	// package writes.
	writtenVersion = 10
	// activeTimeVersion is the version of Redis 7.2, which has formStream3.
	activeTimeVersion = 11
	// newestVersion is the version of Redis 7.4 and 8.0, in which hash fields can expire.
	newestVersion = 12
	// idmpVersion is the version of Redis 8.6, which has formStream4.
	idmpVersion = 13
	// redis88Version is the version of Redis 8.8, which has short backlens.
	redis88Version = 14
	// valkeyVersion is the version of Valkey 9.
	valkeyVersion = 80
	footBytes     = 2 + 8
)

// The two highest bits of a length's first byte say how long the length is. If both are set, an encoded
// string follows, and the other bits name its encoding.
const (
	length14Bits = 0x40
	length32Bits = 0x80
	length64Bits = 0x81
	encodedText  = 0xc0

	textInt8  = 0
	textInt16 = 1
	textInt32 = 2
	textLZF   = 3
)
