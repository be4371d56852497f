package web

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

func TestASearchHasOnlyTheKeysThatTheUserMayRead(t *testing.T) {
	t.Parallel()
	p := start(t, options{})
	p.lines("SET app:1 v", "HSET app:2 f v", "SET log v", "SET secret v")
	for rules, want := range map[string]string{
		"~* +@all":                            "app:1 app:2 log secret",
		"%R~* +@read":                         "app:1 app:2 log secret",
		"~app:* +@read":                       "app:1 app:2",
		"~app:* +scan +hgetall":               "app:1 app:2",
		"~app:[2-9] ~l?g +@read":              "app:2 log",
		"%R~app:* %W~log +@all":               "app:1 app:2",
		"~app:* +@read (~log +@write)":        "app:1 app:2",
		"+scan (~log +get) (%W~secret +@all)": "log",
		"+@all":                               "",
	} {
		p.setUser("ann", "reset on >x "+rules)
		w := p.do("GET", "/v1/search", "", basic("ann:x"))
		var page searchPage
		if err := json.Unmarshal(w.Body.Bytes(), &page); err != nil || w.Code != 200 {
			t.Fatalf("%s: %d %s", rules, w.Code, w.Body)
		}
		var names []string
		for _, key := range page.Keys {
			names = append(names, key.Name.Data.(string))
		}
		slices.Sort(names)
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%s: %q, want %q", rules, got, want)
		}
		p.run([]step{{request: "POST /v1/command SCAN 0 MATCH secret", headers: []string{basic("ann:x")}, code: 200, want: "~secret"}})
	}
}

func TestASearchHasTheTitlesOfTypes(t *testing.T) {
	t.Parallel()
	p := start(t, options{})
	p.lines("JSON.SET doc $ 1", "BF.ADD seen a")
	p.run([]step{
		{request: "GET /v1/search", code: 200, want: `~"type":"ReJSON-RL","title":"JSON document"`},
		{request: "GET /v1/search", code: 200, want: `~"title":"Bloom filter"`},
	})
}
