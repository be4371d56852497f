package kubernetes

import (
	"flag"
	"os"
	"strings"
	"testing"
	"time"
)

var (
	filesFlag = flag.String("files", "", "directory with KUBERNETES.md and the charts; run.sh sets it")
	oldFlag   = flag.String("old", "", "the version from which to upgrade")
)

const (
	nodePods = "-l app.kubernetes.io/instance=redoubt,app.kubernetes.io/component=node"
	values   = "image: {repository: localhost/redoubt}\nresources: {requests: {cpu: 50m}}\n"
)

func TestInstallation(t *testing.T) {
	o := newOperator(t)
	o.run("helm install redoubt ./redoubt-0.5.0-chart.tgz --set image.repository=localhost/wrong")
	o.run("kubectl wait --for=create pod/redoubt-0 pod/redoubt-1 pod/redoubt-2")
	o.follow("correct")
	o.awaitHealthy("redoubt", 3)
	o.follow("uninstall")

	o.follow("install", "REGISTRY/redoubt", "localhost/redoubt --set resources.requests.cpu=50m")
	load := o.startLoad("redoubt")
	for _, trial := range []struct {
		name string
		run  func(*operator)
	}{
		{"delete one pod", func(o *operator) { o.run("kubectl delete pod redoubt-2") }},
		{"delete all pods", func(o *operator) { o.run("kubectl delete pod " + nodePods) }},
		{"from three to five and back", (*operator).growAndShrink},
		{"lose a volume", func(o *operator) { o.follow("replace volume") }},
		{"lose two volumes", func(o *operator) { o.loseTwoVolumes(load) }},
		{"turn the default user off", (*operator).turnDefaultUserOff},
		{"restore", func(o *operator) { o.restore(load) }},
		{"lose a machine", (*operator).loseMachine},
	} {
		ok := t.Run(trial.name, func(t *testing.T) {
			o := &operator{t}
			trial.run(o)
			began := time.Now()
			o.awaitReady("redoubt", 3)
			t.Logf("all pods are ready %.1f s after the last command", time.Since(began).Seconds())
			o.awaitHealthy("redoubt", 3)
			load.check(t)
		})
		if !ok {
			return
		}
	}
}

func TestAllVolumesAreLost(t *testing.T) {
	o := newOperator(t)
	o.run("helm install redoubt ./redoubt-0.5.0-chart.tgz -f values.yaml --wait")
	o.run("kubectl wait --for=condition=complete job -l app.kubernetes.io/component=init")
	o.run("kubectl delete pvc data-redoubt-0 data-redoubt-1 data-redoubt-2 --wait=false")
	o.run("kubectl delete pod " + nodePods)
	o.run("helm upgrade redoubt ./redoubt-0.5.0-chart.tgz -f values.yaml")
	for _, pod := range []string{"redoubt-0", "redoubt-1", "redoubt-2"} {
		o.await(pod+" waits for a person", func() bool {
			out, _ := o.try("kubectl logs " + pod)
			return strings.Contains(out, "no member has data")
		})
	}
	o.awaitReady("redoubt", 0)
	o.follow("new cluster")
	o.awaitHealthy("redoubt", 3)
}

func TestUpgrade(t *testing.T) {
	o := newOperator(t)
	o.run("helm install redoubt ./redoubt-" + *oldFlag + "-chart.tgz -f values.yaml")
	o.awaitHealthy("redoubt", 3)
	load := o.startLoad("redoubt")
	load.check(t)
	o.follow("upgrade")
	if status := o.awaitHealthy("redoubt", 3); strings.Contains(status, *oldFlag) {
		t.Errorf("a node still has the old version:\n%s", status)
	}
	load.check(t)
}

func (o *operator) growAndShrink() {
	o.follow("grow")
	o.awaitHealthy("redoubt", 5)
	o.follow("remove members")
	o.follow("shrink")
}

