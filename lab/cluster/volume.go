package cluster

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Volume is an ext4 file system in a file. Unlike a tmpfs, it takes no memory of a node, and frees blocks late.
type Volume struct {
	device string // a loop device
	dir    string
}

// NewVolume creates the file image and mounts it at dir. It needs Linux and root.
func NewVolume(image, dir string, sizeBytes int64) (*Volume, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	// Root gets no reserve, so that the node sees the same free space as any other user.
	if err := tool("", "mkfs.ext4", "-q", "-m", "0", image, fmt.Sprint(sizeBytes>>10, "K")); err != nil {
		return nil, err
	}
	device, err := toolOutput("", "losetup", "--find", "--show", image)
	if err != nil {
		return nil, err
	}
	v := &Volume{device, dir}
	if err := tool("", "mount", device, dir); err != nil {
		_ = tool("", "losetup", "--detach", device) // report the first error
		return nil, err
	}
	return v, nil
}

// From the kernel's ext4.h.
const (
	ext4Shutdown   = 0x8004587d
	ext4NoLogFlush = 2
)

// CutPower drops all that was not synced, and mounts the volume again. No process may have a file open.
func (v *Volume) CutPower() error {
	root, err := os.Open(v.dir)
	if err != nil {
		return err
	}
	err = unix.IoctlSetPointerInt(int(root.Fd()), ext4Shutdown, ext4NoLogFlush)
	root.Close()
	if err != nil {
		return fmt.Errorf("shutting down the file system at %s: %w", v.dir, err)
	}
	if err := tool("", "umount", v.dir); err != nil {
		return err
	}
	// Another mount namespace may have a copy of the mount. The file system stays shut down while a copy exists.
	// Linux unmounts all copies when the mount point is removed (mount_namespaces(7)).
	if err := os.Remove(v.dir); err != nil {
		return err
	}
	if err := os.Mkdir(v.dir, 0o700); err != nil {
		return err
	}
	return tool("", "mount", v.device, v.dir)
}

// Close unmounts the volume. Its image remains.
func (v *Volume) Close() error {
	if err := tool("", "umount", "--lazy", v.dir); err != nil {
		return err
	}
	return tool("", "losetup", "--detach", v.device)
}
