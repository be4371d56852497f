package admin

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"redoubt/wal"
)

// RequestUser leaves the request for an administrator in a data directory.
func RequestUser(dataDir, user, password string) error {
	dir, err := openDir(dataDir)
	if err != nil {
		return err
	}
	path := filepath.Join(dataDir, wal.ResetUserName)
	if err := dir.FS.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	file, err := dir.FS.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600) // follows no link
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(file, "%s %x\n", user, sha256.Sum256([]byte(password)))
	return errors.Join(err, file.Sync(), file.Close(), dir.FS.SyncDir(dataDir))
}
