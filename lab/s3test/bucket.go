package s3test

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// keysPerPage is small, so that each test meets several pages.
const keysPerPage = 5

// Bucket is an http.Handler for one bucket of any name, which is the first element of the path.
type Bucket struct {
	// AllowsNoChecksum accepts uploads without Content-MD5.
	AllowsNoChecksum bool

	mu      sync.Mutex
	objects map[string]object
	uploads map[string]*upload // by id
	lastID  int
}

type object struct {
	data []byte
	etag string
}

type upload struct {
	key   string
	parts map[int]object
}

// Objects returns the content of each key. The caller must not change the bytes.
func (b *Bucket) Objects() map[string][]byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := map[string][]byte{}
	for key, o := range b.objects {
		all[key] = o.data
	}
	return all
}

// Unfinished returns the keys of the multipart uploads that are neither completed nor aborted, sorted.
func (b *Bucket) Unfinished() (keys []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, u := range b.uploads {
		keys = append(keys, u.key)
	}
	slices.Sort(keys)
	return keys
}

// Clear removes all objects.
func (b *Bucket) Clear() {
	b.mu.Lock()
	defer b.mu.Unlock()
	clear(b.objects)
}

func (b *Bucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var body bytes.Buffer
	body.Grow(int(max(0, r.ContentLength)) + bytes.MinRead)
	if _, err := body.ReadFrom(r.Body); err != nil {
		Refuse(w, http.StatusBadRequest, "IncompleteBody")
		return
	}
	sum := md5.Sum(body.Bytes())
	switch sent := r.Header.Get("Content-MD5"); {
	case sent == "" && r.Method == http.MethodPut && !b.AllowsNoChecksum:
		Refuse(w, http.StatusBadRequest, "InvalidRequest")
	case sent != "" && sent != base64.StdEncoding.EncodeToString(sum[:]):
		Refuse(w, http.StatusBadRequest, "BadDigest")
	default:
		b.execute(r, object{body.Bytes(), fmt.Sprintf(`"%x"`, sum)})(w, r)
	}
}

// execute returns the answer, which is sent without the lock.
func (b *Bucket) execute(r *http.Request, body object) http.HandlerFunc {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.objects == nil {
		b.objects, b.uploads = map[string]object{}, map[string]*upload{}
	}
	_, key, _ := strings.Cut(r.URL.Path[1:], "/")
	query := r.URL.Query()
	switch {
	case query.Has("uploadId"):
		return b.continueUpload(r, body)
	case query.Has("uploads") && r.Method == http.MethodPost:
		b.lastID++
		b.uploads[strconv.Itoa(b.lastID)] = &upload{key, map[int]object{}}
		return document("InitiateMultipartUploadResult", struct {
			ID int `xml:"UploadId"`
		}{b.lastID})
	case query.Has("uploads"):
		return b.listUploads(query.Get("prefix"))
	case query.Has("location"):
		return document("LocationConstraint", "")
	case key == "":
		return b.listObjects(query.Get("prefix"), query.Get("continuation-token"))
	case r.Method == http.MethodPut:
		b.objects[key] = body
		return stored(body)
	case r.Method == http.MethodDelete:
		delete(b.objects, key)
		return noContent
	}
	o, exists := b.objects[key]
	if !exists {
		return refusal(http.StatusNotFound, "NoSuchKey")
	}
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", o.etag)
		http.ServeContent(w, r, "", time.Unix(1, 0), bytes.NewReader(o.data))
	}
}

func (b *Bucket) continueUpload(r *http.Request, body object) http.HandlerFunc {
	id := r.URL.Query().Get("uploadId")
	u, exists := b.uploads[id]
	switch {
	case !exists:
		return refusal(http.StatusNotFound, "NoSuchUpload")
	case r.Method == http.MethodPut:
		number, _ := strconv.Atoi(r.URL.Query().Get("partNumber")) // a wrong one fails at the end
		u.parts[number] = body
		return stored(body)
	case r.Method == http.MethodDelete:
		delete(b.uploads, id)
		return noContent
	}
	var request struct {
		Part []struct {
			PartNumber int
			ETag       string
		}
	}
	if xml.Unmarshal(body.data, &request) != nil {
		return refusal(http.StatusBadRequest, "MalformedXML")
	}
	var parts [][]byte
	for _, listed := range request.Part {
		part, exists := u.parts[listed.PartNumber]
		if !exists || strings.Trim(part.etag, `"`) != strings.Trim(listed.ETag, `"`) {
			return refusal(http.StatusBadRequest, "InvalidPart")
		}
		parts = append(parts, part.data)
	}
	b.objects[u.key] = object{slices.Concat(parts...), body.etag}
	delete(b.uploads, id)
	return document("CompleteMultipartUploadResult", struct{ Bucket, Key, ETag string }{"bucket", u.key, body.etag})
}

func (b *Bucket) listUploads(prefix string) http.HandlerFunc {
	type listed struct {
		Key string
		ID  string `xml:"UploadId"`
	}
	var page struct{ Upload []listed }
	for id, u := range b.uploads {
		if strings.HasPrefix(u.key, prefix) {
			page.Upload = append(page.Upload, listed{u.key, id})
		}
	}
	return document("ListMultipartUploadsResult", page)
}

func (b *Bucket) listObjects(prefix, after string) http.HandlerFunc {
	type listed struct {
		Key  string
		Size int
	}
	var page struct {
		IsTruncated           bool
		NextContinuationToken string
		Contents              []listed
	}
	for _, key := range slices.Sorted(maps.Keys(b.objects)) {
		if name, isInside := strings.CutPrefix(key, prefix); !isInside || strings.Contains(name, "/") || key <= after {
			continue
		}
		if len(page.Contents) == keysPerPage {
			page.IsTruncated, page.NextContinuationToken = true, page.Contents[keysPerPage-1].Key
			break
		}
		page.Contents = append(page.Contents, listed{key, len(b.objects[key].data)})
	}
	return document("ListBucketResult", page)
}

func document(root string, content any) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { writeXML(w, root, content) }
}

func writeXML(w io.Writer, root string, content any) {
	element := xml.StartElement{Name: xml.Name{Local: root}}
	_ = xml.NewEncoder(w).EncodeElement(content, element) // the client may be gone
}

func stored(o object) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("ETag", o.etag) }
}

func noContent(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }

func refusal(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { Refuse(w, status, code) }
}

// Refuse answers with an error of S3.
func Refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	writeXML(w, "Error", struct{ Code, Message string }{code, code})
}
