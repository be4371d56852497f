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

// WithoutRetryBytes returns by how much WithoutRetry makes replies longer.
func WithoutRetryBytes(replies []byte) (addedBytes int) {
	for len(replies) > 0 {
		reply, rest, _ := CutReply(replies)
		if invitesRetry(reply) {
			addedBytes += len("-"+codeNotExecuted) - bytes.IndexByte(reply, ' ')
		}
		replies = rest
	}
	return addedBytes
}

// WithoutRetry gives the refusals that InvitesRetry finds the code NOTEXECUTED. It overwrites replies, and allocates
// only if their capacity lacks WithoutRetryBytes.
func WithoutRetry(replies []byte) []byte {
	if !InvitesRetry(replies) {
		return replies
	}
	addedBytes := WithoutRetryBytes(replies)
	all := append(replies, make([]byte, addedBytes)...)
	copy(all[addedBytes:], replies) // no code gets shorter, so changed never reaches rest
	changed, rest := all[:0], all[addedBytes:]
	for len(rest) > 0 {
		var reply []byte
		reply, rest, _ = CutReply(rest)
		if invitesRetry(reply) {
			reply = reply[bytes.IndexByte(reply, ' '):]
			changed = append(changed, "-"+codeNotExecuted...)
		}
		changed = append(changed, reply...)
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
