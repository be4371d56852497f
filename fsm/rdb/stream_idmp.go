package rdb

import (
	"encoding/binary"
	"math/bits"

	"github.com/zeebo/xxh3"
)

// IDMP is what a stream remembers so that XADD adds no message twice. Redis has it since 8.6.
type IDMP struct {
	DurationSeconds   uint64 // for which an iid is kept
	MaxSize           uint64 // the most iids of one producer
	Producers         []Producer
	Added, Duplicates uint64 // all that were ever seen
}

// Producer has its messages in the order in which they came.
type Producer struct {
	Name     []byte
	Messages []Message
}

// Message joins the idempotent id that a producer has chosen with the entry that XADD has made.
type Message struct {
	IID []byte
	ID  StreamID
}

// The bounds and the defaults of DurationSeconds and MaxSize. Both are at least 1.
const (
	MaxIDMPSeconds     = 86_400
	MaxIDMPSize        = 10_000
	DefaultIDMPSeconds = 100
	DefaultIDMPSize    = 100
)

// AutoIID returns the iid of IDMPAUTO. It is stored, and Redis must compute the same. The order of the pairs does not
// count.
func AutoIID(fields [][]byte) []byte {
	var sum, xor xxh3.Uint128
	var length [8]byte
	var h xxh3.Hasher
	for i := 0; i+1 < len(fields); i += 2 {
		binary.LittleEndian.PutUint64(length[:], uint64(len(fields[i])))
		h.Reset()
		for _, part := range [...][]byte{fields[i], length[:], fields[i+1]} {
			_, _ = h.Write(part) // it never fails
		}
		pair := h.Sum128()
		sum.Lo, sum.Hi = sum.Lo+pair.Lo, sum.Hi+pair.Hi
		xor.Lo, xor.Hi = xor.Lo^pair.Lo, xor.Hi^pair.Hi
	}
	iid := binary.LittleEndian.AppendUint64(make([]byte, 0, 16), sum.Lo^bits.RotateLeft64(xor.Hi, 1))
	return binary.LittleEndian.AppendUint64(iid, sum.Hi^bits.RotateLeft64(xor.Lo, 1))
}

// idmp returns nil for a stream that has not used the feature, so older forms can hold it.
func (r *reader) idmp() *IDMP {
	const producerBytes, messageBytes = 96, 80 // in lists that grow
	d := &IDMP{DurationSeconds: r.number(), MaxSize: r.number()}
	if d.DurationSeconds < 1 || d.DurationSeconds > MaxIDMPSeconds || d.MaxSize < 1 || d.MaxSize > MaxIDMPSize {
		r.fail("the limits for IDMP are out of range")
	}
	for n := r.number(); n > 0 && r.err == nil; n-- {
		r.count(producerBytes)
		p := Producer{Name: r.name(producerBytes)}
		for n := r.number(); n > 0 && r.err == nil; n-- {
			r.count(messageBytes)
			p.Messages = append(p.Messages, Message{r.name(messageBytes), r.id()})
		}
		d.Producers = append(d.Producers, p)
	}
	d.Added, d.Duplicates = r.number(), r.number()
	hasDefaults := d.DurationSeconds == DefaultIDMPSeconds && d.MaxSize == DefaultIDMPSize
	if hasDefaults && d.Producers == nil && d.Added == 0 && d.Duplicates == 0 {
		return nil
	}
	return d
}

// NeedsIDMP reports whether the current stream must get BeginIDMP after its groups.
func (w *Writer) NeedsIDMP() bool { return w.streamForm == formStream4 }

// BeginIDMP writes the limits. So many calls of BeginProducer follow, and then EndIDMP.
func (w *Writer) BeginIDMP(d *IDMP, producers int) {
	w.number(d.DurationSeconds)
	w.number(d.MaxSize)
	w.number(uint64(producers))
}

// BeginProducer writes a name. So many calls of Message follow.
func (w *Writer) BeginProducer(name []byte, messages int) {
	w.Text(name)
	w.number(uint64(messages))
}

// Message writes the next one of a producer.
func (w *Writer) Message(m Message) {
	w.Text(m.IID)
	w.id(m.ID)
}

// EndIDMP ends the stream.
func (w *Writer) EndIDMP(d *IDMP) {
	w.number(d.Added)
	w.number(d.Duplicates)
}

func (w *Writer) idmp(d *IDMP) {
	w.BeginIDMP(d, len(d.Producers))
	for _, p := range d.Producers {
		w.BeginProducer(p.Name, len(p.Messages))
		for _, m := range p.Messages {
			w.Message(m)
		}
	}
	w.EndIDMP(d)
}
