package cgroup

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const mb, machineBytes = 1 << 20, 8 << 30

type files = map[string]string

// read makes the files of a machine whose process has 50 MB of its own. ROOT in their texts stands for their directory.
func read(t *testing.T, parts ...files) Account {
	t.Helper()
	root, pages := t.TempDir(), mb/os.Getpagesize()
	all := files{"proc/7/statm": fmt.Sprintf("900000 %d %d 10 0 1000 0\n", 70*pages, 20*pages)}
	for _, part := range parts {
		maps.Copy(all, part)
	}
	for name, text := range all {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(strings.ReplaceAll(text, "ROOT", root)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("7", filepath.Join(root, "proc/self")); err != nil {
		t.Fatal(err)
	}
	return Find(filepath.Join(root, "proc")).Read(machineBytes)
}

func number(megabytes int64) string { return fmt.Sprintln(megabytes * mb) }

// statV2 has 5 MB of the kernel, 10 MB of sockets and 3 MB of tmpfs. The kernel can take the rest back.
func statV2(anonMB int64) string {
	return "anon " + number(anonMB) + "file " + number(60) + "kernel " + number(25) + "kernel_stack " + number(1) +
		"pagetables " + number(1) + "percpu " + number(1) + "sock " + number(10) + "shmem " + number(3) +
		"slab_reclaimable " + number(20) + "slab_unreclaimable " + number(2) + "slab " + number(22) + "pgfault 123456\n"
}

func TestVersion2(t *testing.T) {
	machine := files{
		"proc/7/cgroup":              "0::/pod/node\n",
		"proc/7/mountinfo":           "30 24 0:26 / ROOT/cg rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n",
		"cg/pod/memory.max":          "max\n",
		"cg/pod/memory.high":         "max\n",
		"cg/pod/memory.stat":         statV2(90),
		"cg/pod/node/memory.max":     "max\n",
		"cg/pod/node/memory.high":    "max\n",
		"cg/pod/node/memory.stat":    statV2(57),
		"cg/pod/sidecar/memory.high": number(16),
	}
	const node, pod = "cg/pod/node/memory.", "cg/pod/memory."
	for name, test := range map[string]struct {
		files
		limitMB, othersMB int64
	}{
		"no limit":                  {nil, 0, 0},
		"memory.max":                {files{node + "max": number(128)}, 128, 25},
		"a lower memory.high":       {files{node + "max": number(256), node + "high": number(128)}, 128, 25},
		"a higher memory.high":      {files{node + "max": number(256), node + "high": number(512)}, 256, 25},
		"more than the machine":     {files{node + "max": number(64 << 10)}, 0, 0},
		"a lower limit above":       {files{node + "max": number(256), pod + "max": number(200)}, 200, 58},
		"the same limit above":      {files{node + "max": number(256), pod + "max": number(256)}, 256, 58},
		"a namespace":               {files{"proc/7/cgroup": "0::/\n", "cg/memory.max": number(300), "cg/memory.stat": statV2(50)}, 300, 18},
		"outside of a namespace":    {files{"proc/7/cgroup": "0::/../other\n", "cg/memory.max": number(300)}, 0, 0},
		"no cgroup that is mounted": {files{"proc/7/mountinfo": ""}, 0, 0},
	} {
		want := Account{test.limitMB * mb, test.othersMB * mb, min(test.limitMB, 10) * mb}
		if got := read(t, machine, test.files); got != want {
			t.Errorf("%s: %+v, want %+v", name, got, want)
		}
	}
}

func TestVersion1(t *testing.T) {
	const unlimited = "9223372036854771712\n"
	stat := func(limit string) string {
		return "rss 4096\nhierarchical_memory_limit " + limit + "total_cache " + number(60) + "total_rss " + number(57) +
			"total_shmem " + number(3)
	}
	container := files{ // only its own cgroup is mounted
		"proc/7/cgroup": "5:cpu,cpuacct:/docker/a\n4:memory:/docker/a\n0::/docker/a\n",
		"proc/7/mountinfo": "31 24 0:27 /docker/a ROOT/cpu ro - cgroup cgroup rw,cpu,cpuacct\n" +
			"32 24 0:28 /docker/a ROOT/cg ro - cgroup cgroup rw,memory\n" +
			"33 24 0:29 / ROOT/unified ro - cgroup2 cgroup2 rw\n",
		"cg/memory.stat":                    stat(number(128)),
		"cg/memory.kmem.usage_in_bytes":     number(5),
		"cg/memory.kmem.tcp.usage_in_bytes": number(10),
	}
	for name, test := range map[string]struct {
		files
		want Account
	}{
		"a limit":              {nil, Account{128 * mb, 25 * mb, 10 * mb}},
		"no limit":             {files{"cg/memory.stat": stat(unlimited)}, Account{}},
		"caches of the kernel": {files{"cg/memory.kmem.usage_in_bytes": number(60)}, Account{128 * mb, 36 * mb, 10 * mb}},
	} {
		if got := read(t, container, test.files); got != test.want {
			t.Errorf("%s: %+v, want %+v", name, got, test.want)
		}
	}
}
