package backup

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"io"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

// The library's PutObject never gets a stream. It takes io.ErrUnexpectedEOF for the end of the file, and it sends a
// stream to Google in one request, without a checksum or a second attempt.

// partBytes is how much of a file is in memory while it is sent. There are at most 10,000 parts. Cloudflare demands
// that all but the last have the same size.
const partBytes = 32 << 20

// abortTimeout is short, because the user may be waiting for the end of the program. RemoveUnfinished does the rest.
const abortTimeout = 5 * time.Second

// Put returns the errors of r as they are, because they are not those of the bucket.
func (b *bucket) Put(ctx context.Context, name string, r io.Reader) error {
	key := b.prefix + name
	isLast, err := b.readPart(r)
	if err != nil {
		return err
	}
	if isLast {
		part := b.part.Bytes()
		md5Sum, sha256Sum := checksums(part)
		_, err := b.client.PutObject(ctx, b.name, key, bytes.NewReader(part), int64(len(part)), md5Sum, sha256Sum,
			minio.PutObjectOptions{DisableContentSha256: true})
		return b.wrap(name, err)
	}
	upload, err := b.client.NewMultipartUpload(ctx, b.name, key, minio.PutObjectOptions{})
	if err != nil {
		return b.wrap(name, err)
	}
	if err = b.putParts(ctx, name, upload, r); err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
		defer cancel()
		_ = b.client.AbortMultipartUpload(ctx, b.name, key, upload)
	}
	return err
}

// putParts sends the part that was read and the rest of r. Then it gives the file its name.
func (b *bucket) putParts(ctx context.Context, name, upload string, r io.Reader) error {
	var parts []minio.CompletePart
	for b.part.Len() > 0 {
		part, options := b.part.Bytes(), minio.PutObjectPartOptions{DisableContentSha256: true}
		options.Md5Base64, options.Sha256Hex = checksums(part)
		stored, err := b.client.PutObjectPart(ctx, b.name, b.prefix+name, upload, len(parts)+1,
			bytes.NewReader(part), int64(len(part)), options)
		if err != nil {
			return b.wrap(name, err)
		}
		parts = append(parts, minio.CompletePart{PartNumber: stored.PartNumber, ETag: stored.ETag})
		if _, err := b.readPart(r); err != nil {
			return err
		}
	}
	_, err := b.client.CompleteMultipartUpload(ctx, b.name, b.prefix+name, upload, parts, minio.PutObjectOptions{})
	return b.wrap(name, err)
}

// readPart fills b.part. Only io.EOF ends the file.
func (b *bucket) readPart(r io.Reader) (isLast bool, err error) {
	b.part.Reset()
	b.part.Grow(int(b.partBytes) + bytes.MinRead) // at once, because doubling would take three times as much
	n, err := b.part.ReadFrom(io.LimitReader(r, b.partBytes))
	return n < b.partBytes, err
}

// checksums returns the value of Content-MD5, which all kinds of storage check and Object Lock demands, and the hash
// for the signature. With that hash, DisableContentSha256 only turns off the signing in chunks, which Google lacks.
func checksums(part []byte) (md5Base64, sha256Hex string) {
	short, long := md5.Sum(part), sha256.Sum256(part)
	return base64.StdEncoding.EncodeToString(short[:]), hex.EncodeToString(long[:])
}

// RemoveUnfinished aborts multipart uploads. No list of files shows their parts, but they cost money.
func (b *bucket) RemoveUnfinished(ctx context.Context) error {
	for afterKey, afterID := "", ""; ; {
		page, err := b.client.ListMultipartUploads(ctx, b.name, b.prefix, afterKey, afterID, "", 0)
		if err != nil {
			return b.wrap("", err)
		}
		for _, upload := range page.Uploads {
			name, isInside := strings.CutPrefix(upload.Key, b.prefix)
			if !isInside || !isOwn(name) {
				continue
			}
			err := b.client.AbortMultipartUpload(ctx, b.name, upload.Key, upload.UploadID)
			if err != nil && minio.ToErrorResponse(err).Code != minio.NoSuchUpload {
				return b.wrap(name, err)
			}
		}
		afterKey, afterID = page.NextKeyMarker, page.NextUploadIDMarker
		if !page.IsTruncated || afterKey == "" {
			return nil
		}
	}
}
