package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// S3Options describe the object storage. The credentials come from the usual AWS variables of the
// environment, from ~/.aws/credentials or from the machine's role.
type S3Options struct {
	Endpoint string // URL; "" = AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL or Amazon
	Region   string // "" = AWS_REGION, AWS_DEFAULT_REGION or the region of the bucket
}

const amazon = "https://s3.amazonaws.com"

// partBytes is how much of a file is in memory while it is sent. There are at most 10,000 parts.
const partBytes = 32 << 20

// bucket is a Place in object storage.
type bucket struct {
	client       *minio.Client
	name, prefix string // prefix is "" or ends with a slash
}

func openBucket(name string, o S3Options) (Place, error) {
	name, prefix, _ := strings.Cut(name, "/")
	if name == "" {
		return nil, fmt.Errorf("s3:// needs the name of a bucket: s3://BUCKET/PREFIX")
	}
	prefix = strings.Trim(prefix, "/")
	if prefix != "" {
		prefix += "/"
	}
	endpoint := cmp.Or(o.Endpoint, os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"), amazon)
	u, err := url.Parse(endpoint)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, fmt.Errorf("%q is no endpoint: it begins with http:// or https://", endpoint)
	}
	client, err := minio.New(u.Host, &minio.Options{
		Creds: credentials.NewChainCredentials([]credentials.Provider{
			&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}, &credentials.IAM{},
		}),
		Secure: u.Scheme == "https",
		Region: cmp.Or(o.Region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")),
	})
	if err != nil {
		return nil, err
	}
	return &bucket{client, name, prefix}, nil
}

func (b *bucket) String() string { return "s3://" + b.name + "/" + b.prefix }

func (b *bucket) List(ctx context.Context) (names []string, err error) {
	for o := range b.client.ListObjects(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix}) {
		if o.Err != nil {
			return nil, b.wrap("", o.Err)
		}
		names = append(names, strings.TrimPrefix(o.Key, b.prefix))
	}
	slices.Sort(names)
	return names, ctx.Err()
}

func (b *bucket) Put(ctx context.Context, name string, r io.Reader) error {
	size := int64(-1)
	if known, ok := r.(interface{ Len() int }); ok {
		size = int64(known.Len())
	}
	_, err := b.client.PutObject(ctx, b.name, b.prefix+name, r, size, minio.PutObjectOptions{PartSize: partBytes})
	return b.wrap(name, err)
}

func (b *bucket) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	o, err := b.client.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
	return object{o, b.String() + name, o.Stat}, b.wrap(name, err)
}

// object is a file that is being received.
type object struct {
	io.ReadCloser
	name string
	stat func() (minio.ObjectInfo, error)
}

// Read hides io.ErrUnexpectedEOF, because readers would call the file damaged.
func (o object) Read(p []byte) (int, error) {
	n, err := o.ReadCloser.Read(p)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("the connection ended before the file")
	}
	if err != nil && err != io.EOF {
		err = fmt.Errorf("%s: %w", o.name, err)
	}
	return n, err
}

func (b *bucket) Remove(ctx context.Context, name string) error {
	return b.wrap(name, b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{}))
}

// Claim does nothing, because object storage has no locks. For two backups at the same time, see Run.prune.
func (b *bucket) Claim() (io.Closer, error) { return io.NopCloser(nil), nil }

func (b *bucket) wrap(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s%s: %w", b, name, err)
}
