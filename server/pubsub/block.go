package pubsub

import "sync/atomic"

// Block is memory with text for clients. Any number of receivers share it, and its memory counts once.
type Block struct {
	Bytes   []byte
	holders atomic.Int32
}

// blockBytes is the memory of a Block besides its text.
const blockBytes = 32

// Hold adds a holder. It returns the memory of the block if this is the first one, and 0 otherwise.
func (b *Block) Hold() (bytes int) {
	if b.holders.Add(1) > 1 {
		return 0
	}
	return cap(b.Bytes) + blockBytes
}

// Release removes a holder. It returns the memory of the block if this was the last one, and 0 otherwise.
func (b *Block) Release() (bytes int) {
	if b.holders.Add(-1) > 0 {
		return 0
	}
	return cap(b.Bytes) + blockBytes
}

// ShareBytes returns the memory of the block, divided by its holders.
func (b *Block) ShareBytes() int { return (cap(b.Bytes) + blockBytes) / int(max(1, b.holders.Load())) }

// Whole returns the span of all bytes.
func (b *Block) Whole() Span { return Span{b, 0, uint32(len(b.Bytes))} }

// Span is a part of a block. It is small, because each receiver needs its own.
type Span struct {
	Block    *Block
	From, To uint32
}

func spanOf(text []byte) Span { return (&Block{Bytes: text}).Whole() }

// Len returns the number of bytes.
func (s Span) Len() int { return int(s.To - s.From) }

// Bytes returns the text. The caller must not change it.
func (s Span) Bytes() []byte {
	if s.Block == nil {
		return nil
	}
	return s.Block.Bytes[s.From:s.To:s.To]
}

// arena puts the messages of one audience side by side into blocks. A receiver that is behind then needs one
// span for each block, and not one for each message. This matters if there are thousands of receivers.
type arena struct {
	blockBytes int
	unused     [2]Span // of the newest blocks, in RESP2 and RESP3; guarded by Hub.delivering
}

// arenaBytes returns the size of blocks for an audience. An idle audience keeps its newest block, so the size
// grows with the members.
func arenaBytes(members int) int { return min(64*members, 64<<10) }

// reserve returns room for a text.
func (a *arena) reserve(proto, bytes int) Span {
	unused := &a.unused[proto-2]
	if unused.Len() < bytes {
		if 2*bytes > a.blockBytes {
			return spanOf(make([]byte, bytes))
		}
		*unused = spanOf(make([]byte, a.blockBytes))
	}
	unused.From += uint32(bytes)
	return Span{unused.Block, unused.From - uint32(bytes), unused.From}
}
