package raft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

const (
	configVersion = 2

	outgoingFlag = 0x80 // in the byte of the role
)

// Append appends the encoding of c to dst:
//
//	version 1 | members n | n × (id, role 1, addr, peer address, incarnation 8 LE, replaces) | removed n | n × id
//
// Counts and string lengths are uvarints. The highest bit of the role is Outgoing.
func (c Configuration) Append(dst []byte) []byte {
	dst = append(dst, configVersion)
	dst = binary.AppendUvarint(dst, uint64(len(c.Members)))
	for _, m := range c.Members {
		dst = appendString(dst, string(m.ID))
		dst = append(dst, byte(m.Role)|byte(outgoingFlag*count(m.Outgoing)))
		dst = appendString(dst, m.Addr)
		dst = appendString(dst, m.PeerAddr)
		dst = binary.LittleEndian.AppendUint64(dst, m.Incarnation)
		dst = appendString(dst, string(m.Replaces))
	}
	dst = binary.AppendUvarint(dst, uint64(len(c.Removed)))
	for _, id := range c.Removed {
		dst = appendString(dst, string(id))
	}
	return dst
}

func appendString(dst []byte, s string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(s)))
	return append(dst, s...)
}

// DecodeConfiguration is the inverse of Append. It accepts only valid configurations. The
// result does not share memory with b.
func DecodeConfiguration(b []byte) (Configuration, error) {
	d := configDecoder{rest: b}
	if version := d.byte(); version != configVersion {
		return Configuration{}, fmt.Errorf("raft: configuration: format version %d", version)
	}
	var c Configuration
	for range d.count() {
		m := Member{ID: NodeID(d.string())}
		role := d.byte()
		m.Role, m.Outgoing = MemberRole(role&^outgoingFlag), role&outgoingFlag != 0
		m.Addr, m.PeerAddr, m.Incarnation = d.string(), d.string(), d.uint64()
		m.Replaces = NodeID(d.string())
		c.Members = append(c.Members, m)
	}
	for range d.count() {
		c.Removed = append(c.Removed, NodeID(d.string()))
	}
	if d.failed || len(d.rest) != 0 {
		return Configuration{}, errors.New("raft: configuration: cut short or too long")
	}
	if err := c.check(); err != nil {
		return Configuration{}, err
	}
	return c, nil
}

// check returns an error if c is invalid. An empty configuration is valid: a node has it before
// it joins a cluster.
func (c *Configuration) check() error {
	joint := c.Joint()
	for i, m := range c.Members {
		switch {
		case m.ID == "" || i > 0 && c.Members[i-1].ID >= m.ID:
			return fmt.Errorf("raft: configuration: member %q out of order", m.ID)
		case m.Role < Voter || m.Role > Leaving:
			return fmt.Errorf("raft: configuration: member %q has role %d", m.ID, m.Role)
		case m.Role == Leaving && !joint, m.Role == Joining && m.Outgoing:
			return fmt.Errorf("raft: configuration: member %q is %s, outgoing %v", m.ID, m.Role, m.Outgoing)
		case m.Replaces != "" && m.Role != Joining:
			return fmt.Errorf("raft: configuration: member %q is %s and replaces %q", m.ID, m.Role, m.Replaces)
		}
	}
	for i, id := range c.Removed {
		if id == "" || i > 0 && c.Removed[i-1] >= id {
			return fmt.Errorf("raft: configuration: removed id %q out of order", id)
		}
		if _, ok := c.member(id); ok {
			return fmt.Errorf("raft: configuration: %q is a member and removed", id)
		}
	}
	if len(c.Members) > 0 && c.size(incoming) == 0 {
		return errors.New("raft: configuration: no voter")
	}
	return nil
}

func (c *Configuration) member(id NodeID) (Member, bool) {
	for i := range c.Members { // called several times a turn; faster than a binary search for a few members
		if c.Members[i].ID == id {
			return c.Members[i], true
		}
	}
	return Member{}, false
}

// Addr returns the address for clients of a member, or "" if there is no such member.
func (c *Configuration) Addr(id NodeID) string {
	m, _ := c.member(id)
	return m.Addr
}

// Count returns the number of members with a role.
func (c *Configuration) Count(role MemberRole) (n int) {
	for _, m := range c.Members {
		if m.Role == role {
			n++
		}
	}
	return n
}

func (c Configuration) clone() Configuration {
	return Configuration{Members: slices.Clone(c.Members), Removed: slices.Clone(c.Removed)}
}

// configHistory holds all configurations from the one in force at the log's base to the latest
// one in the log, which is in force now (thesis §4.1).
type configHistory []placedConfig

type placedConfig struct {
	index      uint64
	config     Configuration
	totalBytes int // the memory of this one and of those before it
}

// What a decoded configuration takes in memory beyond its encoding.
const (
	memberOverheadBytes  = 128
	removedOverheadBytes = 24
)

func (h configHistory) latest() *Configuration { return &h[len(h)-1].config }
func (h configHistory) latestIndex() uint64    { return h[len(h)-1].index }

// from returns the configuration in force at index and all later ones.
func (h configHistory) from(index uint64) configHistory {
	i := len(h) - 1
	for i > 0 && h[i].index > index {
		i--
	}
	return h[i:]
}

func (h configHistory) at(index uint64) Configuration { return h.upTo(index).clone() }

// upTo returns the configuration in force at index.
func (h configHistory) upTo(index uint64) *Configuration { return &h.from(index)[0].config }

// note adds the configurations among entries, which were just appended to the log.
func (h configHistory) note(entries []Entry) configHistory {
	for i := range entries {
		if entries[i].Type != EntryConfig {
			continue
		}
		config, err := DecodeConfiguration(entries[i].Data)
		if err != nil {
			panic(fmt.Sprintf("raft: entry %d/t%d: %v", entries[i].Index, entries[i].Term, err))
		}
		overheadBytes := len(config.Members)*memberOverheadBytes + len(config.Removed)*removedOverheadBytes
		totalBytes := h[len(h)-1].totalBytes + len(entries[i].Data) + overheadBytes
		h = append(h, placedConfig{entries[i].Index, config, totalBytes})
	}
	return h
}

// truncate removes the configurations of entry index and later ones.
func (h configHistory) truncate(index uint64) configHistory {
	for len(h) > 1 && h[len(h)-1].index >= index {
		h = h[:len(h)-1]
	}
	return h
}

// compact removes the configurations that are no longer in force at base.
func (h configHistory) compact(base uint64) configHistory {
	for len(h) > 1 && h[1].index <= base {
		h[0] = placedConfig{} // the array stays
		h = h[1:]
	}
	return h
}
