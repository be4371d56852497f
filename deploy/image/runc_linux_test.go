package main

import (
	"cmp"
	"crypto/rand"
	"debug/elf"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
)

// engine runs the image with runc, as Docker would.
type engine struct {
	config v1.Config
	files  string // the unpacked image
	// A program of TEST_PROGRAM may need the C library of this machine. That of a release is static.
	libraries []string
}

func newEngine(t *testing.T) *engine {
	if _, err := exec.LookPath("runc"); err != nil || os.Geteuid() != 0 || testing.Short() {
		t.Skip("it needs runc and root, and builds the program")
	}
	dir := t.TempDir()
	busybox, files, oci := filepath.Join(dir, "busybox"), filepath.Join(dir, "files"), filepath.Join(dir, "image")
	// The installed packages stand for those that busybox.sh downloads.
	for _, name := range []string{"busybox-static", "bash-static"} {
		if _, err := os.Stat("/usr/share/doc/" + name + "/copyright"); err != nil {
			t.Skipf("Debian's package %s is not installed", name)
		}
	}
	output(t, "sh", "-c", `mkdir "$0" && ln -s /bin /usr "$0" && echo busybox=1 >"$0/built-from"`, busybox)
	program := os.Getenv("TEST_PROGRAM")
	if program == "" {
		program = filepath.Join(dir, "redoubt")
		output(t, "env", "CGO_ENABLED=0", "go", "build", "-C", "../..", "-trimpath", "-o", program, "./cmd/redoubt")
	}
	converter := filepath.Join(dir, "redoubt-convert")
	output(t, "../converter.sh", "--optional", dir)
	output(t, "./files.sh", files, program, converter, busybox)
	check(t, run([]string{"../../Dockerfile", oci, "test", "amd64=" + files}, "1700000000"))

	all := must(layout.ImageIndexFromPath(oci))
	index := must(all.ImageIndex(must(all.IndexManifest()).Manifests[0].Digest))
	image := must(index.Image(must(index.IndexManifest()).Manifests[0].Digest))
	e := &engine{config: must(image.ConfigFile()).Config, files: filepath.Join(dir, "unpacked")}
	check(t, os.Mkdir(e.files, 0o755))
	unpack := exec.Command("tar", "-x", "--numeric-owner", "-C", e.files)
	unpack.Stdin = must(must(image.Layers())[0].Uncompressed())
	check(t, unpack.Run())

	binary := must(elf.Open(program))
	defer binary.Close()
	if binary.Section(".interp") != nil {
		e.libraries = must(filepath.Glob("/lib*"))
	}
	return e
}

