package deploy

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

const allValues = `replicas: 5, image: {repository: r/redoubt, tag: "1", pullSecrets: [pull]},
	auth: {existingSecret: own}, tls: {existingSecret: tls}, storage: {size: 1Ti, className: ssd},
	settings: {maxclients: 1000000, fsync: no, lost-data: refuse}, resources: {limits: {memory: 9Gi}},
	antiAffinity: {mode: preferred}, nodeSelector: {a: b}, tolerations: [{operator: Exists}],
	priorityClassName: high, podAnnotations: {a: b}, podLabels: {a: b, app.kubernetes.io/name: other},
	service: {type: NodePort, annotations: {a: b}, labels: {a: b}, extraPorts: {http: 7379}},
	extraEnv: [{name: A, value: b}], extraVolumes: [{name: acl, secret: {secretName: acl}}],
	extraVolumeMounts: [{name: acl, mountPath: /acl}], serviceMonitor: {enabled: true, labels: {a: b}},
	backup: {to: /backup/a, keep: 7, existingClaim: nfs, existingSecret: aws, serviceAccountName: s3}`

func (r release) nodes() *apps.StatefulSet { return r["StatefulSet/redoubt"].(*apps.StatefulSet) }
func (r release) secret() *core.Secret     { return r["Secret/redoubt"].(*core.Secret) }

func TestLintAndObjects(t *testing.T) {
	t.Parallel()
	const services = "Service/redoubt Service/redoubt-init Service/redoubt-nodes Service/redoubt-peers"
	for values, want := range map[string]string{
		"":        "Pod/redoubt-test PodDisruptionBudget/redoubt Secret/redoubt " + services + " StatefulSet/redoubt",
		allValues: "Deployment/redoubt-backup Pod/redoubt-test PodDisruptionBudget/redoubt " + services + " ServiceMonitor/redoubt StatefulSet/redoubt",
		`backup: {to: "s3://b"}, disruptionBudget: {enabled: false}`: "Deployment/redoubt-backup Pod/redoubt-test Secret/redoubt " + services + " StatefulSet/redoubt",
		allValues + `, restore: {from: "s3://b", until: 1000000}`: "Job/redoubt-restore PersistentVolumeClaim/data-redoubt-0 Pod/redoubt-test PodDisruptionBudget/redoubt " +
			services + " ServiceMonitor/redoubt",
	} {
		if _, err := helm(t, values, "lint", "--strict", "chart"); err != nil {
			t.Errorf("%s: %v", values, err)
		}
		r := install(t, values)
		if job := r.initJob(); job != nil {
			delete(r, "Job/"+job.Name)
		}
		if got := r.names(); got != want {
			t.Errorf("%s gives\n%s, want\n%s", values, got, want)
		}
	}
}

// A backup pod must get no clients, and must not count as a node.
func TestSelectorsFindOnlyNodes(t *testing.T) {
	t.Parallel()
	r := install(t, allValues)
	node, backup := r.nodes().Spec.Template, r["Deployment/redoubt-backup"].(*apps.Deployment).Spec.Template
	apart := install(t, "").nodes().Spec.Template.Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution[0]
	for name, selector := range map[string]map[string]string{
		"clients":       r["Service/redoubt"].(*core.Service).Spec.Selector,
		"names":         r["Service/redoubt-nodes"].(*core.Service).Spec.Selector,
		"peers":         r["Service/redoubt-peers"].(*core.Service).Spec.Selector,
		"budget":        r["PodDisruptionBudget/redoubt"].(*policy.PodDisruptionBudget).Spec.Selector.MatchLabels,
		"set":           r.nodes().Spec.Selector.MatchLabels,
		"anti-affinity": apart.LabelSelector.MatchLabels,
	} {
		if s := labels.SelectorFromSet(selector); !s.Matches(labels.Set(node.Labels)) || s.Matches(labels.Set(backup.Labels)) {
			t.Errorf("%s: %v", name, selector)
		}
	}
}

func TestSettingsBecomeVariables(t *testing.T) {
	t.Parallel()
	got := map[string]string{}
	for _, v := range install(t, allValues).nodes().Spec.Template.Spec.Containers[0].Env {
		got[v.Name] += v.Value
	}
	for name, want := range map[string]string{"MAXCLIENTS": "1000000", "FSYNC": "no", "LOST_DATA": "refuse", "PROTECTED_MODE": "yes"} {
		if got["REDOUBT_"+name] != want {
			t.Errorf("%s is %q, want %q", name, got["REDOUBT_"+name], want)
		}
	}
}

