// Package cgroup reads what the kernel allows the container of this process, and what it has charged to it.
//
// It follows Documentation/admin-guide/cgroup-v2.rst and cgroup-v1/memory.rst of Linux. Only memory that the kernel
// cannot take back counts as used. So the cache of files does not count, but the files of a tmpfs do.
package cgroup
