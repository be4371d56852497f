package pubsub

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"
)

// IsMonitored reports whether a client uses MONITOR on this node.
func (h *Hub) IsMonitored() bool { return h.isMonitored.Load() }

// Show sends an executed command to all clients that use MONITOR. origin is the address of its client.
func (h *Hub) Show(origin string, db int, args [][]byte) {
	now := time.Now()
	line := fmt.Appendf(nil, "+%d.%06d [%d %s]", now.Unix(), now.Nanosecond()/1000, db, origin)
	line = appendArguments(line, args)
	line = append(line, "\r\n"...)
	h.mu.Lock()
	defer h.unlockAndDrain()
	if a := h.subscribers[Monitor].Get(""); a != nil {
		h.post(a, &Block{Bytes: line})
	}
}

// maxShownBytes bounds the arguments in one line. With escapes they take up to four times as much.
const maxShownBytes = 256 << 10

// appendArguments shortens a long command as SLOWLOG does.
func appendArguments(line []byte, args [][]byte) []byte {
	leftBytes := maxShownBytes
	for i, arg := range args {
		if leftBytes <= 0 {
			return fmt.Appendf(line, ` "... (%d more arguments)"`, len(args)-i)
		}
		if len(arg) > leftBytes {
			arg = fmt.Appendf(slices.Clip(arg[:leftBytes]), "... (%d more bytes)", len(arg)-leftBytes)
		}
		line = appendQuoted(append(line, ' '), arg)
		leftBytes -= len(arg) + 1
	}
	return line
}

// appendQuoted appends an argument with quotes, as a person would type it.
func appendQuoted(dst, arg []byte) []byte {
	const special, escaped = "\a\b\n\r\t\\\"", `abnrt\"`
	dst = append(dst, '"')
	for _, b := range arg {
		switch i := strings.IndexByte(special, b); {
		case i >= 0:
			dst = append(dst, '\\', escaped[i])
		case b < ' ' || b > '~':
			dst = hex.AppendEncode(append(dst, `\x`...), []byte{b})
		default:
			dst = append(dst, b)
		}
	}
	return append(dst, '"')
}
