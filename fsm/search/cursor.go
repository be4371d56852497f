package search

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"

	"redoubt/fsm/datatype"
	"redoubt/fsm/search/index"
	"redoubt/fsm/search/schema"
	"redoubt/resp"
)

// The state knows no cursor: FT.AGGREGATE always replies the cursor 0. The node of the client keeps that reply, and
// cuts it into pages.
//
// The node may ask for keys instead, with ForKeys. It then gets the keys of the rows in their order, and later asks
// for the rows of some of them, with ForPage. That repeats the query for these documents alone. So a document is left
// out if it was deleted meanwhile, or matches no longer. IDs would be cheaper, but they do not outlast a backfill.
//
// An origin stands before the keys, and each page brings it back. So a page has the same index and dialect, even if an
// alias or a setting has changed.

// DefaultPageRows is the COUNT of a cursor that names none.
const DefaultPageRows = 1000

// CursorOptions are those of WITHCURSOR.
type CursorOptions struct {
	IsWanted  bool
	Count     int // rows of a page; 0: the default
	MaxIdleMs int // 0: the default
}

// CursorOptionsOf returns those of an FT.AGGREGATE. They are zero if an argument is wrong.
func CursorOptionsOf(args [][]byte) (o CursorOptions) {
	_ = schema.Try(func(c schema.Context) { // the execution replies the error
		for a := (&schema.Args{Context: c, Rest: args[3:]}); a.HasMore(); {
			switch {
			case o.parse(a):
			case a.OneOf("LOAD", "GROUPBY", "SORTBY", "PARAMS", "INKEYS", "INFIELDS") != "":
				if !a.Option("*") {
					a.List("")
				}
			case a.Option("REDUCE"):
				a.Next("")
				a.List("")
			default:
				a.OneOf("APPLY", "FILTER", "AS")
				a.Next("")
			}
		}
	})
	return o
}

// parse returns false if the next argument is not WITHCURSOR.
func (o *CursorOptions) parse(a *schema.Args) bool {
	if !a.Option("WITHCURSOR") {
		return false
	}
	o.IsWanted = true
	for {
		switch {
		case a.Option("COUNT"):
			o.Count = a.Int("COUNT", 1, math.MaxInt32)
		case a.Option("MAXIDLE"):
			o.MaxIdleMs = a.Int("MAXIDLE", 1, math.MaxInt32)
		default:
			return true
		}
	}
}

// These options stand right after the query. They give no right that the command lacks without them.
const keysOption, originOption, pageOption = "_KEYS", "_ORIGIN", "_PAGE"

// ForKeys returns an FT.AGGREGATE WITHCURSOR whose reply may have a key in the place of each row.
func ForKeys(args [][]byte) [][]byte {
	return slices.Concat(args[:3], [][]byte{[]byte(keysOption)}, args[3:])
}

// ForPage returns the FT.AGGREGATE that replies the rows for some keys of the reply to ForKeys.
func ForPage(args [][]byte, origin []byte, keys [][]byte) [][]byte {
	options := [][]byte{[]byte(originOption), origin, []byte(pageOption), strconv.AppendInt(nil, int64(len(keys)), 10)}
	return slices.Concat(args[:3], options, keys, args[3:])
}

// origin returns the digit of the dialect, the scope, and the name of the index.
func (r *request) origin() []byte {
	return slices.Concat([]byte(strconv.Itoa(r.options.Dialect)), scopeOf(r, r.definition), []byte(r.definition.Name))
}

// scopeOf returns a hash of what says which documents an index has.
func scopeOf(c Call, d *schema.Definition) []byte {
	c.Allocate(d.ArgumentBytes())
	scope := fmt.Appendf(nil, "%t %q %q", d.IsJSON, d.Prefixes, d.FilterText)
	return binary.BigEndian.AppendUint64(nil, c.Indexes().Space.Hash(scope))
}

// withOrigin returns a command on the index and with the dialect of an origin.
func withOrigin(c Call, origin []byte, options [][]byte) Call {
	const nameAt = 1 + 8
	c.RefuseIf(len(origin) < nameAt, resp.ErrSyntax)
	d := lookup(c, origin[nameAt:])
	isSame := d != nil && bytes.Equal(scopeOf(c, d), origin[1:nameAt])
	c.RefuseIf(!isSame, "The index was dropped while the cursor was idle")
	head := [][]byte{c.Args()[0], origin[nameAt:], c.Args()[2], []byte("DIALECT"), origin[:1]}
	return rewritten{c, slices.Concat(head, options)}
}

// cursorPart says what ForKeys or ForPage have added.
type cursorPart struct {
	mayReplyKeys bool
	keys         [][]byte // nil: it is no page
}

// cutCursorPart returns the command as the client has sent it.
func cutCursorPart(c Call) (_ Call, part cursorPart) {
	switch a := argsFrom(c, 3); a.OneOf(keysOption, originOption) {
	case keysOption:
		return rewritten{c, slices.Concat(c.Args()[:3], a.Rest)}, cursorPart{mayReplyKeys: true}
	case originOption:
		origin := a.Next(originOption)
		c.RefuseIf(!a.Option(pageOption), resp.ErrSyntax)
		part.keys = a.List(pageOption)
		return withOrigin(c, origin, a.Rest), part
	}
	return c, part
}

// isWorthPages reports whether there may be several pages, and whether the row of a document depends on no other.
func (r *aggregateRequest) isWorthPages() bool {
	rows := len(r.found.Hits)
	if r.lastSort != nil {
		rows = min(rows, r.lastSort.limit().count)
	}
	isAlone := r.columns == r.input && r.query.Nearest == nil && !r.hasScores
	return isAlone && r.cursor.IsWanted && rows > cmp.Or(r.cursor.Count, DefaultPageRows)
}

// runForKeys loads and computes only what decides about the rows and their order.
func (r *aggregateRequest) runForKeys() (reply func()) {
	const headerBytes = 24
	isUsed, last := map[int]bool{}, 0
	var pending []int
	for i, s := range r.stages {
		switch s := s.(type) {
		case *applyStage:
			pending = append(pending, s.expression.columns...)
			continue
		case *filterStage:
			pending = append(pending, s.expression.columns...)
		case *sortStage:
			pending = append(pending, s.columns...)
		}
		for _, column := range pending {
			isUsed[column] = true
		}
		pending, last = nil, i+1
	}
	r.stages, r.loadsAll = r.stages[:last], false
	r.sources = slices.DeleteFunc(r.sources, func(s source) bool { return !isUsed[s.column] })
	keys := [][]byte{r.origin()}
	r.run(len(r.found.Hits), r.hitsOf(r.found.Hits), func(last row) bool {
		keys = append(datatype.Grow(r, keys, 1, headerBytes), last.key)
		return true
	})
	return func() {
		r.Array(2)
		beginResults(r, r.total, len(keys), 1)
		for _, key := range keys {
			r.Bulk(key)
		}
		r.Int(0)
	}
}

// runPage keeps the order of the keys. SORTBY and LIMIT have done their work already.
func (r *aggregateRequest) runPage() (reply func()) {
	const entryBytes = 64
	r.stages = slices.DeleteFunc(r.stages, func(s stage) bool { return s == r.lastSort })
	idOf := map[string]index.ID{}
	for _, id := range r.found.Hits {
		r.Allocate(entryBytes)
		idOf[string(r.found.Key(id))] = id
	}
	var ids []index.ID
	for _, key := range r.part.keys {
		if id, isHit := idOf[string(key)]; isHit {
			ids = append(ids, id)
		}
	}
	return r.runOn(ids)
}
