package rdb

import (
	"bytes"
	"testing"
)

// TestStreamOfRedis88 reads a reply of Redis 8.8 to DUMP. XADD IDMP has added the second entry, and
// XNACK has taken the first one from its consumer.
func TestStreamOfRedis88(t *testing.T) {
	const payload = "\x1b\x01\x10\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x0111\x00\x00\x00\x0f\x00\x02\x01\x00\x01\x01\x01\x81a\x02" +
		"\x00\x01\x02\x01\x00\x01\x00\x01\x81b\x02\x04\x01\x02\x01\xf4i]\xb7\xae\xa2\x01\x00\x00\t\xdf\xff\x02\x81b\x02\x04\x01\xff" +
		"\x02\x81\x00\x00\x01\xa2\xae\xb7]j\x00\x01\x01\x00\x00\x02\x01\x01g\x81\x00\x00\x01\xa2\xae\xb7]j\x00\x02\x02" +
		"\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x01" +
		"\x00\x00\x01\xa2\xae\xb7]j\x00\x00\x00\x00\x00\x00\x00\x00\x87]\xb7\xae\xa2\x01\x00\x00\x01" +
		"\x01\x01c\x87]\xb7\xae\xa2\x01\x00\x00\x87]\xb7\xae\xa2\x01\x00\x00\x01\x00\x00\x01\xa2\xae\xb7]j\x00\x00\x00\x00\x00\x00\x00\x00" +
		"\x01\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01" +
		"@d@d\x01\x02pp\x01\x02ii\x81\x00\x00\x01\xa2\xae\xb7]j\x00\x01\x00\x0e\x00\xfc\xad\xc6\xa5B\x81;\x99"
	const want = "stream 1-1[a b] 1798227582314-0[a b] {Entries:2 Last:{Ms:1798227582314 Seq:0} Deleted:{Ms:0 Seq:0} Added:2 " +
		"Groups:[{Name:[103] Last:{Ms:1798227582314 Seq:0} Read:2 Consumers:[{Name:[99] SeenMs:1798227582343 ActiveMs:1798227582343} {Name:[] SeenMs:0 ActiveMs:0}] " +
		"Pending:[{ID:{Ms:1 Seq:1} Consumer:1 DeliveredMs:0 Deliveries:1} " +
		"{ID:{Ms:1798227582314 Seq:0} Consumer:0 DeliveredMs:1798227582343 Deliveries:1}]}] SaysRead:true}"
	const idmp = " {100 100 [{[112 112] [{[105 105] {1798227582314 0}}]}] 1 0}"
	body := payload[1 : len(payload)-footBytes]
	f, err := OpenFile(bytes.NewReader([]byte("REDIS0014\x1b\x01k" + body + "\xff")))
	if err != nil {
		t.Fatal(err)
	}
	e, err := f.Next()
	if err != nil {
		t.Fatal(err)
	}
	for name, got := range map[string]string{"value": showValue(e.Value), "payload": show(e.Payload), "portable": show(Portable([]byte(payload)))} {
		if want := want + idmp; got != want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, want)
		}
	}
	if got := show(ForRedis72(e.Payload)); got != want {
		t.Errorf("for Redis 7.2:\n got %s\nwant %s", got, want)
	}
	if v, _ := Open(seal(payload[:1]+body), 1000); v.Kind == e.Value.Kind {
		t.Error("RESTORE would accept the new form")
	}
}
