package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// S3Options describe the object storage. For the credentials, see keyChain.
type S3Options struct {
	Endpoint string // URL; "" = AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL or Amazon
	Region   string // "" = AWS_REGION, AWS_DEFAULT_REGION or the region of the bucket
}

const amazon = "https://s3.amazonaws.com"

const (
	// stallTimeout ends a request during which no byte has moved.
	stallTimeout = time.Minute
	// maxAttempts is how often the library sends a request. Each attempt may take stallTimeout to fail.
	maxAttempts = 5
)

// bucket is a Place in object storage.
type bucket struct {
	client       *minio.Core
	keys         *keyChain
	name, prefix string // prefix is "" or ends with a slash
	stallTimeout time.Duration
	partBytes    int64
	part         bytes.Buffer // of the upload
}

func openBucket(name string, o S3Options, stallTimeout time.Duration) (Place, error) {
	name, prefix, _ := strings.Cut(name, "/")
	if name == "" {
		return nil, fmt.Errorf("s3:// needs the name of a bucket: s3://BUCKET/PREFIX")
	}
	prefix = strings.Trim(prefix, "/")
	if prefix != "" {
		prefix += "/"
	}
	endpoint := cmp.Or(o.Endpoint, os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"), amazon)
	u, err := parseEndpoint(endpoint)
	if err != nil {
		return nil, err
	}
	transport, err := newTransport(u.Scheme == "https", stallTimeout)
	if err != nil {
		return nil, err
	}
	b := &bucket{keys: &keyChain{}, name: name, prefix: prefix, stallTimeout: stallTimeout, partBytes: partBytes}
	b.client, err = minio.NewCore(u.Host, &minio.Options{
		Creds:      credentials.New(b.keys),
		Secure:     u.Scheme == "https",
		Region:     cmp.Or(o.Region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")),
		Transport:  transport,
		MaxRetries: maxAttempts,
	})
	if err != nil {
		return nil, err
	}
	return b, nil
}

// parseEndpoint refuses all that the library has no room for. The files would go to another place than the user means.
func parseEndpoint(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, fmt.Errorf("%q is no endpoint: it begins with http:// or https://", text)
	}
	if strings.Trim(u.Path, "/") != "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return nil, fmt.Errorf("%q is no endpoint: it has only a host and a port, such as %s://%s. "+
			"The bucket and a path belong into s3://BUCKET/PREFIX", u.Redacted(), u.Scheme, u.Host)
	}
	return u, nil
}

func (b *bucket) String() string { return "s3://" + b.name + "/" + b.prefix }

func (b *bucket) List(ctx context.Context) (map[string]int64, error) {
	sizes := map[string]int64{}
	for o := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix}) {
		if o.Err != nil {
			return nil, b.wrap("", o.Err)
		}
		sizes[strings.TrimPrefix(o.Key, b.prefix)] = o.Size
	}
	return sizes, ctx.Err() // the library ends the list without an error
}

func (b *bucket) Remove(ctx context.Context, name string) error {
	return b.wrap(name, b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{}))
}

// Claim does nothing, because object storage has no locks. For two backups at the same time, see Run.prune.
func (b *bucket) Claim() (io.Closer, error) { return io.NopCloser(nil), nil }

// wrap adds the file to an error, and to a refusal the keys that the request had.
func (b *bucket) wrap(name string, err error) error {
	switch status := statusOf(err); {
	case err == nil:
		return nil
	case status == http.StatusForbidden, status == http.StatusUnauthorized:
		return fmt.Errorf("%s%s: %w (%s)", b, name, err, b.keys.origin.Load())
	}
	return fmt.Errorf("%s%s: %w", b, name, err)
}

// statusOf returns the HTTP status of an error, or 0 if the storage has not answered.
func statusOf(err error) int {
	response, _ := errors.AsType[minio.ErrorResponse](err)
	return response.StatusCode
}
