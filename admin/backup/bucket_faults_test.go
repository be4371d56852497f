package backup

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"redoubt/internal/slow"
	"redoubt/lab/s3test"
)

const (
	testPartBytes    = 1000
	testStallTimeout = 300 * time.Millisecond
)

// isolateAWS leaves no credentials. The role of the machine is asked on loopback, and has keys only if hasRole.
func isolateAWS(t *testing.T, hasRole bool) (home string) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	roles := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !hasRole {
			w.WriteHeader(http.StatusTeapot)
		}
		io.WriteString(w, `{"AccessKeyId": "ROLE", "SecretAccessKey": "s", "Expiration": "2100-01-01T00:00:00Z"}`)
	}))
	t.Cleanup(roles.Close)
	home = t.TempDir()
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", roles.URL)
	t.Setenv("HOME", home)
	return home
}

// bucketAt opens a place with small parts at a server of its own.
func bucketAt(t *testing.T, handler http.Handler, stallTimeout time.Duration) *bucket {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	place, err := openBucket("backups/some/where", S3Options{Endpoint: server.URL, Region: "us-east-1"}, stallTimeout)
	if err != nil {
		t.Fatal(err)
	}
	b := place.(*bucket)
	b.partBytes = testPartBytes
	return b
}

func useKeys(t *testing.T) {
	isolateAWS(t, false)
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "testsecret")
}

func noise(length int) []byte {
	data := make([]byte, length)
	rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

func put(t *testing.T, p Place, name string, data []byte) {
	t.Helper()
	if err := p.Put(t.Context(), name, io.MultiReader(bytes.NewReader(data))); err != nil { // of an unknown length
		t.Fatal(err)
	}
}

// A file of any length arrives with checksums. If its source fails in any way, it gets no name and leaves no parts.
func TestFileGetsItsNameOnlyWhenItIsWhole(t *testing.T) {
	useKeys(t)
	storage := &s3test.Bucket{}
	for _, place := range []Place{bucketAt(t, storage, stallTimeout), directory(t.TempDir())} {
		for _, length := range []int{0, 1, 999, 1000, 1001, 2000, 2500} {
			data := noise(length)
			for _, failure := range []error{io.ErrUnexpectedEOF, fmt.Errorf("read: %w", io.EOF), errBroken} {
				err := place.Put(t.Context(), "cut", io.MultiReader(bytes.NewReader(data), failing{failure}))
				if !errors.Is(err, failure) {
					t.Errorf("%s: %q after %d bytes gives %v", place, failure, length, err)
				}
			}
			put(t, place, "whole", data)
			sizes, err := place.List(t.Context())
			if err != nil || len(sizes) != 1 || sizes["whole"] != int64(length) || storage.Unfinished() != nil {
				t.Errorf("%s: %d bytes leave %v and the uploads %q: %v", place, length, sizes, storage.Unfinished(), err)
			}
			if got, err := readAll(t.Context(), place, "whole", 0); err != nil || !bytes.Equal(got, data) {
				t.Errorf("%s: %d of %d bytes came back: %v", place, len(got), length, err)
			}
		}
	}
}

func TestBucketRefusesBytesThatChangeOnTheWay(t *testing.T) {
	useKeys(t)
	storage := &s3test.Bucket{AllowsNoChecksum: true}
	place := bucketAt(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); r.Method == http.MethodPut {
			body[0] ^= 1
			r.Body = io.NopCloser(bytes.NewReader(body))
		}
		storage.ServeHTTP(w, r)
	}), stallTimeout)
	for _, length := range []int{10, 2500} {
		err := place.Put(t.Context(), "file", bytes.NewReader(noise(length)))
		if err == nil || !strings.Contains(err.Error(), "BadDigest") || len(storage.Objects()) > 0 {
			t.Errorf("%d bytes: %v", length, err)
		}
	}
}

// inMemory is a transport without a network. The bucket is in the name of the host.
type inMemory func(http.ResponseWriter, *http.Request)

