package server

import (
	"strings"
	"time"

	"redoubt/resp"
)

// isWord compares an argument with a lower-case word. It ignores the case of the argument.
func isWord(arg []byte, word string) bool {
	return len(arg) == len(word) && strings.EqualFold(string(arg), word)
}

// maxTimeoutMs is a century. Longer times do not fit into time.Duration.
const maxTimeoutMs = int64(100 * 365 * 24 * time.Hour / time.Millisecond)

func parseTimeoutMs(arg []byte) (ms int64, errText string) {
	n, ok := resp.ParseInt(arg)
	switch {
	case !ok:
		return 0, resp.ErrTimeoutNotInteger
	case n < 0:
		return 0, resp.ErrTimeoutNegative
	}
	return min(n, maxTimeoutMs), ""
}

// parseOnOff reads ON or OFF.
func parseOnOff(arg []byte) (on, ok bool) {
	return isWord(arg, "on"), isWord(arg, "on") || isWord(arg, "off")
}
