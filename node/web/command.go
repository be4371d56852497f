package web

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/replica/memory"
	"redoubt/resp"
	"redoubt/server"
)

const (
	// maxCommandBytes limits the line of a command.
	maxCommandBytes = 64 << 10
	// maxReplyBytes is where a reply is cut. CLIENT LIST has that length with about 12,000 clients.
	maxReplyBytes = 4 << 20
)

// serveCommand handles POST /v1/command. The body is a line as for redis-cli, and the response is the reply in RESP2.
func (s *Server) serveCommand(w http.ResponseWriter, r *http.Request) *problem {
	// The ticket comes first. So no other error can hide that an earlier attempt has run the command.
	if s.mayBeRepeat(r) {
		return uncertain("the ticket was used before, or this node does not know it")
	}
	q, _, p := s.authorizeQuery(r)
	if p != nil {
		return p
	}
	c, p := s.readCommand(w, r)
	if p != nil {
		return p
	}
	requestBuffers := s.buffersOf(w, r)
	requestBuffers.Hold(cap(c.request))
	defer requestBuffers.Hold(0)
	if c.isAction {
		if p := s.authorizeChange(r); p != nil {
			return p
		}
		s.config.Log.Info("command requested over HTTP", // the arguments may be passwords
			"event", "action", "action", "command", "command", c.name, "client", r.RemoteAddr)
	}
	endTurn(r)
	allow(w, time.Now().Add(actionTimeout+bodyTimeout))
	ctx, cancel := context.WithTimeout(r.Context(), actionTimeout)
	defer cancel()
	conn := s.config.Server.StartCommand(ctx, server.SingleCommand{
		User: q.user, DB: q.db, From: remoteAddr(r), Request: c.request,
	})
	buffers := s.buffersOf(w, r)
	defer buffers.Hold(0)
	reply, err := s.readReply(conn, buffers)
	if err != nil {
		return uncertain("the command got no reply")
	}
	cancel() // frees the rest of a long reply
	writeReply(w, reply)
	return nil
}

// parsedCommand has no list of arguments, because that may take twelve times the memory of the line.
type parsedCommand struct {
	name     string
	isAction bool
	request  []byte // in RESP
}

// readCommand parses one line at a time, so that all do not count on the same room.
func (s *Server) readCommand(w http.ResponseWriter, r *http.Request) (*parsedCommand, *problem) {
	body := s.bodyOf(w, r, maxCommandBytes)
	defer body.release() // the command needs a permit of its own
	line, p := body.all(newProblem(http.StatusRequestEntityTooLarge, codeTooLarge,
		"a command has at most %d bytes", maxCommandBytes))
	if p != nil {
		return nil, p
	}
	if bytes.ContainsAny(bytes.TrimSpace(line), "\r\n") { // the second line would become arguments of the first
		return nil, badRequest(`there are several lines: run one command at a time, and write a line break as "\n"`)
	}
	s.encoding.Lock()
	defer s.encoding.Unlock()
	if !s.hasRoomToParse(line) {
		return nil, fromError(resp.ErrorReply(resp.ErrNoMemoryNow))
	}
	args, ok := resp.SplitWords(line)
	if !ok || len(args) == 0 {
		return nil, badRequest("the command is empty, or its quotes are wrong")
	}
	spec, errText := registry.Commands.Resolve(args)
	if spec == nil {
		return nil, fromError(resp.ErrorReply(errText))
	}
	if spec.NeedsConnection || fsm.MayWait(spec, args) {
		name := strings.ToUpper(strings.ReplaceAll(spec.Name, "|", " "))
		return nil, badRequest("%s needs a connection that stays open", name)
	}
	return &parsedCommand{spec.Name, !onlyReads(spec, args), resp.AppendCommand(nil, args...)}, nil
}

// hasRoomToParse asks the heap for the lists of the arguments, here and in the server. It does not wait, because all
// other commands would wait behind this one.
func (s *Server) hasRoomToParse(line []byte) bool {
	const lists = 3
	listBytes := lists * fsm.ArgumentBytes * (1 + bytes.Count(line, []byte(" ")))
	heap := s.config.Server.Heap()
	return listBytes < memory.LongBytes || heap.HasRoom(listBytes+int(heap.Plan().GarbageBytes()/2))
}

// onlyReads reports whether a command is known to change nothing. All others are actions.
func onlyReads(spec *command.Spec, args [][]byte) bool {
	switch {
	case strings.HasSuffix(spec.Name, "|kill"): // for scripts and functions, these are reads
		return false
	case spec.Class != command.Session:
		return spec.Class == command.Read
	case spec.Name == "redoubt|member":
		return command.OptionIs(args[2], "list")
	}
	return spec.OnlyReports || spec.Flags&(command.FlagAdmin|command.FlagWrite) == 0
}

// authorizeChange has the checks of an edit. The first request only gets a ticket, so that the page can ask its user.
func (s *Server) authorizeChange(r *http.Request) *problem {
	if s.actions() == "off" {
		return actionsOff()
	}
	if r.Header.Get(ticketHeader) != "" { // serveCommand has checked it
		return s.authorizeOperator(r, "command", r.Header.Get(tokenHeader))
	}
	p := newProblem(http.StatusPreconditionRequired, "CONFIRM",
		"the command may change something: send it again with the header %s", ticketHeader)
	p.Ticket = s.tickets.issue()
	return p
}

// readReply returns a reply, or its beginning if it is long or the memory is short.
func (s *Server) readReply(conn io.Reader, buffers *server.Buffers) ([]byte, error) {
	var reply []byte
	for len(reply) < maxReplyBytes {
		if len(reply) == cap(reply) {
			bytes := max(2*len(reply), 4<<10)
			buffers.Hold(bytes)
			if buffers.IsClosed() || bytes > pageBytes && !s.config.Server.Heap().AwaitRoom(bytes, nil) {
				return reply, nil
			}
			reply = append(make([]byte, 0, bytes), reply...)
		}
		n, err := conn.Read(reply[len(reply):cap(reply)])
		if err != nil {
			return nil, err
		}
		reply = reply[:len(reply)+n]
		if first, _, isComplete := resp.CutReply(reply); isComplete {
			return first, nil
		}
	}
	return reply, nil
}

// writeReply sends RESP. The browser decodes it, because a decoded reply may take forty times the memory.
func writeReply(w http.ResponseWriter, reply []byte) {
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Cache-Control", "no-store")
	_, _ = w.Write(reply) // a client that has left needs no response
}

func uncertain(why string) *problem {
	return &problem{status: http.StatusGatewayTimeout, Code: "UNCERTAIN", Message: why, Executed: executedUnknown}
}