func (serve inMemory) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, r := httptest.NewRecorder(), r.Clone(r.Context())
	r.URL.Path, r.Body = "/backups"+r.URL.Path, cmp.Or(r.Body, io.ReadCloser(http.NoBody))
	serve(answer, r)
	return answer.Result(), nil
}

// The library has a path of its own for the name of this host.
func TestUploadToGoogleHasChecksumsAndIsRepeated(t *testing.T) {
	storage, failures, data := &s3test.Bucket{}, 1, noise(2500)
	client, err := minio.NewCore("storage.googleapis.com", &minio.Options{
		Creds: credentials.NewStaticV4("test", "testsecret", ""), Secure: true, Region: "auto",
		Transport: inMemory(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPut && failures > 0 {
				failures--
				s3test.Refuse(w, http.StatusServiceUnavailable, "SlowDown")
				return
			}
			storage.ServeHTTP(w, r)
		}),
	})
	if err != nil {
		t.Fatal(err)
	}
	put(t, &bucket{client: client, name: "backups", partBytes: testPartBytes}, "file", data)
	if got := storage.Objects()["file"]; !bytes.Equal(got, data) {
		t.Errorf("%d of %d bytes were stored", len(got), len(data))
	}
}

// answerInPart sends the headers and some bytes of the storage's answer.
func answerInPart(storage http.Handler, w http.ResponseWriter, r *http.Request, length func(whole int) int) {
	answer := httptest.NewRecorder()
	storage.ServeHTTP(answer, r)
	maps.Copy(w.Header(), answer.Header())
	w.Header().Set("Content-Length", fmt.Sprint(answer.Body.Len()))
	w.WriteHeader(answer.Code)
	w.Write(answer.Body.Bytes()[:length(answer.Body.Len())])
	w.(http.Flusher).Flush()
}

// Each kind of request stalls once, before its answer or within it. It is sent again, and backup and restore succeed.
func TestRequestThatStallsIsRepeated(t *testing.T) {
	useKeys(t)
	has := func(method, parameter string) func(*http.Request) bool {
		return func(r *http.Request) bool {
			return r.Method == method && (r.URL.Query().Has(parameter) || parameter == "" && r.URL.RawQuery == "")
		}
	}
	for name, tt := range map[string]struct {
		matches  func(*http.Request) bool
		isWithin bool
	}{
		"list":              {has("GET", "list-type"), false},
		"within a list":     {has("GET", "continuation-token"), true},
		"upload":            {has("PUT", ""), false},
		"begin of parts":    {has("POST", "uploads"), true},
		"part":              {has("PUT", "partNumber"), false},
		"end of parts":      {has("POST", "uploadId"), false},
		"download":          {has("GET", ""), false},
		"within a download": {has("GET", ""), true},
		"delete":            {has("DELETE", ""), false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var hasStalled atomic.Bool
			storage := &s3test.Bucket{}
			place := bucketAt(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if !tt.matches(r) || hasStalled.Swap(true) {
					storage.ServeHTTP(w, r)
					return
				}
				if tt.isWithin {
					answerInPart(storage, w, r, func(whole int) int { return min(whole/2, 10) })
				}
				<-t.Context().Done()
			}), testStallTimeout)
			c := newCluster(1)
			run := newRun(c, place)
			run.StateEvery, run.Keep.States = time.Millisecond, 3
			for range 4 {
				c.writes(100)
				backUp(t, run)
			}
			wantIntact(t, c, place)
			if !hasStalled.Load() {
				t.Error("no such request was sent")
			}
		})
	}
}

// The part is larger than the buffers of the kernel, so the write itself waits.
func TestUploadThatIsNeverReadEnds(t *testing.T) {
	slow.Test(t)
	useKeys(t)
	var attempts atomic.Int64
	place := bucketAt(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		attempts.Add(1)
		<-t.Context().Done()
	}), testStallTimeout/3)
	place.partBytes = partBytes
	err := place.Put(t.Context(), "file", bytes.NewReader(make([]byte, 16<<20)))
	if err == nil || !strings.Contains(err.Error(), "timeout") || attempts.Load() < 2 {
		t.Errorf("after %d attempts: %v", attempts.Load(), err)
	}
}

