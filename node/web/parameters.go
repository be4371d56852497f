package web

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

// maxParameters is far more than any path knows. Each one takes about thirty times the memory of its text.
const maxParameters = 64

// parameters returns the parameters of the URL. Callers refuse those that they do not know. Otherwise a
// misspelled ttl would create a key that never expires.
func parameters(r *http.Request) (map[string]string, *problem) {
	if strings.Count(r.URL.RawQuery, "&") >= maxParameters {
		return nil, badRequest("the URL has more than %d parameters", maxParameters)
	}
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, badRequest("invalid percent-encoding of the parameters: %v", err)
	}
	single := map[string]string{}
	for name, values := range query {
		if len(values) > 1 {
			return nil, badRequest("%s is given twice", name)
		}
		single[name] = values[0]
	}
	return single, nil
}

func (s *Server) parseDB(value string) (int, *problem) {
	n, err := strconv.Atoi(value)
	if databases := s.config.Server.Settings().Databases; err != nil || n < 0 || n >= databases {
		return 0, badRequest("db: %q is not a number from 0 to %d", value, databases-1)
	}
	return n, nil
}
