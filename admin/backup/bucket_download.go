package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"redoubt/internal/await"
)

func (b *bucket) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	d := &download{ctx: ctx, bucket: b, name: name}
	if err := d.request(); err != nil {
		return nil, b.wrap(name, err)
	}
	return d, nil
}

func (b *bucket) ReadAt(ctx context.Context, name string, p []byte, offset int64) error {
	d := &download{ctx: ctx, bucket: b, name: name, offset: offset, end: offset + int64(len(p))}
	if err := d.request(); err != nil {
		return b.wrap(name, err)
	}
	defer d.Close()
	_, err := io.ReadFull(d, p)
	return err
}

// download is a file, or a part of it, that is being received. If the connection breaks, it goes on at its offset.
type download struct {
	ctx    context.Context
	bucket *bucket
	name   string
	offset int64 // of the next byte
	end    int64 // 0: that of the file

	body     io.ReadCloser
	etag     string
	brokenAt time.Time // of the first failure since the last byte
}

var errCannotContinue = errors.New("the download cannot continue")

func (d *download) request() error {
	var options minio.GetObjectOptions
	switch {
	case d.end > 0:
		options.Set("Range", fmt.Sprintf("bytes=%d-%d", d.offset, d.end-1))
	case d.offset > 0:
		options.Set("Range", fmt.Sprintf("bytes=%d-", d.offset))
	}
	body, info, header, err := d.bucket.client.GetObject(d.ctx, d.bucket.name, d.bucket.prefix+d.name, options)
	switch {
	case err != nil:
		return err
	case d.body != nil && info.ETag != d.etag:
		err = fmt.Errorf("%w: the file was replaced", errCannotContinue)
	case d.offset > 0 && !strings.HasPrefix(header.Get("Content-Range"), fmt.Sprintf("bytes %d-", d.offset)):
		err = fmt.Errorf("%w: the storage does not send a part of a file", errCannotContinue)
	default:
		d.body, d.etag = body, info.ETag
		return nil
	}
	return errors.Join(err, body.Close())
}

func (d *download) Read(p []byte) (int, error) {
	for {
		n, err := d.body.Read(p)
		d.offset += int64(n)
		switch {
		case n > 0: // the next read meets an error again
			d.brokenAt = time.Time{}
			return n, nil
		case err == nil, err == io.EOF:
			return 0, err
		}
		if err := d.resume(err); err != nil {
			return 0, d.bucket.wrap(d.name, err)
		}
	}
}

// resume asks for the rest until stallTimeout has passed without a byte. That outlasts a restart of the storage.
func (d *download) resume(cause error) error {
	const pausesPerTimeout = 60
	_ = d.body.Close() // it is broken
	for {
		if d.brokenAt.IsZero() {
			d.brokenAt = time.Now()
		} else if err := await.Time(d.ctx, d.bucket.stallTimeout/pausesPerTimeout); err != nil {
			return err
		} else if time.Since(d.brokenAt) > d.bucket.stallTimeout {
			// Not %w: readers would take io.ErrUnexpectedEOF for a damaged file.
			return fmt.Errorf("the download has stopped at byte %d: %v", d.offset, cause)
		}
		cause = d.request()
		isRefused := statusOf(cause) >= http.StatusBadRequest && statusOf(cause) < http.StatusInternalServerError
		if cause == nil || isRefused || errors.Is(cause, errCannotContinue) {
			return cause
		}
	}
}

func (d *download) Close() error { return d.body.Close() }
