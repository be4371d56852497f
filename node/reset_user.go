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

	"redoubt/admin"
	"redoubt/fsm/acl"
)

// resetUser executes the request of `redoubt reset-user`, if there is one.
func (p *process) resetUser(ctx context.Context) {
	path := filepath.Join(p.config.DataDir, admin.ResetUserName)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	user, hash, _ := strings.Cut(strings.TrimSpace(string(text)), " ")
	if sum, _ := hex.DecodeString(hash); err == nil && (len(sum) != sha256.Size || user == acl.DefaultUser) {
		err = errors.New("the file is damaged: run redoubt reset-user again")
	}
	if err == nil {
		if !p.server.MakeAdministrator(ctx, user, hash) {
			return
		}
		p.Log.Warn("redoubt reset-user has given a user a new password and all rights", "event", "reset_user", "user", user)
		err = errors.Join(os.Remove(path), p.Disk.SyncDir(p.config.DataDir))
	}
	if err != nil {
		p.Log.Error("the request of redoubt reset-user stays in the data directory", "event", "reset_user", "file", path, "err", err)
	}
}
