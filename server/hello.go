package server

import (
	"bytes"

	"redoubt/fsm/script"
	"redoubt/resp"
	"redoubt/server/stats"
)

const compatibleVersion = script.RedisVersion

// greeting has the arguments of HELLO [version [AUTH user password] [SETNAME name]].
type greeting struct {
	proto            int
	user, pass, name []byte // nil = not given
}

// parseHello reads the arguments of HELLO. proto is the current version of the protocol.
func parseHello(args [][]byte, proto int) (h greeting, errText string) {
	h.proto = proto
	if len(args) > 1 {
		n, ok := resp.ParseInt(args[1])
		switch {
		case !ok:
			return h, resp.ErrProtoNotInteger
		case n != 2 && n != 3:
			return h, resp.ErrNoProto
		}
		h.proto = int(n)
	}
	for i := 2; i < len(args); {
		more := len(args) - 1 - i
		switch {
		case isWord(args[i], "auth") && more >= 2:
			h.user, h.pass = args[i+1], args[i+2]
			i += 3
		case isWord(args[i], "setname") && more >= 1:
			h.name = args[i+1]
			if !validName(h.name) {
				return h, resp.ErrClientName
			}
			i += 2
		default:
			return h, resp.HelloSyntax(args[i])
		}
	}
	return h, ""
}

func hello(c *conn, args [][]byte, dst []byte) []byte {
	h, errText := parseHello(args, c.proto)
	if errText == "" && h.user != nil {
		errText = c.logIn(args[0], h.user, h.pass)
	}
	switch {
	case errText != "":
		return resp.AppendError(dst, errText)
	case !c.isLoggedIn():
		return resp.AppendError(dst, resp.ErrHelloNoAuth)
	}
	if h.name != nil {
		c.name = bytes.Clone(h.name)
	}
	c.proto = h.proto
	return c.appendHello(dst)
}

func (c *conn) appendHello(dst []byte) []byte {
	role := "replica"
	if stats.SaysMaster(c.server.node.Recent(), c.forCluster) {
		role = "master"
	}
	return resp.AppendAny(dst, c.proto, resp.Map{
		"server", "redis", "version", compatibleVersion, "proto", c.proto, "id", c.id,
		"mode", stats.Mode(c.forCluster), "role", role, "modules", []any{},
	})
}
