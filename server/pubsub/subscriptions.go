package pubsub

import (
	"slices"

	"redoubt/internal/shrink"
)

// Kind is a kind of subscription. Reports between nodes have these numbers.
type Kind uint8

// The kinds of subscriptions.
const (
	Channel      Kind = 0
	Pattern      Kind = 1
	ShardChannel Kind = 2
	Monitor      Kind = 3 // the commands of this node; its only name is ""
)

const kinds = Monitor + 1

// Counts has a number for each kind.
type Counts [kinds]int

// IsSubscribed reports whether there is a subscription to published messages.
func (n Counts) IsSubscribed() bool { return n[Channel]+n[Pattern]+n[ShardChannel] > 0 }

// Subscription connects one client with one name.
type Subscription struct {
	Receiver Receiver
	Kind     Kind
	Name     string
	// Provisional: the cluster had not confirmed the client's login when it subscribed.
	Provisional bool

	setBytes int // the memory of its audience, if it was the first member

	// Guarded by Hub.mu:
	audience *subscriberSet // nil unless the subscription is active
	at       int            // position in audience.members
	left     bool
	isHeir   bool // the memory of its audience counts for it, because the first member has left
}

// SubscriptionBytes is the memory of a subscription besides its name.
const SubscriptionBytes = 192

// Subscriptions has the subscriptions of one client. It belongs to the goroutine that serves the
// client. The hub learns about a change through Join and Leave.
type Subscriptions struct {
	own       [kinds]shrink.Map[string, *Subscription]
	New       []*Subscription // not active yet, because their confirmation must come first
	Bytes     int             // the memory of all subscriptions
	IsChanged bool            // other nodes do not know about a change yet

	setBytes int // of the active subscriptions
	newBytes int // the most that the hub will need for New
}

// MemoryBytes returns Bytes and the memory that the hub needs for the names of this client. A name that many
// clients share counts for the first one. When that has left, see Receiver.Inherit.
func (s *Subscriptions) MemoryBytes() int { return s.Bytes + s.setBytes + s.newBytes }

// NewBytes returns the part of MemoryBytes that the hub has not allocated yet.
func (s *Subscriptions) NewBytes() int { return s.newBytes }

// Activated is called when the hub has got New.
func (s *Subscriptions) Activated() {
	for _, sub := range s.New {
		s.setBytes += sub.setBytes
	}
	s.New, s.newBytes = nil, 0
}

// Counts returns the number of subscriptions.
func (s *Subscriptions) Counts() (n Counts) {
	for k := range s.own {
		n[k] = s.own[k].Len()
	}
	return n
}

// Names returns the sorted names of one kind.
func (s *Subscriptions) Names(k Kind) []string { return slices.Sorted(s.own[k].Keys()) }

// All returns all subscriptions.
func (s *Subscriptions) All() (all []*Subscription) {
	for _, own := range s.own {
		for _, sub := range own.All() {
			all = append(all, sub)
		}
	}
	return all
}

// Add adds a subscription, unless the client has it already.
func (s *Subscriptions) Add(sub *Subscription) {
	s.IsChanged = s.IsChanged || sub.Kind != Monitor
	if s.own[sub.Kind].Get(sub.Name) != nil {
		return
	}
	s.own[sub.Kind].Set(sub.Name, sub)
	s.New = append(s.New, sub)
	s.newBytes += subscriberSetBytes(sub.Kind, sub.Name)
	s.Bytes += len(sub.Name) + SubscriptionBytes
}

// Remove removes a subscription and returns it; nil: the client does not have it.
func (s *Subscriptions) Remove(k Kind, name string) *Subscription {
	sub := s.own[k].Get(name)
	if sub != nil {
		s.own[k].Delete(name)
		s.Bytes -= len(name) + SubscriptionBytes
		s.setBytes -= sub.setBytes
		s.IsChanged = true
	}
	return sub
}

// RemoveAll removes all subscriptions and returns them.
func (s *Subscriptions) RemoveAll() []*Subscription {
	all := s.All()
	*s = Subscriptions{IsChanged: s.IsChanged || s.Counts().IsSubscribed()}
	return all
}