// The image starts as root, so each pod must say what the Pod Security Standard "restricted" demands.
func TestPodsAreRestricted(t *testing.T) {
	t.Parallel()
	all := install(t, allValues)
	for name, pod := range map[string]core.PodSpec{
		"nodes":   all.nodes().Spec.Template.Spec,
		"backup":  all["Deployment/redoubt-backup"].(*apps.Deployment).Spec.Template.Spec,
		"test":    all["Pod/redoubt-test"].(*core.Pod).Spec,
		"init":    all.initJob().Spec.Template.Spec,
		"recover": install(t, "recover: {pod: redoubt-1}").recoverJob().Spec.Template.Spec,
		"restore": install(t, `restore: {from: "s3://b"}`).restoreJob().Spec.Template.Spec,
	} {
		s := pod.SecurityContext
		if !*s.RunAsNonRoot || *s.RunAsUser == 0 || s.SeccompProfile.Type != core.SeccompProfileTypeRuntimeDefault {
			t.Errorf("%s: %v", name, s)
		}
		if pod.HostNetwork || pod.HostPID || pod.HostIPC {
			t.Errorf("%s shares a namespace with its machine", name)
		}
		for _, v := range pod.Volumes {
			if v.Secret == nil && v.PersistentVolumeClaim == nil && v.EmptyDir == nil {
				t.Errorf("%s has the volume %v", name, v)
			}
		}
		want := &core.SecurityContext{
			AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
			Capabilities: &core.Capabilities{Drop: []core.Capability{"ALL"}},
		}
		for _, c := range append(pod.InitContainers, pod.Containers...) {
			if !reflect.DeepEqual(c.SecurityContext, want) {
				t.Errorf("%s, container %s: %v", name, c.Name, c.SecurityContext)
			}
		}
	}
}

func TestSecretStays(t *testing.T) {
	t.Parallel()
	first := install(t, "")
	if other := install(t, ""); reflect.DeepEqual(other.secret().Data["cluster-secret"], first.secret().Data["cluster-secret"]) {
		t.Error("two releases have the same secret")
	}
	again, err := release{"Secret/redoubt": first.secret()}.render(t, false, "")
	if err != nil {
		t.Fatal(err)
	}
	for when, r := range map[string]release{"an upgrade": first.upgrade(t, ""), "a new installation": again} {
		if !reflect.DeepEqual(r.secret().Data, first.secret().Data) {
			t.Errorf("%s changes the secret", when)
		}
	}
	if s := first.secret(); s.Immutable == nil || !*s.Immutable {
		t.Error("a tool that uses helm template can overwrite the secret")
	}
}

func TestUninstallDeletesNoData(t *testing.T) {
	t.Parallel()
	r := install(t, "")
	restored := install(t, `restore: {from: "s3://b", until: "2026-03-01T14:05:09Z"}`)["PersistentVolumeClaim/data-redoubt-0"]
	for _, o := range []meta.Object{r.secret(), restored} {
		if o.GetAnnotations()["helm.sh/resource-policy"] != "keep" {
			t.Errorf("Helm deletes %s", o.GetName())
		}
	}
	if p := r.nodes().Spec.PersistentVolumeClaimRetentionPolicy; p.WhenDeleted != "Retain" || p.WhenScaled != "Retain" {
		t.Errorf("Kubernetes deletes volumes: %+v", p)
	}
}

func TestReplicasChangeNoRunningPod(t *testing.T) {
	t.Parallel()
	three := install(t, "")
	five := three.upgrade(t, "replicas: 5")
	if !reflect.DeepEqual(five.nodes().Spec.Template, three.nodes().Spec.Template) {
		t.Error("the pods of three and of five nodes differ")
	}
	if got := *five.upgrade(t, "membersRemovedDownTo: 3").nodes().Spec.Replicas; got != 3 {
		t.Errorf("%d replicas, want 3", got)
	}
}

