package resp

import "bytes"

// codeNotExecuted is the code of a temporary error after which no library repeats a command by itself. It is not
// ERR followed by the old code, because some libraries remove that prefix.
const codeNotExecuted = "NOTEXECUTED"

// InvitesRetry reports whether one of these replies is a refusal of redoubt after which libraries repeat commands.
func InvitesRetry(replies []byte) bool {
	for len(replies) > 0 {
		reply, rest, _ := CutReply(replies)
		if invitesRetry(reply) {
			return true
		}
		replies = rest
	}
	return false
}

// WithoutRetry gives the refusals that InvitesRetry finds the code NOTEXECUTED. Without such a refusal it returns
// replies itself.
func WithoutRetry(replies []byte) []byte {
	if !InvitesRetry(replies) {
		return replies
	}
	changed := make([]byte, 0, len(replies))
	for len(replies) > 0 {
		reply, rest, _ := CutReply(replies)
		if invitesRetry(reply) {
			changed = append(changed, "-"+codeNotExecuted...)
			reply = reply[bytes.IndexByte(reply, ' '):]
		}
		changed, replies = append(changed, reply...), rest
	}
	return changed
}

// invitesRetry looks at the text too, because a script may reply any code, and its client must get that.
func invitesRetry(reply []byte) bool {
	if reply[0] != '-' {
		return false
	}
	text := bytes.TrimSuffix(reply[1:], []byte("\r\n"))
	if string(text) == ErrLoading {
		return true
	}
	hasCode := bytes.HasPrefix(text, []byte("CLUSTERDOWN ")) || bytes.HasPrefix(text, []byte("TRYAGAIN "))
	return hasCode && bytes.HasSuffix(text, []byte(notExecutedTail))
}