// Each answer breaks after some bytes. No byte is fetched twice.
func TestDownloadGoesOnAtItsOffset(t *testing.T) {
	useKeys(t)
	storage, data := &s3test.Bucket{}, noise(2500)
	put(t, bucketAt(t, storage, stallTimeout), "file", data)
	for _, step := range []int{7, 1000, len(data) - 1} {
		var sent atomic.Int64
		place := bucketAt(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			answerInPart(storage, w, r, func(whole int) int {
				sent.Add(int64(min(whole, step)))
				return min(whole, step)
			})
		}), stallTimeout)
		got, err := readAll(t.Context(), place, "file", 0)
		if err != nil || !bytes.Equal(got, data) || sent.Load() != int64(len(data)) {
			t.Errorf("in steps of %d: %d bytes were sent, and %d arrived: %v", step, sent.Load(), len(got), err)
		}
		part := make([]byte, 20)
		if err := place.ReadAt(t.Context(), "file", part, 100); err != nil || !bytes.Equal(part, data[100:120]) {
			t.Errorf("in steps of %d: a part is %x: %v", step, part, err)
		}
	}
}

// A download that cannot go on is an error, and never a damaged file: the next attempt may succeed.
func TestDownloadThatCannotGoOn(t *testing.T) {
	useKeys(t)
	_, whole := smallBackup(t)
	state, storage := reopened(t, whole).States[0], &s3test.Bucket{}
	put(t, bucketAt(t, storage, stallTimeout), state.name(), whole.files[state.name()])
	for want, later := range map[string]http.HandlerFunc{
		"has stopped at byte 20": func(w http.ResponseWriter, r *http.Request) {
			answerInPart(storage, w, r, func(int) int { return 0 })
		},
		"does not send a part": func(w http.ResponseWriter, r *http.Request) {
			r.Header.Del("Range")
			storage.ServeHTTP(w, r)
		},
		"was replaced": func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("ETag", `"other"`)
			http.ServeContent(w, r, "", time.Unix(1, 0), bytes.NewReader(noise(100)))
		},
		"NoSuchKey": func(w http.ResponseWriter, _ *http.Request) { s3test.Refuse(w, http.StatusNotFound, "NoSuchKey") },
	} {
		place := bucketAt(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Range") != "" {
				later(w, r)
				return
			}
			answerInPart(storage, w, r, func(int) int { return 20 })
		}), testStallTimeout)
		if _, err := readHead(t.Context(), place, state); err == nil || isDamage(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestBackupAbortsOnlyTheUploadsOfItsPlace(t *testing.T) {
	useKeys(t)
	var isDenied atomic.Bool
	storage, state := &s3test.Bucket{}, State{Point: Point{1, 1}}.name()
	place := bucketAt(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isDenied.Load() && r.Method == http.MethodGet && r.URL.Query().Has("uploads") {
			s3test.Refuse(w, http.StatusForbidden, "AccessDenied")
			return
		}
		storage.ServeHTTP(w, r)
	}), stallTimeout)
	others := []string{"some/where/deeper/" + state, "some/where/film.mp4", "some/wherever/" + state}
	for _, key := range append(slices.Clone(others), "some/where/"+state) {
		storage.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("POST", "/backups/"+key+"?uploads", nil))
	}
	c, said := newCluster(1), ""
	run := newRun(c, place)
	run.Say = func(format string, args ...any) { said += fmt.Sprintf(format, args...) }
	isDenied.Store(true)
	backUp(t, run)
	if !strings.Contains(said, "interrupted uploads may remain") {
		t.Errorf("without the right, the backup says %q", said)
	}
	isDenied.Store(false)
	backUp(t, newRun(c, place))
	if got := storage.Unfinished(); !slices.Equal(got, others) {
		t.Errorf("the uploads are %q, want %q", got, others)
	}
}

