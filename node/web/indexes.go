package web

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"

	"redoubt/resp"
)

const (
	// pageHits is the number of documents on a page of a query.
	pageHits = 20
	// maxQuerySteps is about a second of work. The reply of such a query has only the keys of one page.
	maxQuerySteps = 10_000_000
	// A hit shows the beginning of its first fields.
	hitFields, hitFieldBytes = 20, 512
)

// indexPage is the response of /v1/indexes.
type indexPage struct {
	Indexes []foundIndex `json:"indexes"`
	Next    string       `json:"next,omitempty"` // the cursor of the next page
}

// foundIndex has only a name if the user may not run FT.INFO.
type foundIndex struct {
	Name      *preview     `json:"name"`
	Documents *int64       `json:"documents,omitempty"`
	Failures  int64        `json:"failures,omitempty"`
	Backfill  *float64     `json:"backfill,omitempty"` // the share of the keys that a running one has seen
	Fields    []indexField `json:"fields,omitempty"`
}

type indexField struct {
	Name *preview `json:"name"` // as in a query
	Type string   `json:"type"`
}

// queryPage is the response of /v1/query.
type queryPage struct {
	Total int64  `json:"total"`
	Hits  []hit  `json:"hits"`
	Next  string `json:"next,omitempty"`
}

// hit lacks its fields if they are large, or if the user may not run the command that reads them.
type hit struct {
	foundKey
	Fields []*preview `json:"fields,omitempty"` // name, value, name, …; a JSON document has the one field $
	Cut    bool       `json:"cut,omitempty"`    // the document has more fields
}

// serveIndexes handles GET /v1/indexes.
func (s *Server) serveIndexes(w http.ResponseWriter, r *http.Request) *problem {
	q, query, p := s.authorizeQuery(r, "cursor")
	if p != nil {
		return p
	}
	page := indexPage{Indexes: []foundIndex{}}
	text, p := s.withView(w, r, q, &page, func(v *view) *problem { return v.readIndexes(&page, query["cursor"]) })
	if p == nil {
		s.writePage(w, r, text)
	}
	return p
}

// serveQuery handles GET /v1/query.
func (s *Server) serveQuery(w http.ResponseWriter, r *http.Request) *problem {
	q, query, p := s.authorizeQuery(r, "index", "query", "cursor")
	if p != nil {
		return p
	}
	page := queryPage{Hits: []hit{}}
	text, p := s.withView(w, r, q, &page, func(v *view) *problem {
		return v.query(&page, query["index"], cmp.Or(query["query"], "*"), query["cursor"])
	})
	if p == nil {
		s.writePage(w, r, text)
	}
	return p
}

func parseOffset(cursor string) (int, *problem) {
	offset, err := strconv.ParseUint(cmp.Or(cursor, "0"), 10, 30)
	if err != nil {
		return 0, badRequest("cursor: %q is not a position", cursor)
	}
	return int(offset), nil
}

func (v *view) readIndexes(page *indexPage, cursor string) *problem {
	offset, p := parseOffset(cursor)
	if p != nil {
		return p
	}
	names, p := v.read(maxPageSteps, v.commandOf("FT._LIST"))
	for i := offset; i < len(names.Array); i++ {
		if len(page.Indexes) == pageItems || v.isFull() {
			page.Next = strconv.Itoa(i)
			break
		}
		page.Indexes = append(page.Indexes, v.describeIndex(names.Array[i].Str))
	}
	return p
}

func (v *view) describeIndex(name string) foundIndex {
	found := foundIndex{Name: v.preview(name, previewBytes)}
	reply, p := v.read(maxItemSteps, v.commandOf("FT.INFO", name))
	if p != nil {
		return found
	}
	info := byName(reply.Array)
	found.Documents, found.Failures = new(info["num_docs"].Int), info["hash_indexing_failures"].Int
	if info["indexing"].Int != 0 {
		share, _ := strconv.ParseFloat(info["percent_indexed"].Str, 64) // it is a number
		found.Backfill = &share
	}
	attributes := info["attributes"].Array
	for _, attribute := range attributes[:min(len(attributes), pageItems)] {
		field := byName(attribute.Array)
		name := v.preview(field["attribute"].Str, hitFieldBytes)
		found.Fields = append(found.Fields, indexField{name, field["type"].Str})
	}
	return found
}

// byName converts a reply of names and values. It ignores a last name without a value.
func byName(pairs []resp.Value) map[string]resp.Value {
	values := map[string]resp.Value{}
	for i := 0; i+1 < len(pairs); i += 2 {
		values[pairs[i].Str] = pairs[i+1]
	}
	return values
}

// query reads each document with its own command, so that a large one does not hide the others.
func (v *view) query(page *queryPage, index, query, cursor string) *problem {
	offset, p := parseOffset(cursor)
	if p != nil {
		return p
	}
	reply, p := v.read(maxQuerySteps, v.commandOf(
		"FT.SEARCH", index, query, "NOCONTENT", "LIMIT", strconv.Itoa(offset), strconv.Itoa(pageHits), "DIALECT", "2"))
	switch {
	case p != nil && p.status == http.StatusBadRequest && p.Code != "ERR": // most errors of search have no code
		return badRequest("%s %s", p.Code, p.Message)
	case p != nil:
		return p
	}
	page.Total = reply.Array[0].Int
	for _, key := range reply.Array[1:] {
		page.Hits = append(page.Hits, v.describeHit(key.Str))
	}
	if end := offset + pageHits; int64(end) < page.Total {
		page.Next = strconv.Itoa(end)
	}
	return nil
}

func (v *view) describeHit(key string) hit {
	h := hit{foundKey: v.describe(key)}
	fields := v.readDocument(key, h.Type)
	for pair := range slices.Chunk(fields[:min(len(fields), 2*hitFields)], 2) {
		h.Fields = append(h.Fields, v.preview(pair[0].Str, hitFieldBytes), v.preview(pair[1].Str, hitFieldBytes))
	}
	h.Cut = len(h.Fields) < len(fields)
	return h
}

// readDocument returns names and values, or nil after an error.
func (v *view) readDocument(key, kind string) []resp.Value {
	if kind == "hash" {
		reply, _ := v.read(maxItemSteps, v.commandOf("HGETALL", key))
		return reply.Array
	}
	text, p := v.read(maxItemSteps, v.commandOf("JSON.GET", key))
	if p != nil {
		return nil
	}
	return []resp.Value{{Str: "$"}, text}
}
