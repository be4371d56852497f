package web

import (
	"bytes"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/fsm/registry"
	"redoubt/replica/batch"
	"redoubt/resp"
)

// keyRequest is a parsed request for a key, without the body.
type keyRequest struct {
	user   uint64
	key    []byte
	db     int
	method string
	reads  batch.Consistency
	ttl    string // options of SET: "PX 1500", "KEEPTTL" or ""

	// Conditions; at most one of the first three for a write.
	mustNotExist bool   // If-None-Match: *
	mustExist    bool   // If-Match: *
	match        uint64 // the version in If-Match: "…"; 0 = none
	noneMatch    string // If-None-Match of a read
}

func (q *keyRequest) writes() bool { return q.method != http.MethodGet && q.method != http.MethodHead }

func (q *keyRequest) deletes() bool { return q.method == http.MethodDelete }

// parseKeyRequest decodes the exact key. It may be empty and may contain slashes and zero bytes.
func (s *Server) parseKeyRequest(r *http.Request, escapedKey string) (*keyRequest, *problem) {
	key, err := url.PathUnescape(escapedKey)
	if err != nil {
		return nil, badRequest("invalid percent-encoding of the key: %v", err)
	}
	q := &keyRequest{key: []byte(key), method: r.Method}
	query, p := parameters(r)
	for name, value := range query {
		switch {
		case p != nil:
		case name == "db":
			q.db, p = s.parseDB(value)
		case name == "ttl" && q.method == http.MethodPut:
			q.ttl, p = parseTTL(value)
		case name != "consistency" || q.writes():
			p = badRequest("%s has no parameter %q", q.method, name)
		case value == "linearizable":
			q.reads = batch.ReadsLinearizable
		case value == "local":
			q.reads = batch.ReadsLocal
		default:
			p = badRequest("consistency: %q is neither linearizable nor local", value)
		}
	}
	if p != nil {
		return nil, p
	}
	if r.Header.Get("Content-Range") != "" {
		return nil, badRequest("Content-Range is not supported: a value can only be written as a whole")
	}
	return q, q.parseConditions(r.Header)
}

// parseTTL accepts seconds, possibly with decimals, or "keep". It returns options of SET.
func parseTTL(value string) (words string, p *problem) {
	if value == "keep" {
		return "KEEPTTL", nil
	}
	const maxSeconds = 1e12 // 31,000 years
	seconds, err := strconv.ParseFloat(value, 64)
	ms := math.Round(seconds * 1000)
	if err != nil || !(ms >= 1) || seconds > maxSeconds {
		return "", badRequest("ttl: %q is neither a number of seconds above 0 nor \"keep\"", value)
	}
	return fmt.Sprintf("PX %.0f", ms), nil
}

// parseConditions reads If-Match and If-None-Match.
func (q *keyRequest) parseConditions(h http.Header) *problem {
	match, noneMatch := strings.TrimSpace(h.Get("If-Match")), strings.TrimSpace(h.Get("If-None-Match"))
	switch {
	case len(h.Values("If-Match")) > 1 || len(h.Values("If-None-Match")) > 1:
		return badRequest("a condition is given twice")
	case !q.writes():
		if match != "" {
			return badRequest("If-Match is for PUT and DELETE")
		}
		q.noneMatch = noneMatch
	case match != "" && noneMatch != "":
		return badRequest("If-Match and If-None-Match cannot be combined")
	case noneMatch == "*" && !q.deletes():
		q.mustNotExist = true
	case noneMatch != "":
		return badRequest("If-None-Match: %s is not supported for %s", noneMatch, q.method)
	case match == "*":
		q.mustExist = true
	case strings.Contains(match, ","):
		return badRequest("only one ETag is allowed in If-Match")
	case match != "":
		version, ok := parseETag(match)
		if !ok {
			return preconditionFailed("If-Match does not contain the ETag of a key: " + match)
		}
		q.match = version
	}
	return nil
}

// set returns the SET of this request.
func (q *keyRequest) set(value []byte) fsm.Command {
	c := q.command("SET")
	c.Args = append(append(c.Args, value), bytes.Fields([]byte(q.ttl))...)
	switch {
	case q.mustNotExist:
		c.Args = append(c.Args, []byte("NX"))
	case q.mustExist:
		c.Args = append(c.Args, []byte("XX"))
	}
	return c
}

// command returns the command NAME KEY ARGS….
func (q *keyRequest) command(name string, args ...string) fsm.Command {
	return q.commandOf(append([]string{name, string(q.key)}, args...)...)
}

// commandOf returns a command of the user in the database of the request.
func (q *keyRequest) commandOf(words ...string) fsm.Command {
	c := fsm.Command{User: q.user, DB: q.db, Proto: 2}
	for _, word := range words {
		c.Args = append(c.Args, []byte(word))
	}
	c.Spec = registry.Commands.LookupArgs(c.Args)
	return c
}

// watch returns WATCH KEY, which puts the version of the key into v. It runs with the rights of the node:
// a user who may read or write the key may also see its version.
func (q *keyRequest) watch(v *[]fsm.Watch) fsm.Command {
	c := q.command("WATCH")
	c.User, c.Watched = acl.Node, v
	return c
}

// guarded makes a write depend on If-Match: "…". The result is a transaction that watches the key at the
// version of the ETag. It is one log entry, so that comparing and writing are atomic.
func (q *keyRequest) guarded(write fsm.Command) fsm.Command {
	if q.match == 0 {
		return write
	}
	return fsm.Command{Proto: 2, Exec: &fsm.Exec{
		Watches:  []fsm.Watch{{DB: q.db, Key: q.key, Version: q.match}},
		Commands: []fsm.Command{write},
	}}
}

// outcome converts the reply to a guarded write. It returns nil on success.
func (q *keyRequest) outcome(v resp.Value) *problem {
	if v.Type == '*' {
		if v.Null {
			return preconditionFailed("the key is not at the version of If-Match")
		}
		v = v.Array[0]
	}
	switch err := v.Err(); {
	case err != nil:
		return fromError(err)
	case q.mustNotExist && v.Null:
		return preconditionFailed("the key exists")
	case q.mustExist && (v.Null || q.deletes() && v.Int == 0):
		return preconditionFailed("there is no such key")
	case q.deletes() && v.Int == 0:
		return noSuchKey()
	}
	return nil
}

// unchanged reports whether If-None-Match of a read contains the current version.
func (q *keyRequest) unchanged(version []fsm.Watch) bool {
	etag := etagOf(version)
	for tag := range strings.SplitSeq(q.noneMatch, ",") {
		if tag := strings.TrimPrefix(strings.TrimSpace(tag), "W/"); tag == etag || tag == "*" {
			return true
		}
	}
	return false
}

// An ETag is the version that WATCH compares. It changes with each change of the key and is the same on
// all nodes. It does not change with restarts and snapshots. It is 0 if the key does not exist.

func etagOf(version []fsm.Watch) string {
	return `"` + strconv.FormatUint(version[0].Version, 16) + `"`
}

// parseETag only accepts results of etagOf for keys that exist.
func parseETag(tag string) (version uint64, ok bool) {
	version, err := strconv.ParseUint(strings.Trim(tag, `"`), 16, 64)
	ok = err == nil && version != 0 && etagOf([]fsm.Watch{{Version: version}}) == tag
	return version, ok
}
