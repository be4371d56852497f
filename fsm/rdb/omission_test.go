package rdb

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

func field(name, text string) string {
	var w Writer
	w.Info(name, text)
	return string(w.b)
}

// showOmissions marks those that change the data with "!".
func showOmissions(file string) string {
	f, err := OpenFile(strings.NewReader(file + "\xff\x00\x00\x00\x00\x00\x00\x00\x00"))
	for err == nil {
		_, err = f.Next()
	}
	if err != io.EOF {
		return "error: " + err.Error()
	}
	var all []string
	for _, o := range f.Omissions {
		all = append(all, map[bool]string{true: "!"}[o.ChangesData]+o.String())
	}
	for _, data := range f.ModuleData {
		all = append(all, "data of "+data.Type)
	}
	return strings.Join(all, "; ")
}

func TestNothingIsSkippedInSilence(t *testing.T) {
	const redis, a, b = "REDIS0013", "\x00\x01a\x01v", "\x00\x01b\x01v"
	const needed, optional = "\x08\x83\x10\x00\x02\x05\x00", "\x09\xc3\x10\x00\x05\x01x\x00" // classes ABCD and ABDD
	const module = "\xf7\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x02\x02"
	const emptyStream = "\x1a\x01s\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"
	member := field("keydb-subexpire-key", "m") + field("keydb-subexpire-when", "1700000000000")
	dragonfly := "REDIS0009" + field("df-ver", "df-v1.40.1")
	var manyFields string
	for i := range maxKinds + 1 {
		manyFields += field(fmt.Sprint("f", i), "")
	}
	for _, test := range []struct{ name, file, want string }{
		{"fields of Redis", redis + field("redis-ver", "8.6.2") + field("REPL-ID", "1") + field("%note", "") + a, ""},
		{"fields of Valkey between keys", "VALKEY080" + a + field("slot-info", "1,1,0") + b, ""},
		{"fields of KeyDB between keys", "REDIS0009" + a + field("mvcc-tstamp", "1") + b, ""},
		{"members that expire", "REDIS0009" + a + b + member + member, `!expiries of members, from EXPIREMEMBER of KeyDB (2, the first in the key "b")`},
		{"index of Dragonfly", dragonfly + field("search-index", "i ON HASH") + field("search-synonyms", "i"), "!search indexes of Dragonfly"},
		{"unknown field in the header", redis + field("provider", "x") + a, `unknown auxiliary fields "provider"`},
		{"unknown field after a key", redis + a + field("ttl", "5"), `!unknown auxiliary fields "ttl" (1, the first in the key "a")`},
		{"endless unknown fields", redis + manyFields, `error: the file has more than 100 kinds of unknown parts, such as unknown auxiliary fields "f100"`},
		{"metadata", redis + a + "\xf3\x02" + needed + optional + b + a, `!metadata of the module class ABCD (1, the first in the key "b"); metadata of the module class ABDD (1, the first in the key "b")`},
		{"too much metadata", redis + "\xf3\x08", "error: byte 11: a key has 8 kinds of metadata"},
		{"unused module", redis + module + "\x02\x00\x00", ""},
		{"module with a counter", redis + module + "\x02\x00\x02\x07\x00", "data of ReJSON-RL"},
		{"module with a fraction", redis + module + "\x04........\x00", "data of ReJSON-RL"},
		{"endless modules", redis + strings.Repeat(module+"\x02\x07\x00", maxKinds+1), "error: the file has data of more than 100 modules"},
		{"stream without IDMP", redis + emptyStream + "\x05\x05\x00\x00\x00", ""},
		{"stream with IDMP", redis + emptyStream + "\x05\x05\x01\x01p\x01\x01i\x01\x01\x01\x00" + a, ""},
		{"import of slots", "VALKEY080\xf3\x01j", "error: byte 9: slots that Valkey was still importing: let that end, and save the file again"},
		{"a number of Redis in a file of Valkey", "VALKEY081\x18\x01h", "error: byte 9: unknown type 24. Is the file from a newer Redis?"},
		{"array", "REDIS0014\x1c\x01a", "error: byte 9: an array of Redis 8.8, which redoubt does not have"},
		{"cron", "REDIS0009\x40\x01a", "error: byte 9: a job of KEYDB.CRON, which redoubt does not have"},
		{"set of Dragonfly", dragonfly + "\x20\x01a", "error: byte 28: a set whose members expire in the form of Dragonfly, which redoubt cannot read"},
	} {
		if got := showOmissions(test.file); got != test.want {
			t.Errorf("%s:\n got %s\nwant %s", test.name, got, test.want)
		}
	}
}

func TestCompressedFilesAreNamed(t *testing.T) {
	for program, head := range map[string]string{
		"gzip": "\x1f\x8b\x08\x08", "zstd": "\x28\xb5\x2f\xfd", "bzip2": "BZh91AY&SY", "xz": "\xfd7zXZ\x00",
		"lz4": "\x04\x22\x4d\x18", "zip": "PK\x03\x04",
	} {
		if got := showOmissions(head); !strings.Contains(got, "compressed with "+program+",") {
			t.Errorf("%s: %s", program, got)
		}
	}
}
