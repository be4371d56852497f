package node

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"redoubt/fsm/acl"
	"redoubt/wal"
)

// resetUser executes the request of `redoubt reset-user`, if there is one.
func (n *Node) resetUser(ctx context.Context) {
	path := filepath.Join(n.config.DataDir, wal.ResetUserName)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	user, hash, _ := strings.Cut(strings.TrimSpace(string(text)), " ")
	if sum, _ := hex.DecodeString(hash); err == nil && (len(sum) != sha256.Size || user == acl.DefaultUser) {
		err = errors.New("the file is damaged: run redoubt reset-user again")
	}
	if err == nil {
		if !n.server.MakeAdministrator(ctx, user, hash) {
			return
		}
		n.program.Log.Warn("redoubt reset-user has given a user a new password and all rights",
			"event", "reset_user", "user", user)
		err = errors.Join(os.Remove(path), n.program.Disk.SyncDir(n.config.DataDir))
	}
	if err != nil {
		n.program.Log.Error("the request of redoubt reset-user stays in the data directory",
			"event", "reset_user", "file", path, "err", err)
	}
}
