package server

import (
	"bytes"
	"math/rand/v2"

	"redoubt/resp"
)

func clientHandlers() []row {
	return []row{
		{name: "client|id", handle: clientID, quick: true, local: true},
		{name: "client|getname", handle: clientGetName, quick: true, local: true},
		{name: "client|setname", handle: clientSetName, quick: true, local: true, greeting: true},
		{name: "client|setinfo", handle: clientSetInfo, quick: true, local: true, greeting: true},
		{name: "client|list", handle: clientList, barrier: true, report: true},
		{name: "client|info", handle: clientInfo, barrier: true, local: true},
		{name: "client|kill", handle: clientKill, barrier: true, costly: true},
		{name: "client|reply", handle: clientReply, barrier: true, quick: true, local: true},
		{name: "client|pause", handle: clientPause, barrier: true},
		{name: "client|unpause", handle: clientUnpause, barrier: true},
		{name: "client|unblock", handle: clientUnblock, barrier: true, costly: true},
		{name: "client|no-evict", handle: clientNoEvict},
		{name: "client|maint_notifications", handle: clientMaintNotifications, quick: true, local: true, greeting: true},
		{name: "client|no-touch", handle: clientNoTouch, local: true},
		{name: "client|getredir", handle: clientGetRedir, local: true},
		{name: "client|trackinginfo", handle: clientTrackingInfo, local: true},
		{name: "client|tracking", sometimesConfirmed: true, handle: clientTracking, barrier: true, listens: true},
		{name: "client|caching", handle: clientCaching, quick: true, local: true},
	}
}

func clientID(c *conn, _ [][]byte, dst []byte) []byte { return resp.AppendInt(dst, c.id) }

func clientGetName(c *conn, _ [][]byte, dst []byte) []byte {
	if len(c.name) == 0 {
		return resp.AppendNull(dst, c.proto)
	}
	return c.appendReport(dst, c.name)
}

func clientSetName(c *conn, args [][]byte, dst []byte) []byte {
	if !validName(args[2]) {
		return resp.AppendError(dst, resp.ErrClientName)
	}
	c.name = bytes.Clone(args[2])
	return resp.AppendOK(dst)
}

// validName reports whether a name can appear in a line of CLIENT LIST.
func validName(name []byte) bool {
	for _, b := range name {
		if b < '!' || b > '~' {
			return false
		}
	}
	return true
}

func clientSetInfo(c *conn, args [][]byte, dst []byte) []byte {
	var field *[]byte
	switch {
	case isWord(args[2], "lib-name"):
		field = &c.libName
	case isWord(args[2], "lib-ver"):
		field = &c.libVersion
	default:
		return resp.AppendError(dst, "ERR Unrecognized option '"+string(args[2])+"'")
	}
	if !validName(args[3]) {
		return resp.AppendError(dst, "ERR "+string(args[2])+" cannot contain spaces, newlines or special characters.")
	}
	*field = bytes.Clone(args[3])
	return resp.AppendOK(dst)
}

func clientReply(c *conn, args [][]byte, dst []byte) []byte {
	switch {
	case isWord(args[2], "on"):
		c.replies = repliesOn
		return resp.AppendOK(dst)
	case isWord(args[2], "off"):
		c.replies = repliesOff
	case isWord(args[2], "skip"):
		c.replies.skip()
	default:
		return resp.AppendError(dst, resp.ErrSyntax)
	}
	return dst
}

func clientNoEvict(c *conn, args [][]byte, dst []byte) []byte {
	return onOff(&c.noEvict, args[2], dst)
}

func clientNoTouch(c *conn, args [][]byte, dst []byte) []byte {
	return onOff(&c.noTouch, args[2], dst)
}

// clientMaintNotifications accepts every type of endpoint. With an error, libraries would write a
// warning, or close the connection if the user has asked for the notifications.
func clientMaintNotifications(_ *conn, args [][]byte, dst []byte) []byte {
	if len(args) != 3 && (len(args) != 5 || !isWord(args[3], "moving-endpoint-type")) {
		return resp.AppendError(dst, resp.ErrSyntax)
	}
	return onOff(new(bool), args[2], dst)
}

func onOff(flag *bool, arg, dst []byte) []byte {
	on, ok := parseOnOff(arg)
	if !ok {
		return resp.AppendError(dst, resp.ErrSyntax)
	}
	*flag = on
	return resp.AppendOK(dst)
}

// The ID of a client must name only this client in the whole cluster, also after its node has restarted.
// A node gives out IDs before it has read its disk or reached another node. So each process counts up from
// a random number. After a billion connections at each of two processes, the chance that they have a
// common ID is 1 in 3 million.
//
// All IDs have 16 digits. They stay below 2^53, so JavaScript and Lua do not round them. The preview
// counts from 1, so its IDs differ too.
const (
	minClientID   = 1e15
	clientIDRange = 7e15
)

func firstClientID() int64 { return minClientID + rand.Int64N(clientIDRange) }

// hasIssued reports whether this process has given the ID to a client. That client may have left.
func (s *Server) hasIssued(id int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.firstID <= id && id < s.nextID
}