func TestEndpointHasOnlyAHost(t *testing.T) {
	for endpoint, isValid := range map[string]bool{
		"http://127.0.0.1:9000": true, "https://[::1]/": true,
		"127.0.0.1:9000": false, "http://127.0.0.1/s3": false, "http://127.0.0.1/a/b/": false,
		"http://127.0.0.1?region=x": false, "http://127.0.0.1#x": false, "http://key:hidden@127.0.0.1": false,
	} {
		_, err := OpenPlace("s3://backups", S3Options{Endpoint: endpoint})
		if (err == nil) != isValid || strings.Contains(fmt.Sprint(err), "hidden") {
			t.Errorf("%s: %v", endpoint, err)
		}
	}
}

// A request has the credentials that the user has set up, or the error says what is wrong with them.
func TestCredentials(t *testing.T) {
	const keys = "aws_access_key_id = FILE\naws_secret_access_key = hidden\n"
	for _, tt := range []struct {
		name, variables, config, credentials string
		hasRole                              bool
		key, want                            string // key is "" if no request may be sent
	}{
		{name: "variables", variables: "AWS_ACCESS_KEY_ID=ENV AWS_SECRET_ACCESS_KEY=hidden", credentials: "[default]\n" + keys,
			key: "ENV", want: "from AWS_ACCESS_KEY_ID"},
		{name: "profile", variables: "AWS_PROFILE=a", credentials: "[a]\n" + keys, hasRole: true,
			key: "FILE", want: `from the AWS profile "a"`},
		{name: "profile in config", variables: "AWS_PROFILE=a", config: "[profile a]\n" + keys, key: "FILE", want: `profile "a"`},
		{name: "role", hasRole: true, key: "ROLE", want: "from the role of the machine"},
		{name: "profile without keys", config: "[default]\nregion = x\n", hasRole: true, key: "ROLE", want: "role"},
		{name: "other profiles", config: "[profile a]\nrole_arn = x\n", hasRole: true, key: "ROLE", want: "role"},
		{name: "none", key: "unsigned", want: "the role of the machine has failed: 418"},
		{name: "half of the variables", variables: "AWS_ACCESS_KEY_ID=ENV", hasRole: true, want: "only one of"},
		{name: "half of a profile", credentials: "[default]\naws_access_key_id = FILE\n", hasRole: true, want: "partial"},
		{name: "missing profile", variables: "AWS_PROFILE=b", credentials: "[a]\n" + keys, hasRole: true, want: `"b": neither`},
		{name: "broken file", credentials: "[default]\nhidden\n", hasRole: true, want: "credentials has a line without ="},
		{name: "failing process", config: "[default]\ncredential_process = false x\n", hasRole: true, want: "exit status 1"},
		{name: "role_arn", variables: "AWS_PROFILE=a", config: "[profile a]\nrole_arn = x\nsource_profile = default\n",
			credentials: "[default]\n" + keys, hasRole: true, want: "role_arn is not supported"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := filepath.Join(isolateAWS(t, tt.hasRole), ".aws")
			for variable := range strings.FieldsSeq(tt.variables) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}
			for name, text := range map[string]string{"config": tt.config, "credentials": tt.credentials} {
				if text == "" {
					continue
				}
				if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)); err != nil {
					t.Fatal(err)
				}
			}
			var sent atomic.Value
			sent.Store("")
			_, err := bucketAt(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				key, _, _ := strings.Cut(strings.TrimPrefix(r.Header.Get("Authorization"), "AWS4-HMAC-SHA256 Credential="), "/")
				sent.Store(cmp.Or(key, "unsigned"))
				s3test.Refuse(w, http.StatusForbidden, "AccessDenied")
			}), stallTimeout).List(t.Context())
			if text := fmt.Sprint(err); sent.Load() != tt.key || !strings.Contains(text, tt.want) || strings.Contains(text, "hidden") {
				t.Errorf("the key is %q, and the error %q; want %q and %q", sent.Load(), text, tt.key, tt.want)
			}
		})
	}
}