func TestDangerousValuesAreRefused(t *testing.T) {
	t.Parallel()
	three, five := install(t, ""), install(t, "replicas: 5")
	for _, tt := range []struct {
		before       release
		values, want string
	}{
		{three, "replicas: 1, membersRemovedDownTo: 1", "minimum"},
		{three, "replica: 5", "not allowed"},
		{five, "", "first remove the last members"},
		{five, "membersRemovedDownTo: 4", "first remove the last members"},
		{release{}, "", "the secret redoubt was not found"},
		{three, "auth: {password: other}", "is not the password in the secret"},
		{three, "auth: {password: a, existingSecret: b}", "not both"},
		{three, "settings: {data-dir: /tmp}", "the chart sets this itself"},
		{three, "settings: {cluster: a}", "the chart sets this itself"},
		{three, "backup: {to: /backup/a}", "needs backup.existingClaim"},
		{three, "backup: {to: /tmp/a, existingClaim: nfs}", "does not match"},
		{three, `restore: {from: "s3://b"}`, "install it as a new release"},
		{three.withReady(2), "", "only 2 of 3 pods"},
		{five.withReady(2), "membersRemovedDownTo: 3", "only 2 of 5 pods"},
		{three.withReady(2), "recover: {pod: redoubt-0}", "it has a majority"},
		{three, "recover: {pod: other-0}", "a pod of this release"},
		{withClaims("data-redoubt-3"), "auth: {existingSecret: own}", "Its member still counts"},
		{withClaims("data-redoubt-10"), "auth: {existingSecret: own}, replicas: 5", "Its member still counts"},
		{withClaims("data-redoubt-3"), "auth: {existingSecret: own}, membersRemovedDownTo: 4", "set membersRemovedDownTo to 0"},
		{three, "replicas: 5, membersRemovedDownTo: 3", "set membersRemovedDownTo to 0"},
		{release{}, `auth: {existingSecret: own}, restore: {from: "s3://b", until: "2026-03-01 14:05:09"}`, "needs a time zone"},
		{release{}, `auth: {existingSecret: own}, restore: {from: "s3://b/"}, backup: {to: "s3://b"}`, "another backup.to"},
		{install(t, `restore: {from: "s3://b", until: "2026-03-01T14:05:09.5+01:00"}`), "", "has not succeeded"},
	} {
		if _, err := tt.before.render(t, true, tt.values); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: the error is %v, want %q", tt.values, err, tt.want)
		}
	}
}

// "helm uninstall" keeps the volumes. Their nodes would run the old cluster beside the restored one.
func TestRestoreRefusesOldVolumes(t *testing.T) {
	t.Parallel()
	const values = `restore: {from: "s3://b"}`
	for _, old := range []string{"data-redoubt-1", "data-redoubt-10"} {
		if _, err := withClaims(old).render(t, false, values); err == nil || !strings.Contains(err.Error(), "the volume "+old+" ") {
			t.Errorf("a restore beside %s: the error is %v", old, err)
		}
	}
	if _, err := withClaims("data-redoubt-0", "data-redoubt2-1", "data-redoubt-1-1", "data-my-data-redoubt-1").render(t, false, values); err != nil {
		t.Errorf("a second attempt, beside other releases: %v", err)
	}
	if _, err := withClaims("data-redoubt-0", "data-redoubt-1").render(t, false, ""); err != nil {
		t.Errorf("an installation that continues with the old data: %v", err)
	}
}

func (r release) restoreJob() *batch.Job { return r["Job/redoubt-restore"].(*batch.Job) }
func (r release) recoverJob() *batch.Job { return r["Job/redoubt-recover"].(*batch.Job) }

func withClaims(names ...string) release {
	r := release{}
	for _, name := range names {
		r["PersistentVolumeClaim/"+name] = &core.PersistentVolumeClaim{
			TypeMeta: meta.TypeMeta{APIVersion: "v1", Kind: "PersistentVolumeClaim"}, ObjectMeta: meta.ObjectMeta{Name: name},
		}
	}
	return r
}

// withReady returns a copy in which this many pods are ready.
func (r release) withReady(pods int32) release {
	set, next := r.nodes().DeepCopy(), maps.Clone(r)
	set.Status.ReadyReplicas = pods
	next["StatefulSet/redoubt"] = set
	return next
}

