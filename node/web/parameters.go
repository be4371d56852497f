package web

import (
	"net/http"
	"net/url"
	"strconv"
)

// parameters returns the parameters of the URL. Callers refuse those that they do not know. Otherwise a
// misspelled ttl would create a key that never expires.
func parameters(r *http.Request) (map[string]string, *problem) {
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
