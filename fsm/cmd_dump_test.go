package fsm

import (
	"encoding/binary"
	"fmt"
	"hash/crc64"
	"strings"
	"testing"

	"redoubt/resp"
)

// withVersion returns a payload as a server of another version writes it.
func withVersion(payload string, version uint16) string {
	b := binary.LittleEndian.AppendUint16([]byte(payload[:len(payload)-10]), version)
	sum := ^crc64.Update(^uint64(0), crc64.MakeTable(0x95ac9329ac4bc9b5), b)
	return string(binary.LittleEndian.AppendUint64(b, sum))
}

// RESTORE takes what an import takes: a known type in a payload of any version.
func TestRestoreTakesPayloadsOfNewerServers(t *testing.T) {
	const redis86, valkey9 = 13, 80
	const ok, refused = "+OK\r\n", "-" + resp.ErrDumpPayload + "\r\n"
	origin := newest(Config{})
	applyAlone(origin, commandIn(0, "FUNCTION", "LOAD", library("l", "")))
	libraries := decodeReply(origin.ReadBatch(commandsOf("FUNCTION DUMP"), 1, nil)).(string)
	value := dumpOfString("v")
	for _, version := range []uint16{redis86, valkey9} {
		s := newest(Config{})
		for _, tt := range []struct {
			command Command
			want    string
		}{
			{commandIn(0, "RESTORE", "k", "0", withVersion(value, version)), ok},
			{commandIn(0, "FUNCTION", "RESTORE", withVersion(libraries, version)), ok},
			{commandIn(0, "RESTORE", "unknown type", "0", withVersion("\x63"+value[1:], version)), refused},
			{commandIn(0, "RESTORE", "damaged", "0", "\x01"+withVersion(value, version)[1:]), refused},
		} {
			if got := applyAlone(s, tt.command); got != tt.want {
				t.Errorf("version %d: %s replies %q, want %q", version, tt.command.Args[:2], got, tt.want)
			}
		}
	}
}

func TestACompressedPayloadCountsAsMuchAsAPlainOne(t *testing.T) {
	const copies, copyBytes = 4000, 264
	const length = 1 + copies*copyBytes
	packed := "\x00a" + strings.Repeat("\xe0\xff\x00", copies)
	payload := binary.BigEndian.AppendUint32([]byte{0, 0xc3, 0x80}, uint32(len(packed)))
	payload = append(binary.BigEndian.AppendUint32(append(payload, 0x80), length), packed...)
	s := storeWithHeap(Config{}, 1024, 0)
	reply := applyAlone(s, commandIn(0, "RESTORE", "a", "0", withVersion(string(payload)+strings.Repeat("\x00", 10), 9)))
	if reply != "+OK\r\n" || s.quota.steps < length/4 {
		t.Errorf("%q after %d steps", reply, s.quota.steps)
	}
}

func TestRestoreKeepsAValueOfAnySizeAndRefusesRepeatedMembers(t *testing.T) {
	for _, write := range []string{"RPUSH k m%05d", "SADD k m%05d", "HSET k m%05[1]d %[1]d", "ZADD k %[1]d.5 m%05[1]d", "XADD k %[1]d-1 f m%05[1]d"} {
		for _, size := range []int{10, 300, 3000} {
			s := newest(Config{})
			for i := range size {
				applyAlone(s, commandIn(0, strings.Fields(fmt.Sprintf(write, i))...))
			}
			dump := func(key string) string { return decodeReply(s.ReadBatch(commandsOf("DUMP "+key), 1, nil)).(string) }
			payload := dump("k")
			if reply := applyAlone(s, commandIn(0, "RESTORE", "copy", "0", payload)); reply != "+OK\r\n" || dump("copy") != payload {
				t.Errorf("%s, %d times: the copy differs, and the reply is %q", write, size, reply)
			}
			if was, is := s.ReadBatch(commandsOf("OBJECT ENCODING k"), 1, nil), s.ReadBatch(commandsOf("OBJECT ENCODING copy"), 1, nil); string(is) != string(was) {
				t.Errorf("%s, %d times: the encoding is %q, want %q", write, size, is, was)
			}
			if err := s.Verify(); err != nil {
				t.Errorf("%s, %d times: %v", write, size, err)
			}
			if strings.HasPrefix(write, "RPUSH") || strings.HasPrefix(write, "XADD") {
				continue
			}
			repeated := withVersion(strings.Replace(payload, fmt.Sprintf("m%05d", size-1), "m00000", 1), 11)
			if reply := applyAlone(s, commandIn(0, "RESTORE", "other", "0", repeated)); reply != "-"+resp.ErrBadDataFormat+"\r\n" {
				t.Errorf("%s, %d times: the reply to a repeated member is %q", write, size, reply)
			}
		}
	}
}

// Only a listpack changes -0 to 0, and Redis chooses the encoding before it adds the members.
func TestALargeSortedSetKeepsTheSignOfZero(t *testing.T) {
	s, zadd := newest(Config{}), []string{"ZADD", "added"}
	for i := range 300 {
		zadd = append(zadd, "-0", fmt.Sprint(i))
	}
	dump := func(key string) string { return decodeReply(s.ReadBatch(commandsOf("DUMP "+key), 1, nil)).(string) }
	applyAlone(s, commandIn(0, zadd...), commandIn(0, "ZRANGESTORE", "ranged", "added", "0", "-1"))
	applyAlone(s, commandIn(0, "RESTORE", "restored", "0", dump("added")))
	for _, key := range []string{"added", "ranged", "restored"} {
		reply := string(s.ReadBatch(commandsOf("ZRANGE "+key+" 0 -1 WITHSCORES"), 1, nil))
		if got := strings.Count(reply, "-0\r\n"); got != 300 {
			t.Errorf("%s has %d scores of -0, want 300", key, got)
		}
	}
}
