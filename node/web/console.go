package web

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"time"
)

//go:embed console
var consoleFiles embed.FS

// consolePolicy allows the page to load only what this port serves.
const consolePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// addConsole serves index.html at / and the other files below /console/.
func (s *Server) addConsole(mux *http.ServeMux) {
	names, _ := fs.Glob(consoleFiles, "console/*") // only fails for an invalid pattern
	for _, name := range names {
		content, err := consoleFiles.ReadFile(name)
		if err != nil {
			panic("web: the console is missing: " + err.Error())
		}
		pattern := "GET /" + name
		if name == "console/index.html" {
			pattern = "GET /{$}"
		}
		tag := fmt.Sprintf(`"%x"`, sha256.Sum256(content))
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			h := w.Header()
			h.Set("Content-Security-Policy", consolePolicy)
			h.Set("Referrer-Policy", "no-referrer")
			h.Set("Cache-Control", "no-cache") // the files change with the version of the program
			h.Set("ETag", tag)
			http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(content))
		})
	}
}
