package sim

import (
	"bytes"
	"strconv"
)

// replyLen returns the length of the first complete reply in b; 0: there is none.
func replyLen(b []byte) int {
	end := bytes.Index(b, []byte("\r\n"))
	if end < 0 {
		return 0
	}
	size := end + 2
	switch b[0] {
	case '$', '=', '!':
		n, _ := strconv.Atoi(string(b[1:end]))
		if n >= 0 {
			size += n + 2
		}
	case '*', '~', '>', '%':
		n, _ := strconv.Atoi(string(b[1:end]))
		if b[0] == '%' {
			n *= 2
		}
		for range n {
			rest := replyLen(b[min(size, len(b)):])
			if rest == 0 {
				return 0
			}
			size += rest
		}
	}
	if size > len(b) {
		return 0
	}
	return size
}
