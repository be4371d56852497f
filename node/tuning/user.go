package tuning

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"redoubt/server/config"
)

// DropRoot does what the setting run-as says. A container may forbid it, and Redis would run there. So the node
// then stays root, and warns.
func DropRoot(c *config.Settings, log *slog.Logger) error {
	if c.RunAs == 0 || os.Geteuid() != 0 {
		return nil
	}
	uid, err := takeOver(c.DataDir, c.RunAs)
	if err != nil {
		log.Warn("the node runs as root", "event", "config", "err", err)
		return nil
	}
	return become(uid)
}

// BecomeOwner lets root continue as the owner of a directory. Without capabilities, root cannot read its files.
func BecomeOwner(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	return become(ownerOf(info))
}

// takeOver returns the user of a data directory, and gives it all files there. Only a directory of root gets
// another owner, defaultUID.
func takeOver(dir string, defaultUID int) (uid int, err error) {
	parent := filepath.Dir(filepath.Clean(dir)) // it stays with root, and the user must get through it
	if err := cmp.Or(os.MkdirAll(parent, 0o755), os.MkdirAll(dir, 0o700)); err != nil {
		return 0, err
	}
	info, err := os.Stat(dir)
	if err != nil {
		return 0, err
	}
	if top, err := os.Stat("/"); err != nil || os.SameFile(top, info) {
		return 0, errors.New("the data directory is the root directory")
	}
	uid = cmp.Or(ownerOf(info), defaultUID)
	if err := mayBecome(uid); err != nil {
		return 0, fmt.Errorf("it may not become user %d: %w", uid, err)
	}
	root, err := os.OpenRoot(dir) // no link leads out of it
	if err != nil {
		if errors.Is(err, fs.ErrPermission) && ownerOf(info) == uid {
			return uid, nil // the container lets only the owner read it
		}
		return 0, err
	}
	defer root.Close()
	if ownerOf(info) != uid {
		if err := root.Lchown(".", uid, -1); err != nil {
			return 0, err
		}
	}
	// A file may be mounted read-only. If the node needs a file that it cannot get, it says so later.
	return uid, fs.WalkDir(root.FS(), ".", func(path string, _ fs.DirEntry, _ error) error {
		if info, err := root.Lstat(path); err == nil && ownerOf(info) != uid {
			_ = root.Lchown(path, uid, -1)
		}
		return nil
	})
}

func ownerOf(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }

// mayBecome tries the change, and takes it back. Root may lose access to the files that it gives away, so
// it must know this before.
func mayBecome(uid int) error {
	gid := os.Getegid()
	if err := syscall.Setegid(uid); err != nil {
		return err
	}
	err := syscall.Seteuid(uid)
	return errors.Join(err, syscall.Seteuid(0), syscall.Setegid(gid))
}

// become changes the user and the group of all threads for good. The process keeps the groups that the container
// has added for its volumes, but not that of root.
func become(uid int) error {
	groups, err := os.Getgroups()
	if err == nil && slices.Contains(groups, 0) {
		err = syscall.Setgroups(slices.DeleteFunc(groups, func(gid int) bool { return gid == 0 }))
	}
	if err := cmp.Or(err, syscall.Setgid(uid), syscall.Setuid(uid)); err != nil {
		return fmt.Errorf("becoming user %d: %w", uid, err)
	}
	return nil
}
