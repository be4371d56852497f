package deploy

import (
	"bytes"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
)

// Real nodes run with the arguments, variables, volumes and probes of the chart. They go through the life
// of a release: backup, more replicas, a lost volume, and a restore into a new release.
func TestPodsOfTheChart(t *testing.T) {
	if testing.Short() {
		t.Skip("it builds the program")
	}
	const values = "tls: {existingSecret: tls}, backup: {to: /backup/a, every: 1s, existingClaim: nfs}"
	k := newKubelet(t, install(t, values))
	pod := k.release.nodes().Spec.Template.Spec
	stop := []func(){k.start("redoubt-0", pod)}
	k.untilAlive(0) // Kubernetes must not restart a node that waits for the others
	if k.probe(0, pod.Containers[0].ReadinessProbe) {
		t.Error("a node without a cluster is ready")
	}
	initJob := k.command("init", k.release.initJob().Spec.Template.Spec)
	k.check(initJob.Start())
	stop = append(stop, k.startNodes(1, 2)...)
	k.check(initJob.Wait())
	k.release.initJob().Status.Succeeded = 1
	k.until("a write", func() bool { return k.key(1, "PUT") == http.StatusNoContent })

	stopBackup := k.start("backup", k.release["Deployment/redoubt-backup"].(*apps.Deployment).Spec.Template.Spec)
	k.until("a backup", func() bool {
		return exec.Command(k.program, "backup", "verify", filepath.Join(k.dir, "nfs", "a")).Run() == nil
	})
	stopBackup()

	stop[0]()
	if err := os.RemoveAll(filepath.Join(k.dir, "data-redoubt-0")); err != nil {
		t.Fatal(err)
	}
	stop = append(stop, k.startNodes(0)...)
	k.untilVoters("redoubt-0.2", "redoubt-1", "redoubt-2")

	k.release = k.release.upgrade(t, values+", replicas: 4")
	stop = append(stop, k.startNodes(3)...)
	k.untilVoters("redoubt-0.2", "redoubt-1", "redoubt-2", "redoubt-3")
	k.until("the key on the new node", func() bool { return k.key(3, "GET") == http.StatusOK })

	for _, s := range stop {
		s()
	}
	for i := range 4 {
		if err := os.RemoveAll(filepath.Join(k.dir, fmt.Sprint("data-redoubt-", i))); err != nil {
			t.Fatal(err)
		}
	}
	restored := strings.Replace(values, "/backup/a", "/backup/b", 1)
	k.release = install(t, restored+", restore: {from: /backup/a}")
	job := k.release.restoreJob()
	if out, err := k.command("restore", job.Spec.Template.Spec).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	job.Status.Succeeded = 1
	k.release = k.release.upgrade(t, restored)
	k.startNodes(0, 1, 2)
	k.untilVoters("redoubt-0", "redoubt-1", "redoubt-2")
	k.until("the restored key", func() bool { return k.key(2, "GET") == http.StatusOK })
}

// kubelet runs the containers of a release as processes. Each pod has its own loopback address in place
// of its name, and each volume is a directory.
type kubelet struct {
	t            *testing.T
	release      release
	dir, program string
	network      string // the first three numbers of the addresses
	client       *http.Client
}

// A real server may listen on all addresses of this machine at the usual ports.
func otherPorts(text string) string {
	return strings.NewReplacer(":6379", ":17500", ":7379", ":17501").Replace(text)
}

func newKubelet(t *testing.T, r release) *kubelet {
	k := &kubelet{t: t, release: r, dir: t.TempDir(), network: fmt.Sprintf("127.%d.%d.", 1+rand.N(250), rand.N(250))}
	k.program = filepath.Join(k.dir, "redoubt")
	if out, err := exec.Command("go", "build", "-C", "..", "-o", k.program, "./cmd/redoubt").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	k.client = &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, // as the probes of Kubernetes
	}}
	k.writeCertificate(filepath.Join(k.dir, "tls"))
	return k
}

func (k *kubelet) ip(pod int) string { return fmt.Sprint(k.network, pod+1) }

func (k *kubelet) check(err error) {
	k.t.Helper()
	if err != nil {
		k.t.Fatal(err)
	}
}

