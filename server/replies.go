package server

import (
	"bytes"
	"iter"

	"redoubt/fsm"
	"redoubt/replica/machine"
)

// withReplies returns the commands of an executed batch with their replies.
func withReplies(b *machine.Batch) iter.Seq2[*fsm.Command, []byte] {
	return func(yield func(*fsm.Command, []byte) bool) {
		replies := b.Reply
		for i := range b.Commands {
			if !yield(&b.Commands[i], nextReply(&replies)) {
				return
			}
		}
	}
}

// executedIn returns the commands that a transaction has executed with their replies, without
// session commands. There are none if f is no transaction, or has failed.
func executedIn(f *fsm.Command, reply []byte) iter.Seq2[*fsm.Command, []byte] {
	return func(yield func(*fsm.Command, []byte) bool) {
		_, replies, ok := splitExec(reply)
		if f.Exec == nil || !ok {
			return
		}
		for i := range f.Exec.Commands {
			if queued := &f.Exec.Commands[i]; queued.Spec != nil && !yield(queued, nextReply(&replies)) {
				return
			}
		}
	}
}

// nextReply removes the first reply and returns it.
func nextReply(replies *[]byte) (first []byte) {
	n := replyLen(*replies)
	first, *replies = (*replies)[:n], (*replies)[n:]
	return first
}

// splitExec divides the reply of EXEC into its head and the replies of the commands. ok is false if
// nothing was executed.
func splitExec(reply []byte) (head, replies []byte, ok bool) {
	if len(reply) < 2 || reply[0] != '*' || reply[1] == '-' {
		return nil, nil, false
	}
	n := bytes.IndexByte(reply, '\n') + 1
	return reply[:n], reply[n:], true
}

// replyLen returns the length of the first reply in b, or 0 if b is empty.
func replyLen(b []byte) int {
	at := 0
	for open := 1; open > 0 && at < len(b); open-- {
		begin := at
		for at < len(b) && b[at] != '\n' { // most lines are too short for bytes.IndexByte
			at++
		}
		at++
		if at > len(b) {
			return len(b)
		}
		line := b[begin:at]
		switch line[0] {
		case '$', '=', '!':
			if n := lineNumber(line); n >= 0 {
				at += n + 2
			}
		case '*', '~', '>':
			open += max(lineNumber(line), 0)
		case '%', '|':
			open += 2 * max(lineNumber(line), 0)
			if line[0] == '|' {
				open++ // the reply follows its attribute
			}
		}
	}
	return min(at, len(b))
}

// lineNumber reads the number in a head such as "*3\r\n". It returns -1 for a null.
func lineNumber(line []byte) int {
	const most = 1 << 40 // no reply is longer
	n := 0
	for _, c := range line[1:] {
		if c < '0' || c > '9' {
			if c == '-' {
				return -1
			}
			break
		}
		n = min(n*10+int(c-'0'), most)
	}
	return n
}