func TestHonestUpgradesAreAccepted(t *testing.T) {
	t.Parallel()
	three, five := install(t, ""), install(t, "replicas: 5")
	for name, tt := range map[string]struct {
		before release
		values string
	}{
		"all pods are ready":            {three.withReady(3), "replicas: 5"},
		"no pod has ever been ready":    {three, "image: {repository: right}"},
		"the upgrade repairs a pod":     {three.withReady(2), "allowUnreadyPods: true"},
		"removed members are not ready": {five.withReady(3), "membersRemovedDownTo: 3"},
		"their volumes are still there": {withClaims("data-redoubt-4"), "auth: {existingSecret: own}, membersRemovedDownTo: 3"},
		"volumes of other releases":     {withClaims("data-redoubt2-4", "data-redoubt-1-4"), "auth: {existingSecret: own}"},
	} {
		if _, err := tt.before.render(t, true, tt.values); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestRecoveryNeverStartsByItself(t *testing.T) {
	t.Parallel()
	r := install(t, "").upgrade(t, "recover: {pod: redoubt-2}")
	if job := r.recoverJob().Spec; !*job.Suspend || *job.BackoffLimit != 0 || *r.nodes().Spec.Replicas != 0 {
		t.Errorf("%d nodes run beside the job %+v", *r.nodes().Spec.Replicas, job)
	}
	if after := r.upgrade(t, ""); after["Job/redoubt-recover"] != nil || *after.nodes().Spec.Replicas != 3 {
		t.Errorf("after the recovery: %s", after.names())
	}
}

// initJob returns nil if there is none.
func (r release) initJob() *batch.Job {
	for name, o := range r {
		if strings.HasPrefix(name, "Job/redoubt-init-") {
			return o.(*batch.Job)
		}
	}
	return nil
}

func TestOnlyAnInstallationStartsANewCluster(t *testing.T) {
	t.Parallel()
	waiting, running := install(t, ""), install(t, "")
	running.initJob().Status.Succeeded = 1
	for name, tt := range map[string]struct {
		release
		want bool
	}{
		"an installation":                  {waiting, true},
		"the correction of its values":     {waiting.upgrade(t, "image: {repository: right}"), true},
		"an upgrade":                       {running.upgrade(t, "replicas: 5"), false},
		"an upgrade that gives up data":    {running.upgrade(t, "newCluster: true"), true},
		"a tool that always installs":      {install(t, "newCluster: false"), false},
		"a restore":                        {install(t, `restore: {from: "s3://b"}`), false},
		"a recovery after an installation": {waiting.upgrade(t, "recover: {pod: redoubt-0}"), false},
	} {
		job := tt.initJob()
		if (job != nil) != tt.want {
			t.Errorf("%s: %s", name, tt.names())
		}
		if job != nil && name != "an installation" && job.Name == waiting.initJob().Name {
			t.Errorf("%s: Kubernetes would neither change %s nor run it again", name, job.Name)
		}
	}
}

// Older versions of Kubernetes ignore minReadySeconds if pods start in parallel.
func TestUpdatesPauseWithoutMinReadySeconds(t *testing.T) {
	t.Parallel()
	set := install(t, "").nodes().Spec
	pod, pause := set.Template.Spec, int64(set.MinReadySeconds)
	if got := pod.Containers[0].Lifecycle; got == nil || !slices.Equal(got.PreStop.Exec.Command, []string{"sleep", fmt.Sprint(pause)}) {
		t.Errorf("a node does not wait %d s before it stops: %v", pause, got)
	}
	if left := *pod.TerminationGracePeriodSeconds - pause; left < 30 {
		t.Errorf("it then has only %d s", left)
	}
}

func TestUsualValuesArrive(t *testing.T) {
	t.Parallel()
	r := install(t, allValues)
	service, pod := r["Service/redoubt"].(*core.Service), r.nodes().Spec.Template
	hasVariable := func(c core.Container) bool { return slices.Contains(c.Env, core.EnvVar{Name: "A", Value: "b"}) }
	for name, ok := range map[string]bool{
		"service.type":        service.Spec.Type == core.ServiceTypeNodePort,
		"service.annotations": service.Annotations["a"] == "b",
		"service.labels":      service.Labels["a"] == "b",
		"service.extraPorts":  len(service.Spec.Ports) == 2 && service.Spec.Ports[1].Port == 7379,
		"podLabels":           pod.Labels["a"] == "b",
		"extraEnv":            hasVariable(pod.Spec.Containers[0]),
		"extraEnv for tools":  hasVariable(r["Pod/redoubt-test"].(*core.Pod).Spec.Containers[0]),
		"extraVolumes":        pod.Spec.Volumes[len(pod.Spec.Volumes)-1].Name == "acl",
		"extraVolumeMounts":   pod.Spec.Containers[0].VolumeMounts[len(pod.Spec.Volumes)].MountPath == "/acl",
	} {
		if !ok {
			t.Errorf("%s has no effect", name)
		}
	}
}
