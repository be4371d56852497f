package web

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"

	"redoubt/fsm"
	"redoubt/fsm/registry"
	"redoubt/resp"
)

// How much a page shows of a string, and of the name of a consumer group.
const (
	stringBytes    = 256 << 10
	groupNameBytes = 1 << 10
)

// valuePage is the response of /v1/value. Fields that the user may not read are missing.
type valuePage struct {
	Type   string  `json:"type"`
	Title  string  `json:"title,omitempty"` // of a registered type
	Size   *int64  `json:"size,omitempty"`  // the bytes of a string, or the number of items
	TTLMs  *int64  `json:"ttl_ms,omitempty"`
	Token  uint64  `json:"token,omitempty,string"` // the fencing token of a lock
	Items  []item  `json:"items"`
	Groups []group `json:"groups,omitempty"` // of a stream; the ETag does not cover them
	Next   string  `json:"next,omitempty"`   // the cursor of the next page
	Error  string  `json:"error,omitempty"`  // why the items are missing
}

// item is a string, or a part of a collection.
type item struct {
	Name   *preview   `json:"name,omitempty"`  // an index, a field, a member or an ID
	Value  *preview   `json:"value,omitempty"` // also a score
	TTLMs  *int64     `json:"ttl_ms,omitempty"`
	Fields []*preview `json:"fields,omitempty"` // of an entry of a stream: name, value, name, …
	Cut    bool       `json:"cut,omitempty"`    // the entry has more fields
}

// group is a consumer group, as in XINFO GROUPS.
type group struct {
	Name            *preview `json:"name"`
	Consumers       int64    `json:"consumers"`
	Pending         int64    `json:"pending"`
	Lag             *int64   `json:"lag"` // nil if deleted entries make it unknown
	LastDeliveredID string   `json:"last_delivered_id"`
}

// valueType says how a type is read.
type valueType struct {
	size  string   // the command for the size
	needs []string // the commands that read a page
	read  func(v *view, page *valuePage, cursor string) *problem
}

func valueTypeOf(name string) valueType {
	switch t := registry.Named(name); {
	case t != nil && t.Text != "":
		return valueType{needs: []string{t.Text}, read: (*view).readText}
	case t != nil:
		return valueType{needs: []string{t.Info}, read: (*view).readInfo}
	}
	return map[string]valueType{
		"string": {"STRLEN", []string{"GETRANGE"}, (*view).readString},
		"list":   {"LLEN", []string{"LRANGE"}, (*view).readList},
		"hash":   {"HLEN", []string{"HSCAN", "HGET"}, (*view).readHash},
		"set":    {"SCARD", []string{"SSCAN"}, (*view).readSet},
		"zset":   {"ZCARD", []string{"ZRANGE"}, (*view).readSortedSet},
		"stream": {"XLEN", []string{"XREVRANGE"}, (*view).readStream},
	}[name]
}

// titleOf returns what people call a registered type, and "" for other types.
func titleOf(name string) string {
	if t := registry.Named(name); t != nil {
		return t.Title
	}
	return ""
}

// serveValue handles GET /v1/value. A missing key has the type none, so that a reader can wait for it.
func (s *Server) serveValue(w http.ResponseWriter, r *http.Request) *problem {
	q, query, p := s.authorizeQuery(r, "key", "cursor")
	if p == nil {
		p = q.parseConditions(r.Header)
	}
	if p != nil {
		return p
	}
	var version []fsm.Watch
	page := valuePage{Items: []item{}}
	text, p := s.withView(w, r, q, &page, func(v *view) *problem {
		kind, p := v.read(maxItemSteps, q.command("TYPE"))
		if p != nil {
			return p
		}
		page.Type, page.Title = kind.Str, titleOf(kind.Str)
		t := valueTypeOf(page.Type)
		for _, name := range t.needs { // 304 needs the rights, too
			words := []string{name, string(q.key), "0", "0"}
			arity := registry.Commands.Lookup([]byte(name)).Arity
			if err := s.config.Server.May(q.user, words[:max(arity, -arity)]...); err != nil {
				return fromError(err)
			}
		}
		_, p = v.read(maxPageSteps, q.watch(&version))
		if p != nil || t.read == nil || q.unchanged(version) {
			return p
		}
		if t.size != "" {
			page.Size = v.number(q.command(t.size))
		}
		page.TTLMs = v.ttlMs(q.command("PEXPIRETIME"))
		p = t.read(v, &page, query["cursor"])
		if isTooLarge(p) { // the user can still delete the key
			page.Error, p = p.Message, nil
		}
		return p
	})
	if p != nil {
		return p
	}
	w.Header().Set("ETag", etagOf(version))
	if q.unchanged(version) {
		w.WriteHeader(http.StatusNotModified)
	} else {
		s.writePage(w, r, text)
	}
	return nil
}

func (v *view) readString(page *valuePage, _ string) *problem {
	text, p := v.read(maxItemSteps, v.command("GETRANGE", "0", strconv.Itoa(stringBytes)))
	page.Items = append(page.Items, item{Value: v.preview(text.Str, stringBytes)})
	page.Token = v.store.LockToken(v.db, v.key)
	return p
}

// readText shows a value of a registered type that is a text.
func (v *view) readText(page *valuePage, _ string) *problem {
	text, p := v.read(maxPageSteps, v.command(registry.Named(page.Type).Text))
	if p != nil {
		return p
	}
	page.Size = new(int64(len(text.Str)))
	page.Items = append(page.Items, item{Value: v.preview(text.Str, stringBytes)})
	return nil
}