func output(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command(args[0], args[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v\n%s", args, err, out)
	}
	return string(out)
}

// options is what a compose file or a pod says about a container.
type options struct {
	entrypoint, command, env []string
	uid                      int               // also the group
	capabilities             []string          // nil: those of Docker
	readOnly                 bool              // the files of the image
	mounts                   map[string]string // the contents of read-only files, by path
	volume                   string            // the directory for /data; "": a new volume of Docker
	volumes                  map[string]string // other directories, by their path in the container
	workDir                  string            // "": that of the image
	memoryBytes              int64             // the limit of the container; 0: none
}

var dockerCapabilities = strings.Fields(`CAP_CHOWN CAP_DAC_OVERRIDE CAP_FOWNER CAP_FSETID CAP_KILL CAP_SETGID CAP_SETUID
	CAP_SETPCAP CAP_NET_BIND_SERVICE CAP_NET_RAW CAP_SYS_CHROOT CAP_MKNOD CAP_AUDIT_WRITE CAP_SETFCAP`)

type object = map[string]any

// bundle writes the files that runc needs into dir.
func (e *engine) bundle(t *testing.T, dir string, o options) {
	output(t, "cp", "--archive", "--link", e.files, filepath.Join(dir, "rootfs"))
	mounts := []object{
		{"destination": "/proc", "type": "proc", "source": "proc"},
		{"destination": "/dev", "type": "tmpfs", "source": "tmpfs", "options": []string{"mode=755"}},
		{"destination": "/sys/fs/cgroup", "type": "cgroup", "source": "cgroup", "options": []string{"ro"}},
	}
	bind := func(source, destination, mode string) {
		mounts = append(mounts, object{"source": source, "destination": destination, "options": []string{"rbind", mode}})
	}
	bind(cmp.Or(o.volume, filepath.Join(dir, "rootfs", "data")), "/data", "rw")
	for path, volume := range o.volumes {
		bind(volume, path, "rw")
	}
	for _, library := range e.libraries {
		bind(library, library, "ro")
	}
	files := map[string]string{"/etc/hosts": "127.0.0.1 localhost\n::1 localhost\n"}
	maps.Copy(files, o.mounts)
	for path, content := range files {
		file := filepath.Join(dir, "mount-"+filepath.Base(path))
		check(t, os.WriteFile(file, []byte(content), 0o644))
		bind(file, path, "ro")
	}
	if o.entrypoint == nil {
		o.entrypoint = e.config.Entrypoint
	}
	if o.capabilities == nil {
		o.capabilities = dockerCapabilities
	}
	capabilities := object{"bounding": o.capabilities}
	if o.uid == 0 {
		capabilities["effective"], capabilities["permitted"] = o.capabilities, o.capabilities
	}
	var namespaces []object
	for _, kind := range []string{"pid", "network", "ipc", "uts", "mount"} {
		namespaces = append(namespaces, object{"type": kind})
	}
	linux := object{"namespaces": namespaces}
	if o.memoryBytes > 0 {
		linux["resources"] = object{"memory": object{"limit": o.memoryBytes, "swap": o.memoryBytes}}
	}
	check(t, os.WriteFile(filepath.Join(dir, "config.json"), must(json.Marshal(object{
		"ociVersion": "1.0.2",
		"root":       object{"path": "rootfs", "readonly": o.readOnly},
		"mounts":     mounts,
		"linux":      linux,
		"process": object{
			"args": slices.Concat(o.entrypoint, o.command), "env": slices.Concat(e.config.Env, o.env),
			"cwd": cmp.Or(o.workDir, e.config.WorkingDir), "capabilities": capabilities, "noNewPrivileges": true,
			"user": object{"uid": o.uid, "gid": o.uid, "additionalGids": []int{o.uid}},
		},
	})), 0o600))
}

type container struct {
	t       *testing.T
	dir, id string
	runc    *exec.Cmd
	ended   chan struct{}
}

func (e *engine) start(t *testing.T, o options) *container {
	c := &container{t: t, dir: t.TempDir(), id: "redoubt-test-" + rand.Text(), ended: make(chan struct{})}
	e.bundle(t, c.dir, o)
	log := must(os.Create(filepath.Join(c.dir, "log")))
	defer log.Close()
	c.runc = c.command("run", "--bundle", c.dir, "--pid-file", filepath.Join(c.dir, "pid"), c.id)
	c.runc.Stdout, c.runc.Stderr = log, log
	check(t, c.runc.Start())
	go func() {
		_ = c.runc.Wait()
		close(c.ended)
	}()
	t.Cleanup(func() {
		_ = c.command("delete", "--force", c.id).Run()
		<-c.ended
		if t.Failed() {
			t.Logf("the container has printed:\n%s", c.log())
		}
	})
	return c
}

func (c *container) command(args ...string) *exec.Cmd {
	return exec.Command("runc", append([]string{"--root", filepath.Join(c.dir, "state")}, args...)...)
}

func (c *container) log() string { return string(must(os.ReadFile(filepath.Join(c.dir, "log")))) }

// exec runs a program in the container, and returns its standard output.
func (c *container) exec(args ...string) (string, error) {
	out, err := c.command(append([]string{"exec", c.id}, args...)...).Output()
	return strings.TrimSpace(string(out)), err
}

// wantReply checks that the output of a command contains a text.
func (c *container) wantReply(command, want string) {
	c.t.Helper()
	if got, err := c.exec(strings.Fields(command)...); !strings.Contains(got, want) {
		c.t.Errorf("%s: %q, %v; want %s", command, got, err, want)
	}
}

// awaitHealthy repeats a health check until it succeeds.
func (c *container) awaitHealthy(healthCheck []string) {
	c.t.Helper()
	for tick, end := time.Tick(200*time.Millisecond), time.After(time.Minute); ; {
		out, err := c.exec(healthCheck...)
		if err == nil {
			return
		}
		select {
		case <-tick:
		case <-c.ended:
			c.t.Fatalf("the container has ended with %v", c.runc.ProcessState)
		case <-end:
			c.t.Fatalf("%q: %v: %s", healthCheck, err, out)
		}
	}
}

func (c *container) awaitExit() int {
	c.t.Helper()
	select {
	case <-c.ended:
	case <-time.After(time.Minute):
		c.t.Fatal("the container does not end")
	}
	return c.runc.ProcessState.ExitCode()
}

// stop is "docker stop".
func (c *container) stop() {
	c.t.Helper()
	check(c.t, c.command("kill", c.id, "TERM").Run())
	if code := c.awaitExit(); code != 0 {
		c.t.Errorf("exit code %d after SIGTERM", code)
	}
}

// proc returns a file that the kernel has about the first process.
func (c *container) proc(name string) string {
	text, _ := os.ReadFile(filepath.Join("/proc", string(must(os.ReadFile(filepath.Join(c.dir, "pid")))), name))
	return string(text)
}

// openPorts returns the ports that other machines can reach.
func (c *container) openPorts() string {
	listening := regexp.MustCompile(`(?m)^ *\d+: (\w+):(\w+) \w+:\w+ 0A `)
	var ports []string
	for _, m := range listening.FindAllStringSubmatch(c.proc("net/tcp")+c.proc("net/tcp6"), -1) {
		if m[1] != "0100007F" && m[1] != "00000000000000000000000001000000" {
			ports = append(ports, fmt.Sprint(must(strconv.ParseUint(m[2], 16, 16))))
		}
	}
	slices.Sort(ports)
	return cmp.Or(strings.Join(slices.Compact(ports), " "), "none")
}

// wantUser checks all IDs of the first process. Only root may have capabilities, or the group of root.
func (c *container) wantUser(uid int) {
	c.t.Helper()
	status := c.proc("status")
	ids := strings.Repeat(fmt.Sprint("\t", uid), 4) + "\n"
	isPlain := strings.Contains(status, "CapPrm:\t0000000000000000\n") && !strings.Contains(status, "Groups:\t0 ")
	if !strings.Contains(status, "Uid:"+ids+"Gid:"+ids) || uid != 0 && !isPlain {
		c.t.Errorf("the node is not just user %d:\n%s", uid, status)
	}
}