// writeCertificate writes a certificate that is its own authority. It has only the name of the service.
func (k *kubelet) writeCertificate(dir string) {
	public, private, err := ed25519.GenerateKey(nil)
	k.check(err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(1000 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, IPAddresses: []net.IP{net.ParseIP(k.ip(servicePod))}}
	certificate, err := x509.CreateCertificate(nil, template, template, public, private)
	k.check(err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	k.check(err)
	k.check(os.Mkdir(dir, 0o700))
	for name, block := range map[string]*pem.Block{
		"ca.crt": {Type: "CERTIFICATE", Bytes: certificate}, "tls.crt": {Type: "CERTIFICATE", Bytes: certificate}, "tls.key": {Type: "PRIVATE KEY", Bytes: key},
	} {
		k.check(os.WriteFile(filepath.Join(dir, name), pem.EncodeToMemory(block), 0o600))
	}
}

// servicePod gets the connections to the service for clients.
const servicePod = 1

// resolve replaces the names that the services of the release create.
func (k *kubelet) resolve(text string) string {
	if set, ok := k.release["StatefulSet/redoubt"].(*apps.StatefulSet); ok {
		if s, ok := k.release["Service/"+set.Spec.ServiceName].(*core.Service); !ok || !s.Spec.PublishNotReadyAddresses {
			k.t.Fatal("pods that are not ready have no names")
		}
	}
	for i := range 4 {
		text = strings.ReplaceAll(text, fmt.Sprintf("redoubt-%d.redoubt-nodes.%s.svc", i, namespace), k.ip(i))
	}
	text = strings.ReplaceAll(text, "redoubt-init."+namespace+".svc:16379", k.ip(servicePod)+":27501")
	text = strings.ReplaceAll(text, "redoubt-peers."+namespace+".svc:16379", k.ip(servicePod)+":27500")
	return otherPorts(strings.ReplaceAll(text, "redoubt."+namespace+".svc", k.ip(servicePod)))
}

func (k *kubelet) command(name string, pod core.PodSpec) *exec.Cmd {
	c := pod.Containers[0]
	local := func(text string) string {
		text = k.resolve(strings.ReplaceAll(text, "$(REDOUBT_ID)", name))
		var number int
		if _, err := fmt.Sscanf(name, "redoubt-%d", &number); err == nil && strings.HasPrefix(text, ":") {
			return k.ip(number) + text
		}
		for _, m := range c.VolumeMounts {
			if before, after, ok := strings.Cut(text, m.MountPath+"/"); ok && (before == "" || strings.HasSuffix(before, "=")) {
				return before + filepath.Join(k.volume(name, pod, m.Name), after)
			}
		}
		return text
	}
	cmd := exec.CommandContext(k.t.Context(), k.program)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	for _, arg := range c.Args {
		cmd.Args = append(cmd.Args, local(arg))
	}
	cmd.Env = []string{}
	for _, v := range c.Env {
		value := local(v.Value)
		switch from := v.ValueFrom; {
		case from == nil:
		case from.FieldRef != nil && from.FieldRef.FieldPath == "metadata.name":
			value = name
		default:
			data, ok := k.release["Secret/"+from.SecretKeyRef.Name].(*core.Secret).Data[from.SecretKeyRef.Key]
			if !ok && from.SecretKeyRef.Optional == nil {
				k.t.Fatalf("the secret has no key for %s", v.Name)
			} else if !ok {
				continue
			}
			value = string(data)
		}
		cmd.Env = append(cmd.Env, v.Name+"="+value)
	}
	return cmd
}

func (k *kubelet) volume(podName string, pod core.PodSpec, name string) string {
	dir := name + "-" + podName // from volumeClaimTemplates
	for _, v := range pod.Volumes {
		if v.Name == name && v.Secret != nil {
			dir = v.Secret.SecretName
		} else if v.Name == name {
			dir = v.PersistentVolumeClaim.ClaimName
		}
	}
	k.check(os.MkdirAll(filepath.Join(k.dir, dir, "lost+found"), 0o700))
	return filepath.Join(k.dir, dir)
}

func (k *kubelet) start(name string, pod core.PodSpec) (stop func()) {
	var log bytes.Buffer
	cmd := k.command(name, pod)
	cmd.Stdout, cmd.Stderr = &log, &log
	k.check(cmd.Start())
	stop = func() {
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()
	}
	k.t.Cleanup(func() {
		stop()
		if k.t.Failed() {
			k.t.Logf("%s:\n%s", name, &log)
		}
	})
	return stop
}

// startNodes returns when all probes of these pods succeed.
func (k *kubelet) startNodes(numbers ...int) (stop []func()) {
	pod := k.release.nodes().Spec.Template.Spec
	c := pod.Containers[0]
	for _, i := range numbers {
		stop = append(stop, k.start(fmt.Sprint("redoubt-", i), pod))
		k.untilAlive(i)
	}
	for _, i := range numbers {
		k.until("the probe of readiness", func() bool { return k.probe(i, c.ReadinessProbe) })
	}
	return stop
}

func (k *kubelet) untilAlive(pod int) {
	c := k.release.nodes().Spec.Template.Spec.Containers[0]
	k.until("the probes of life", func() bool { return k.probe(pod, c.StartupProbe) && k.probe(pod, c.LivenessProbe) })
}

func (k *kubelet) probe(pod int, p *core.Probe) bool {
	ports := k.release.nodes().Spec.Template.Spec.Containers[0].Ports
	port := ports[slices.IndexFunc(ports, func(c core.ContainerPort) bool { return c.Name == p.HTTPGet.Port.StrVal })].ContainerPort
	return k.request("GET", fmt.Sprintf("%s://%s:%d%s", p.HTTPGet.Scheme, k.ip(pod), port, p.HTTPGet.Path), "") == http.StatusOK
}

func (k *kubelet) key(pod int, method string) (status int) {
	return k.request(method, "https://"+k.ip(pod)+":7379/v1/keys/k", string(k.release.secret().Data["password"]))
}

func (k *kubelet) request(method, url, password string) (status int) {
	request, err := http.NewRequest(method, otherPorts(url), nil)
	k.check(err)
	if password != "" {
		request.SetBasicAuth("default", password)
	}
	response, err := k.client.Do(request)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	return response.StatusCode
}

// untilVoters asks as "kubectl exec" does: with the variables of a pod.
func (k *kubelet) untilVoters(want ...string) {
	k.t.Helper()
	k.until(fmt.Sprint("the voters ", want), func() bool {
		cmd := k.command(fmt.Sprint("redoubt-", servicePod), k.release.nodes().Spec.Template.Spec)
		cmd.Args = []string{k.program, "member", "list"}
		out, _ := cmd.Output() // after an error there are no voters
		var got []string
		for line := range strings.Lines(string(out)) {
			if words := strings.Fields(line); slices.Contains(words, "voter") {
				got = append(got, words[0])
			}
		}
		slices.Sort(got)
		return slices.Equal(got, want)
	})
}

func (k *kubelet) until(what string, condition func() bool) {
	k.t.Helper()
	for tick, end := time.Tick(200*time.Millisecond), time.After(2*time.Minute); !condition(); {
		select {
		case <-tick:
		case <-end:
			k.t.Fatalf("waited in vain for %s", what)
		}
	}
}
