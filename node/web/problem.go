package web

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"redoubt/resp"
)

// problem is the body of all error responses of the API.
type problem struct {
	status int
	// Code is the RESP error code if the error comes from the keyspace (CLUSTERDOWN, WRONGTYPE, …).
	// Otherwise it is a code of this package.
	Code    string `json:"code"`
	Message string `json:"message"`
	// Executed is "no", or "unknown" if the request may have had an effect. It is "" for requests that
	// change nothing.
	Executed string `json:"executed,omitempty"`
	// First is the position after a gap, where a reader of changes can continue.
	First string `json:"first,omitempty"`
	// Ticket confirms a command that may change something.
	Ticket string `json:"ticket,omitempty"`
	// Repeated: the ticket of an edit was not new, and the refusal says nothing about an earlier attempt.
	Repeated bool `json:"repeated,omitempty"`
}

const (
	executedNo      = "no"
	executedUnknown = "unknown"
)

// handler serves a path of the API. If it returns a problem, that is the response.
type handler func(http.ResponseWriter, *http.Request) *problem

func (h handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p := h(w, r)
	if p == nil {
		return
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead && p.Executed == "" {
		p.Executed = executedNo
	}
	switch p.status {
	case http.StatusServiceUnavailable, http.StatusTooManyRequests:
		w.Header().Set("Retry-After", "1")
	case http.StatusUnauthorized:
		// Only Bearer: a browser would store a Basic password and send it by itself with later requests.
		w.Header().Set("WWW-Authenticate", `Bearer realm="redoubt"`)
	}
	respond(w, p.status, "application/json", encoded(json.Marshal(p)))
}

// newProblem shortens its arguments, because they may come from the request. Quotes and JSON make a text up to six
// times as long.
func newProblem(status int, code, format string, args ...any) *problem {
	for i, arg := range args {
		switch arg := arg.(type) {
		case string:
			args[i] = shortened(arg)
		case error:
			args[i] = shortened(arg.Error())
		}
	}
	return &problem{status: status, Code: code, Message: fmt.Sprintf(format, args...)}
}

func shortened(text string) string {
	const maxBytes = 512
	if len(text) > maxBytes {
		return text[:maxBytes] + "…"
	}
	return text
}

func badRequest(format string, args ...any) *problem {
	return newProblem(http.StatusBadRequest, "BADREQUEST", format, args...)
}

func unavailable(code, format string, args ...any) *problem {
	return newProblem(http.StatusServiceUnavailable, code, format, args...)
}

func preconditionFailed(why string) *problem {
	return newProblem(http.StatusPreconditionFailed, "PRECONDITION", "%s", why)
}

func noSuchKey() *problem { return newProblem(http.StatusNotFound, "NOTFOUND", "there is no such key") }

// statusOf returns the HTTP status for the code of an error reply. Codes that are not listed mean
// that the request was invalid.
func statusOf(code string) int {
	if resp.ErrorReply(code).IsTemporary() {
		return http.StatusServiceUnavailable
	}
	switch code {
	case "BUSY", "READONLY", "MOVED":
		return http.StatusServiceUnavailable
	case "UNCERTAIN", "FORGOTTEN":
		return http.StatusGatewayTimeout
	case "OOM", "MISCONF":
		return http.StatusInsufficientStorage
	case "NOPERM":
		return http.StatusForbidden
	case "NOAUTH":
		return http.StatusUnauthorized
	case "WRONGTYPE":
		return http.StatusConflict
	}
	return http.StatusBadRequest
}

// fromError turns an error reply into a problem. err must be a resp.ErrorReply or nil.
func fromError(err error) *problem {
	if err == nil {
		return nil
	}
	e := err.(resp.ErrorReply)
	p := &problem{status: statusOf(e.Code()), Code: e.Code(), Executed: executedNo}
	_, p.Message, _ = strings.Cut(shortened(string(e)), " ")
	switch string(e) {
	case resp.ErrStringTooLong, resp.ErrEntryTooLarge:
		p.status = http.StatusRequestEntityTooLarge
	}
	if p.status == http.StatusGatewayTimeout {
		p.Executed = executedUnknown
	}
	return p
}
