package kubernetes

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"
)

// patience is longer than a rolling upgrade of three pods.
const patience = 4 * time.Minute

var dateTime = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z`)

// operator types commands into a shell, in the directory with the charts.
type operator struct{ t *testing.T }

func newOperator(t *testing.T) *operator {
	if *filesFlag == "" {
		t.Skip("needs a Kubernetes: make kubernetes")
	}
	t.Chdir(*filesFlag)
	o := &operator{t}
	o.writeFile("values.yaml", values)
	t.Cleanup(func() {
		if t.Failed() {
			out, _ := o.try("kubectl get pod,pvc -o wide; kubectl logs --prefix --tail=40 " + nodePods)
			t.Log(out)
		}
		o.follow("uninstall")
	})
	return o
}

func (o *operator) writeFile(name, text string) {
	o.t.Helper()
	if err := os.WriteFile(name, []byte(strings.ReplaceAll(text, "\t", " ")), 0o600); err != nil {
		o.t.Fatal(err)
	}
}

func (o *operator) try(script string) (output string, err error) {
	out, err := exec.Command("timeout", fmt.Sprint(patience.Seconds()), "bash", "-ec", script).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (o *operator) run(script string) (output string) {
	o.t.Helper()
	out, err := o.try(script)
	if err != nil {
		o.t.Fatalf("%s\n%v\n%s", script, err, out)
	}
	return out
}

// cli sends a command in a pod. An error reply ends the test.
func (o *operator) cli(pod, args string) {
	o.t.Helper()
	o.run("kubectl exec " + pod + " -- /redoubt cli -e " + args)
}

func (o *operator) password() string {
	return o.run("kubectl get secret redoubt -o jsonpath='{.data.password}' | base64 -d")
}

// block returns the code that KUBERNETES.md marks with a name.
func (o *operator) block(name string) string {
	o.t.Helper()
	page, err := os.ReadFile("KUBERNETES.md")
	_, rest, found := strings.Cut(string(page), "<!-- trial: "+name+" -->\n```")
	if err != nil || !found {
		o.t.Fatalf("KUBERNETES.md has no code for %q (%v)", name, err)
	}
	_, rest, _ = strings.Cut(rest, "\n") // the language
	code, _, _ := strings.Cut(rest, "```")
	return code
}

// follow runs a block of KUBERNETES.md. Pairs of words fill in its placeholders.
func (o *operator) follow(name string, pairs ...string) (output string) {
	o.t.Helper()
	return o.run(strings.NewReplacer(pairs...).Replace(o.block(name)))
}

// await asks rarely, because each question starts a process.
func (o *operator) await(what string, condition func() bool) {
	o.t.Helper()
	for tick, end := time.Tick(500*time.Millisecond), time.After(patience); !condition(); {
		select {
		case <-tick:
		case <-end:
			o.t.Fatalf("waited %v for: %s", patience, what)
		}
	}
}

// awaitReady waits until this many pods of a release are ready and are not being deleted.
func (o *operator) awaitReady(release string, pods int) {
	o.t.Helper()
	ready := regexp.MustCompile(`(?m)^` + release + `-\d+ +1/1 +Running`)
	o.await(fmt.Sprintf("%d ready pods of %s", pods, release), func() bool {
		return len(ready.FindAllString(o.run("kubectl get pod"), -1)) == pods
	})
}

// awaitHealthy returns the output of "redoubt status".
func (o *operator) awaitHealthy(release string, members int) (status string) {
	o.t.Helper()
	o.awaitReady(release, members)
	want := fmt.Sprintf("%d of %[1]d members up", members)
	o.await(want+", and no problem", func() bool {
		var err error
		status, err = o.try("kubectl exec " + release + "-0 -- /redoubt status")
		return err == nil && strings.Contains(status, want)
	})
	return status
}