// loseTwoVolumes pauses the load, so that the last volume has all writes. Otherwise a recovery may lose some.
// It leaves no spare machine, so the pods with new volumes compete for the machine of the last one.
func (o *operator) loseTwoVolumes(l *load) {
	o.run("kubectl cordon -l kubernetes.io/hostname")
	defer o.run("kubectl uncordon -l kubernetes.io/hostname")
	o.run("kubectl uncordon $(kubectl get pod " + nodePods + " -o jsonpath={..spec.nodeName})")
	l.paused.Lock()
	defer l.paused.Unlock()
	o.cli("redoubt-2", "dbsize") // a read waits until this node has all writes
	o.run("kubectl delete pvc data-redoubt-0 data-redoubt-1 --wait=false")
	o.run("kubectl delete pod redoubt-0 redoubt-1")
	o.awaitReady("redoubt", 0)
	o.follow("prepare recovery")
	if got := o.run("kubectl get pod -l app.kubernetes.io/component=recover -o name"); got != "" {
		o.t.Fatalf("the recovery has started by itself: %s", got)
	}
	if out := o.follow("recover"); !strings.Contains(out, "What may be lost") {
		o.t.Errorf("the recovery does not say what may be lost:\n%s", out)
	}
	o.follow("start after recovery")
}

// turnDefaultUserOff loses a volume while only another user can log in.
func (o *operator) turnDefaultUserOff() {
	o.cli("redoubt-0", "acl setuser admin on '>secret' '~*' '&*' +@all")
	o.run("kubectl create secret generic redoubt-admin --from-literal=password=secret")
	o.writeFile("values.yaml", values+o.block("values without the default user"))
	o.follow("upgrade")
	o.cli("redoubt-0", "acl setuser default off")
	o.follow("replace volume")
	o.awaitHealthy("redoubt", 3)
	o.run("helm test redoubt")
	o.cli("redoubt-0", "--user admin -a secret acl setuser default on")
}

func (o *operator) restore(l *load) {
	o.writeFile("claim.yaml", `---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: backups},
 spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`)
	o.run("kubectl create -f claim.yaml")
	const backups = "\nbackup: {existingClaim: backups, every: 1s"
	old, err := os.ReadFile("values.yaml")
	if err != nil {
		o.t.Fatal(err)
	}
	o.writeFile("values.yaml", string(old)+backups+", to: /backup/redoubt}")
	o.writeFile("values2.yaml", values+"auth: {existingSecret: redoubt}"+backups+"}")
	o.follow("upgrade")
	o.await("a backup", func() bool { return o.backupEnd() != "" })
	l.check(o.t)

	l.paused.Lock()
	defer l.paused.Unlock()
	until := time.Now().UTC().Add(time.Second).Truncate(time.Second)
	o.await("a backup of the last write", func() bool {
		l.client.Set(o.t.Context(), "later", "", 0) // moves the time of the log
		end, _ := time.Parse(time.RFC3339, o.backupEnd())
		return end.After(until)
	})
	o.follow("restore", "s3://backups", "/backup", "2026-03-01T14:05:09Z", until.Format(time.RFC3339))
	o.awaitHealthy("redoubt2", 3)
	l.readBack(o.t, o.connect("redoubt2"))
	o.run("helm uninstall redoubt2 --wait")
}

// backupEnd returns the newest time that the backup can restore, or "".
func (o *operator) backupEnd() string {
	out, _ := o.try("kubectl exec deployment/redoubt-backup -- /redoubt backup list /backup/redoubt")
	times := dateTime.FindAllString(out, -1)
	if len(times) == 0 {
		return ""
	}
	return times[len(times)-1]
}

func (o *operator) loseMachine() {
	machine := o.run("kubectl get pod redoubt-1 -o jsonpath={.spec.nodeName}")
	o.run("$CLUSTER cut-power " + machine)
	o.follow("replace machine", "MACHINE", machine)
}
