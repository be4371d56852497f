package fsm

import (
	"fmt"
	"testing"

	"redoubt/fsm/acl"
)

// messageLog records the messages of a listener.
type messageLog struct {
	receivers int
	messages  []string
}

func (h *messageLog) Published(m *Message) int {
	h.messages = append(h.messages, fmt.Sprintf("%s: %s %v", m.Channel, m.Text, m.Shard))
	return h.receivers
}

func (h *messageLog) Changed(*Change)         {}
func (h *messageLog) UsersChanged(*acl.Users) {}
func (h *messageLog) HearsChanges() bool      { return false }

func (h *messageLog) ChangesEnd() {}

func (h *messageLog) Missed() { panic("the listener has missed reports") }

// Messages are in the log, so every node receives all of them in the same order. Each node replies
// with the number of its own subscribers.
func TestMessagesReachEveryNode(t *testing.T) {
	batch := []Command{
		commandIn(0, "PUBLISH", "news", "one"),
		{Proto: 2, Exec: &Exec{Commands: []Command{commandIn(0, "SPUBLISH", "news", "two"), commandIn(0, "PUBLISH", "other", "")}}},
	}
	entry := AppendEntry(nil, batch)
	Stamp(entry, 1, 1)
	const want = "[news: one false news: two true other:  false]"
	var hash uint64
	for receivers := range 3 {
		s, l := newest(Config{}), &messageLog{receivers: receivers}
		s.Listen(l)
		reply := string(s.Apply(1, entry, nil))
		if expected := fmt.Sprintf(":%d\r\n*2\r\n:%[1]d\r\n:%[1]d\r\n", receivers); reply != expected {
			t.Errorf("with %d receivers the reply is %q", receivers, reply)
		}
		if got := fmt.Sprint(l.messages); got != want {
			t.Errorf("heard %s, want %s", got, want)
		}
		if receivers > 0 && s.Hash() != hash {
			t.Error("the number of receivers affects the state")
		}
		hash = s.Hash()
	}
}