// readInfo shows what a registered type says about a value.
func (v *view) readInfo(page *valuePage, _ string) *problem {
	reply, p := v.read(maxItemSteps, v.command(registry.Named(page.Type).Info))
	if reply.Type == ':' {
		reply.Array = []resp.Value{{Str: "length"}, reply}
	}
	for pair := range slices.Chunk(reply.Array, 2) {
		text := pair[1].Str
		if pair[1].Type == ':' {
			text = strconv.FormatInt(pair[1].Int, 10)
		}
		name, value := v.preview(pair[0].Str, previewBytes), v.preview(text, previewBytes)
		page.Items = append(page.Items, item{Name: name, Value: value})
	}
	return p
}

// omittedPreview stands for a name or a value that is too long to be read.
func omittedPreview() *preview { return &preview{Data: "", Cut: true} }

func (v *view) readList(page *valuePage, cursor string) *problem {
	return v.readByIndex(page, cursor, []string{"LRANGE"}, func(index string, reply []resp.Value) item {
		if reply == nil {
			return item{Name: &preview{Data: index}, Value: omittedPreview()}
		}
		return item{Name: &preview{Data: index}, Value: v.preview(reply[0].Str, previewBytes)}
	})
}

func (v *view) readSortedSet(page *valuePage, cursor string) *problem {
	return v.readByIndex(page, cursor, []string{"ZRANGE", "WITHSCORES"}, func(_ string, reply []resp.Value) item {
		if reply == nil {
			return item{Name: omittedPreview(), Value: omittedPreview()}
		}
		return item{Name: v.preview(reply[0].Str, previewBytes), Value: &preview{Data: reply[1].Str}}
	})
}

// readByIndex reads each item with its own command, so that a long one does not hide the others. convert
// gets nil for such an item.
func (v *view) readByIndex(
	page *valuePage, cursor string, command []string, convert func(string, []resp.Value) item,
) *problem {
	from, err := strconv.ParseUint(cmp.Or(cursor, "0"), 10, 62)
	if err != nil {
		return badRequest("cursor: %q is not an index", cursor)
	}
	for i := from; ; i++ {
		index := strconv.FormatUint(i, 10)
		reply, p := v.read(maxItemSteps, v.command(command[0], append([]string{index, index}, command[1:]...)...))
		switch {
		case !isTooLarge(p) && len(reply.Array) == 0:
			return p
		case len(page.Items) == pageItems || v.isFull():
			page.Next = index
			return nil
		}
		page.Items = append(page.Items, convert(index, reply.Array))
	}
}

func (v *view) readHash(page *valuePage, cursor string) *problem {
	reply, p := v.readMany("HSCAN", string(v.key), cmp.Or(cursor, "0"), "NOVALUES")
	if p != nil {
		return p
	}
	page.Next = nextCursor(reply.Array[0].Str)
	for _, field := range reply.Array[1].Array {
		it := item{Name: v.preview(field.Str, previewBytes), Value: omittedPreview()}
		if value, p := v.read(maxItemSteps, v.command("HGET", field.Str)); p == nil {
			it.Value = v.preview(value.Str, previewBytes)
		}
		it.TTLMs = v.ttlMs(v.command("HPEXPIRETIME", "FIELDS", "1", field.Str))
		page.Items = append(page.Items, it)
	}
	return nil
}

func (v *view) readSet(page *valuePage, cursor string) *problem {
	reply, p := v.readMany("SSCAN", string(v.key), cmp.Or(cursor, "0"))
	if p != nil {
		return p
	}
	page.Next = nextCursor(reply.Array[0].Str)
	for _, member := range reply.Array[1].Array {
		page.Items = append(page.Items, item{Name: v.preview(member.Str, previewBytes)})
	}
	return nil
}

// readGroups returns the first groups of a stream, or nil if the user may not read them.
func (v *view) readGroups() (groups []group) {
	reply, _ := v.read(maxItemSteps, v.commandOf("XINFO", "GROUPS", string(v.key)))
	for _, pairs := range reply.Array[:min(len(reply.Array), pageItems)] {
		fields := byName(pairs.Array)
		g := group{
			Name: v.preview(fields["name"].Str, groupNameBytes), LastDeliveredID: fields["last-delivered-id"].Str,
			Consumers: fields["consumers"].Int, Pending: fields["pending"].Int,
		}
		if lag := fields["lag"]; !lag.Null {
			g.Lag = &lag.Int
		}
		groups = append(groups, g)
	}
	return groups
}

// readStream begins with the newest entry.
func (v *view) readStream(page *valuePage, cursor string) *problem {
	page.Groups = v.readGroups()
	reply, p := v.readMany("XREVRANGE", string(v.key), cmp.Or(cursor, "+"), "-")
	if p != nil || len(reply.Array) == 0 {
		return p
	}
	for _, entry := range reply.Array {
		id, fields := entry.Array[0].Str, entry.Array[1].Array
		it := item{Name: &preview{Data: id}}
		for i := 0; i < min(len(fields), 2*pageItems) && !v.isFull(); i += 2 {
			name, value := v.preview(fields[i].Str, previewBytes), v.preview(fields[i+1].Str, previewBytes)
			it.Fields = append(it.Fields, name, value)
		}
		it.Cut = len(it.Fields) < len(fields)
		page.Items, page.Next = append(page.Items, it), "("+id
		if v.isFull() {
			break
		}
	}
	nextOlder := v.command("XREVRANGE", page.Next, "-", "COUNT", "1")
	if older, p := v.read(maxItemSteps, nextOlder); p == nil && len(older.Array) == 0 {
		page.Next = ""
	}
	return nil
}
