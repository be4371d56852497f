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

	"golang.org/x/sys/unix"

	"redoubt/server/config"
)

// DropRoot does what the setting run-as says. A container may forbid it, or have files that only root can use, and
// Redis would run there. So the node then stays root, and warns.
func DropRoot(c *config.Settings, log *slog.Logger) error {
	if c.RunAs == 0 {
		return nil
	}
	if os.Geteuid() == 0 {
		if uid, err := takeOver(c); err != nil {
			log.Warn("the node runs as root", "event", "config", "err", err)
		} else if err := become(uid); err != nil {
			return err
		}
	}
	return checkWritable(c.DataDir)
}

// checkWritable says what to change in the container. The node itself reports all other errors of the directory.
func checkWritable(dir string) error {
	info, err := os.Stat(dir)
	if err != nil || !errors.Is(access(dir, unix.W_OK), fs.ErrPermission) {
		return nil
	}
	return fmt.Errorf("user %d may not write to %s, which belongs to user %d: "+
		"run the container as that user, or change the owner of the volume", os.Geteuid(), dir, ownerOf(info))
}

func access(path string, mode uint32) error {
	return unix.Faccessat(unix.AT_FDCWD, path, mode, unix.AT_EACCESS)
}

// checkAccess returns an error if the present user may not use a path that the node needs. It leaves out the data
// directory, where the user gets all files.
func checkAccess(c *config.Settings) error {
	needs := map[string]uint32{}
	for _, file := range []string{c.ACLFile, c.TLSCertFile, c.TLSKeyFile, c.TLSCAFile, c.TLSCADir} {
		needs[file] = unix.R_OK
	}
	for _, port := range c.ClientPorts() {
		if port.Network == "unix" {
			needs[filepath.Dir(port.Addr)] = unix.W_OK
		}
	}
	for path, mode := range needs {
		if err := access(path, mode); errors.Is(err, fs.ErrPermission) && !isWithin(path, c.DataDir) {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	return nil
}

func isWithin(path, dir string) bool {
	path, _ = filepath.Abs(path) // without a working directory, Rel fails
	dir, _ = filepath.Abs(dir)
	rest, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rest)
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
// another owner: that of the files of Redis in it, or else the user of run-as.
func takeOver(c *config.Settings) (uid int, err error) {
	dir := c.DataDir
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
	uid = cmp.Or(ownerOf(info), ownerOfRedisFiles(c), c.RunAs)
	if err := tryAs(uid, func() error { return checkAccess(c) }); err != nil {
		return 0, fmt.Errorf("it cannot work as user %d: %w", uid, err)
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

// ownerOfRedisFiles returns 0 if there are none. Their server must still read them when it comes back.
func ownerOfRedisFiles(c *config.Settings) int {
	files := c.RedisFiles()
	for _, name := range []string{files.DBFilename, files.AppendDirname, files.AppendFilename} {
		if info, err := os.Lstat(filepath.Join(c.DataDir, name)); err == nil && ownerOf(info) != 0 {
			return ownerOf(info)
		}
	}
	return 0
}

func ownerOf(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }

// tryAs changes the user, calls try, and takes the change back. Root may lose access to the files that it gives
// away, so it must know the result before.
func tryAs(uid int, try func() error) error {
	gid := os.Getegid()
	groups, err := os.Getgroups()
	if err != nil {
		return err
	}
	if err := syscall.Setegid(uid); err != nil {
		return err
	}
	err = cmp.Or(leaveGroupOfRoot(), syscall.Seteuid(uid))
	if err == nil {
		err = try()
	}
	return errors.Join(err, syscall.Seteuid(0), syscall.Setegid(gid), setGroups(groups))
}

func leaveGroupOfRoot() error {
	groups, err := os.Getgroups()
	if err != nil {
		return err
	}
	return setGroups(slices.DeleteFunc(groups, func(gid int) bool { return gid == 0 }))
}

// setGroups makes no system call if nothing changes, because a user namespace may forbid it.
func setGroups(groups []int) error {
	if now, err := os.Getgroups(); err != nil || slices.Equal(now, groups) {
		return err
	}
	return syscall.Setgroups(groups)
}

// become changes the user and the group of all threads for good. The process keeps the groups that the container
// has added for its volumes, but not that of root.
func become(uid int) error {
	if err := cmp.Or(leaveGroupOfRoot(), syscall.Setgid(uid), syscall.Setuid(uid)); err != nil {
		return fmt.Errorf("becoming user %d: %w", uid, err)
	}
	return nil
}
