package backup

import (
	"context"
	"io"
	"os"
	"strings"
)

// Place is where a backup is stored. It contains files and no directories.
type Place interface {
	// List returns the names of all files, sorted.
	List(ctx context.Context) ([]string, error)
	// Put creates a file with the content of r. If r or ctx fails, it creates nothing.
	Put(ctx context.Context, name string, r io.Reader) error
	// Get opens a file. The caller closes it.
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	Remove(ctx context.Context, name string) error
	// Claim keeps other backups out until the Closer is closed, if the place can do that.
	Claim() (io.Closer, error)
	String() string
}

// OpenPlace returns the place for s3://BUCKET/PREFIX or for a directory, which need not exist.
func OpenPlace(name string, s3 S3Options) (Place, error) {
	if rest, isBucket := strings.CutPrefix(name, "s3://"); isBucket {
		return openBucket(rest, s3)
	}
	return directory(name), nil
}

// sizeOf returns the size of a result of Place.Get, or 0.
func sizeOf(file io.Reader) int64 {
	switch f := file.(type) {
	case *os.File:
		if info, err := f.Stat(); err == nil {
			return info.Size()
		}
	case object:
		if info, err := f.stat(); err == nil {
			return info.Size
		}
	}
	return 0
}
