package resp

import (
	"errors"
	"time"
)

// Servers says how to reach a Redis, or the nodes of a cluster.
type Servers struct {
	Addrs       []string // HOST:PORT
	Credentials []Credential
	Timeout     time.Duration // as for Dial
}

// ErrorCode returns the first word of an error reply, or "" for other errors.
func ErrorCode(err error) string {
	reply, _ := errors.AsType[ErrorReply](err)
	return reply.Code()
}

// IsUnavailable reports whether a node has replied that it cannot serve a request at the moment.
func IsUnavailable(err error) bool {
	reply, _ := errors.AsType[ErrorReply](err)
	return reply.IsTemporary() || reply.Code() == "UNCERTAIN"
}
