package web

import (
	"cmp"
	"net/http"
	"time"

	"redoubt/fsm"
)

const (
	// pageKeys is the number of keys after which a search ends its page.
	pageKeys = 500
	// searchTime is the time after which a search returns what it has, even if that is nothing.
	searchTime = 100 * time.Millisecond
)

// searchPage is the response of /v1/search. Fields that the user may not read are missing.
type searchPage struct {
	Keys      []foundKey `json:"keys"`
	Next      string     `json:"next,omitempty"` // the cursor of the next page
	Total     *int64     `json:"total,omitempty"`
	Databases int        `json:"databases"`
	InUse     []database `json:"in_use,omitempty"` // the first databases that have keys
}

type database struct {
	DB   int `json:"db"`
	Keys int `json:"keys"`
}

type foundKey struct {
	Name    *preview `json:"name"`
	Type    string   `json:"type,omitempty"`
	Title   string   `json:"title,omitempty"` // of a registered type, in a search
	Version uint64   `json:"version,omitempty,string"`
}

// serveSearch handles GET /v1/search.
func (s *Server) serveSearch(w http.ResponseWriter, r *http.Request) *problem {
	q, query, p := s.authorizeQuery(r, "match", "cursor")
	if p != nil {
		return p
	}
	page := searchPage{Keys: []foundKey{}, Databases: s.config.Server.Settings().Databases}
	text, p := s.withView(w, r, q, &page, func(v *view) *problem {
		page.Total = v.number(v.commandOf("DBSIZE"))
		if page.Total != nil {
			page.InUse = s.databasesInUse(v)
		}
		return v.search(&page, cmp.Or(query["match"], "*"), cmp.Or(query["cursor"], "0"))
	})
	if p == nil {
		s.writePage(w, r, text)
	}
	return p
}

// databasesInUse omits those that the user may not select.
func (s *Server) databasesInUse(v *view) (inUse []database) {
	for _, d := range v.store.Stats().Databases {
		if len(inUse) < pageItems && s.config.Server.MayUse(v.user, d.DB) == nil {
			inUse = append(inUse, database{d.DB, d.Keys})
		}
	}
	return inUse
}

// search leaves out the keys that the user may not read, although SCAN has their names.
func (v *view) search(page *searchPage, pattern, cursor string) *problem {
	mayRead := v.server.config.Server.ReadableKeys(v.user)
	for end := time.Now().Add(searchTime); ; {
		reply, p := v.readMany("SCAN", cursor, "MATCH", pattern)
		switch {
		case isTooLarge(p) && page.Next != "":
			return nil // the next page has the error
		case isTooLarge(p):
			p.Message = "the next key is too long, or this pattern takes too long for it"
			return p
		case p != nil:
			return p
		}
		for _, name := range reply.Array[1].Array {
			if mayRead([]byte(name.Str)) {
				found := v.describe(name.Str)
				found.Title = titleOf(found.Type)
				page.Keys = append(page.Keys, found)
			}
		}
		cursor = reply.Array[0].Str
		page.Next = nextCursor(cursor)
		if page.Next == "" || len(page.Keys) >= pageKeys || v.isFull() || time.Now().After(end) {
			return nil
		}
	}
}

func (v *view) describe(name string) foundKey {
	found := foundKey{Name: v.preview(name, previewBytes)}
	if kind, p := v.read(maxItemSteps, v.commandOf("TYPE", name)); p == nil {
		found.Type = kind.Str
	}
	if found.Name.Cut {
		return found // WATCH has no limit of steps
	}
	var version []fsm.Watch
	watch := v.commandOf("WATCH", name)
	watch.Watched = &version
	if _, p := v.read(maxItemSteps, watch); p == nil {
		found.Version = version[0].Version
	}
	return found
}

// nextCursor converts a cursor of SCAN. It returns "" at the end.
func nextCursor(cursor string) string {
	if cursor == "0" {
		return ""
	}
	return cursor
}
