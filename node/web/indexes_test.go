package web

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"
	"testing"
)

func TestIndexesAndQueriesHaveTheRightsOfTheirUser(t *testing.T) {
	t.Parallel()
	p := start(t, options{})
	p.lines(
		"FT.CREATE books PREFIX 1 book: SCHEMA title TEXT SORTABLE", "HSET book:1 title <b>Emma", "HSET book:2 title Ulysses",
		"FT.CREATE people ON JSON PREFIX 1 person: SCHEMA $.age AS age NUMERIC", `JSON.SET person:1 $ {"age":36}`,
	)
	rules := map[string]string{
		"all": "~* +@all", "reader": "~book:* +@all", "finder": "~* +ft._list +ft.search", "other": "~* +@all -@search",
		"nobody": "off",
	}
	const books = `{"name":{"data":"books"},"documents":2,"fields":[{"name":{"data":"title"},"type":"TEXT"}]}`
	versions := regexp.MustCompile(`,"version":"\d+"`)
	for _, test := range []struct{ user, uri, want string }{
		{"all", "/v1/indexes", `200 {"indexes":[` + books + `,{"name":{"data":"people"},"documents":1,`},
		{"all", "/v1/indexes?cursor=1", `200 {"indexes":[{"name":{"data":"people"}`},
		{"reader", "/v1/indexes", `200 {"indexes":[` + books + `]}`},
		{"finder", "/v1/indexes", `200 {"indexes":[{"name":{"data":"books"}},{"name":{"data":"people"}}]}`},
		{"other", "/v1/indexes", `403 {"code":"NOPERM"`},
		{"nobody", "/v1/indexes", `401`},
		{"reader", "/v1/query?index=books&query=emma", `200 {"total":1,"hits":[{"name":{"data":"book:1"},"type":"hash",` +
			`"fields":[{"data":"title"},{"data":"\u003cb\u003eEmma"}]}]}`},
		{"all", "/v1/query?index=people", `200 {"total":1,"hits":[{"name":{"data":"person:1"},"type":"ReJSON-RL",` +
			`"fields":[{"data":"$"},{"data":"{\"age\":36}"}]}]}`},
		{"finder", "/v1/query?index=people", `200 {"total":1,"hits":[{"name":{"data":"person:1"}}]}`},
		{"reader", "/v1/query?index=people", `403 {"code":"NOPERM"`},
		{"other", "/v1/query?index=people", `403 {"code":"NOPERM"`},
		{"all", "/v1/query?index=films", `400 {"code":"BADREQUEST","message":"films: no such index"}`},
		{"all", "/v1/query?index=books&query=(", `400 {"code":"BADREQUEST","message":"Syntax error`},
		{"all", "/v1/query?index=books&cursor=-1", `400 {"code":"BADREQUEST","message":"cursor`},
	} {
		p.setUser("u", "reset on >pw "+rules[test.user])
		w := p.do("GET", test.uri, "", "Authorization: Basic "+base64.StdEncoding.EncodeToString([]byte("u:pw")))
		if got := fmt.Sprint(w.Code, " ", versions.ReplaceAllString(w.Body.String(), "")); !strings.HasPrefix(got, test.want) {
			t.Errorf("%s, %s:\ngot  %swant %s", test.user, test.uri, got, test.want)
		}
	}
}

func TestPagesOfAQueryHaveEachHitOnce(t *testing.T) {
	t.Parallel()
	const documents = 2*pageHits + 1
	p := start(t, options{})
	p.lines("FT.CREATE numbers SCHEMA n NUMERIC")
	for n := range documents {
		p.lines(fmt.Sprint("HSET k", n, " n ", n))
	}
	p.command("HSET", "k1", "text", strings.Repeat("x", 4<<20))
	fields := map[any]int{}
	for cursor := "0"; cursor != ""; {
		page := getPage[queryPage](p, "/v1/query?index=numbers&cursor="+cursor)
		for _, h := range page.Hits {
			fields[h.Name.Data] += len(h.Fields) / 2
		}
		cursor = page.Next
	}
	if len(fields) != documents || fields["k0"] != 1 || fields["k1"] != 0 || fields["k40"] != 1 {
		t.Errorf("the hits have so many fields: %v", fields)
	}
}
