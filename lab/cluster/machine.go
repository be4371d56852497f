package cluster

import (
	"cmp"
	"errors"
)

// Machine is what each node has for itself: a memory cgroup, and a volume with the speed of a cloud disk.
type Machine struct {
	MemoryBytes int64
	VolumeBytes int64
	// The limits apply to reads and to writes separately. Cgroup v1 does not count what the kernel writes back
	// by itself.
	IOPS           int64
	BytesPerSecond int64
}

// moveTo gives the node its cgroup and its volume. After an error, leaveMachine removes what exists.
func (n *Node) moveTo(m Machine) (err error) {
	if n.volume, err = NewVolume(n.image(), n.DataDir, m.VolumeBytes); err != nil {
		return err
	}
	if n.Cgroup, err = NewCgroup(m.MemoryBytes); err != nil {
		return err
	}
	return cmp.Or(
		n.Cgroup.LimitReads(n.DataDir, m.IOPS, m.BytesPerSecond),
		n.Cgroup.LimitWrites(n.DataDir, m.IOPS, m.BytesPerSecond))
}

func (n *Node) image() string { return n.DataDir + ".ext4" }

// leaveMachine removes what moveTo has made, except for the image. It may be called again.
func (n *Node) leaveMachine() error {
	if n.volume == nil {
		return nil
	}
	err := n.volume.Close()
	if n.Cgroup != "" {
		err = errors.Join(err, n.Cgroup.Remove())
	}
	n.volume, n.Cgroup = nil, ""
	return err
}

// CutPower kills the process. With Config.Machine, the volume also loses all that was not synced.
func (n *Node) CutPower() error {
	n.Kill()
	if n.volume == nil {
		return nil
	}
	return n.volume.CutPower()
}
