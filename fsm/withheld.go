package fsm

import (
	"slices"

	"redoubt/acl"
	"redoubt/pieces"
	"redoubt/resp"
)

// withheld collects the reports of a script until the script has ended, because the script may
// be undone.
type withheld struct {
	listener Listener // receives the reports in the end; nil: none
	reports  []report
	bytes    int
}

// report is a change or a message.
type report struct {
	change   *Change
	message  *Message
	replyEnd int // where the reply of PUBLISH ends, if it must show the receivers; otherwise 0
}

// Published implements Listener. The number of clients that get a message differs between
// nodes, and a script must not see it. So it always returns 0.
func (w *withheld) Published(m *Message) int {
	w.bytes += len(m.Channel) + len(m.Text)
	w.reports = append(w.reports, report{message: &Message{slices.Clone(m.Channel), slices.Clone(m.Text), m.Shard}})
	return 0
}

// Changed implements Listener.
func (w *withheld) Changed(c *Change) {
	own := *c
	own.Key = slices.Clone(c.Key)
	if c.Command != nil {
		own.Command = cloneAll(c.Command)
	}
	for _, arg := range c.Command {
		w.bytes += len(arg)
	}
	w.bytes += len(c.Key)
	w.reports = append(w.reports, report{change: &own})
}

// HearsChanges implements Listener.
func (w *withheld) HearsChanges() bool { return w.listener.HearsChanges() }

// UsersChanged implements Listener. Store.commit reports new users.
func (w *withheld) UsersChanged(*acl.Users) {}

// ChangesEnd implements Listener.
func (w *withheld) ChangesEnd() {}

// drop discards all reports.
func (w *withheld) drop() {
	clear(w.reports)
	if w.reports, w.bytes = w.reports[:0], 0; cap(w.reports) > maxIdleWords {
		w.reports = nil
	}
}

// release passes all reports to the listener. Only now the numbers of receivers are known. release
// returns replies with these numbers in place of the 0 that PUBLISH has replied.
func (w *withheld) release(replies []byte) []byte {
	var corrected []byte
	done := 0
	for _, r := range w.reports {
		if r.change != nil {
			w.listener.Changed(r.change)
		} else if n := w.listener.Published(r.message); n > 0 && r.replyEnd > 0 {
			corrected = resp.AppendInt(pieces.Append(corrected, replies[done:r.replyEnd-len(":0\r\n")]), int64(n))
			done = r.replyEnd
		}
	}
	if w.drop(); done == 0 {
		return replies
	}
	return pieces.Append(corrected, replies[done:])
}
