package server

import (
	"strings"
	"testing"
)

func TestBothSpellingsOfTheSettingsOfSearch(t *testing.T) {
	t.Parallel()
	w := dial(t, "tcp", start(t, nil).addr)
	for _, step := range [][2]string{
		{"FT.CONFIG SET default_dialect 2", "+OK"},
		{"CONFIG GET search-default-dialect", "*2 $22 search-default-dialect $1 2"},
		{"CONFIG SET search-default-scorer tfidf search-max-search-results 7 search-no-gc yes", "+OK"},
		{"FT.CONFIG GET DEFAULT_SCORER", "*1 *2 $14 DEFAULT_SCORER $5 TFIDF"},
		{"FT.CONFIG GET MAXSEARCHRESULTS", "*1 *2 $16 MAXSEARCHRESULTS $1 7"},
		{"FT.CONFIG GET NOGC", "*1 *2 $4 NOGC $4 true"},
		{"FT.CONFIG GET EXTLOAD", "*1 *2 $7 EXTLOAD $-1"},
		{"FT.CONFIG SET MAXSEARCHRESULTS -1", "+OK"},
		{"FT.CONFIG GET MAXSEARCHRESULTS", "*1 *2 $16 MAXSEARCHRESULTS $9 unlimited"},
		{"FT.CONFIG HELP TIMEOUT", "*1 *5 $7 TIMEOUT $11 Description"},
		{"FT.CONFIG GET nosuch", "*0"},
		{"FT.CONFIG SET nosuch 1", "-Invalid option"},
		{"FT.CONFIG SET TIMEOUT", "-ERR wrong number of arguments"},
		{"FT.CONFIG SET TIMEOUT 1 2", "-ERR wrong number of arguments"},
		{"FT.CONFIG SET DEFAULT_DIALECT 5", "-ERR CONFIG SET failed"},
		{"FT.CONFIG SET ON_OOM RETURN", "-ERR CONFIG SET failed"},
		{"FT.CONFIG SET ON_TIMEOUT FAIL", "+OK"},
		{"FT.CONFIG GET ON_TIMEOUT", "*1 *2 $10 ON_TIMEOUT $4 fail"},
		{"CONFIG SET bf-error-rate 0.001", "-ERR CONFIG SET failed"},
		{"MULTI", "+OK"}, {"FT.CONFIG SET TIMEOUT 9", "+QUEUED"}, {"SET k v", "+QUEUED"}, {"EXEC", "*2 +OK +OK"},
		{"HELLO 3", "%"},
		{"FT.CONFIG GET TIMEOUT", "%1 $7 TIMEOUT $1 9"},
		{"ACL SETUSER ann on nopass ~* +@search", "+OK"},
		{"AUTH ann any", "+OK"},
		{"FT.CONFIG GET *", "%"},
		{"FT.CONFIG SET WORKERS 1", "-NOPERM"},
		{"FT.CONFIG SET TIMEOUT 1", "-NOPERM"},
	} {
		if got := strings.ReplaceAll(w.do(t, step[0]), "\r\n", " "); !strings.HasPrefix(got, step[1]) {
			t.Errorf("%s: %s, want %s", step[0], got, step[1])
		}
	}
}
