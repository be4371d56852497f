package backup

import (
	"context"
	"io"
	"strings"
)

// Place is where a backup is stored. It contains files and no directories. Only the methods that read may be called
// by several goroutines at once.
type Place interface {
	// List returns the size of each file by its name.
	List(ctx context.Context) (map[string]int64, error)
	// Put creates or replaces a file. The file gets its name only after r has returned io.EOF and all bytes are stored.
	Put(ctx context.Context, name string, r io.Reader) error
	// Get opens a file. The caller closes it.
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// ReadAt fills p with a short part of a file.
	ReadAt(ctx context.Context, name string, p []byte, offset int64) error
	Remove(ctx context.Context, name string) error
	// RemoveUnfinished removes what interrupted calls of Put have left, also those of other processes.
	RemoveUnfinished(ctx context.Context) error
	// Claim keeps other backups out until the Closer is closed, if the place can do that.
	Claim() (io.Closer, error)
	String() string
}

// OpenPlace returns the place for s3://BUCKET/PREFIX or for a directory, which need not exist.
func OpenPlace(name string, s3 S3Options) (Place, error) {
	if rest, isBucket := strings.CutPrefix(name, "s3://"); isBucket {
		return openBucket(rest, s3, stallTimeout)
	}
	return directory(name), nil
}
