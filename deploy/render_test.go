package deploy

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	strict "sigs.k8s.io/json"
	"sigs.k8s.io/yaml"
)

const namespace = "shop"

// serviceMonitor is not a part of Kubernetes, so its spec is not checked.
type serviceMonitor struct {
	meta.PartialObjectMetadata
	Spec map[string]any `json:"spec"`
}

// kinds has the types of the Kubernetes API that the chart uses, by API version and kind.
var kinds = map[string]map[string]func() meta.Object{
	"v1":                       {"Service": object[core.Service], "Pod": object[core.Pod], "Secret": object[core.Secret], "PersistentVolumeClaim": object[core.PersistentVolumeClaim]},
	"apps/v1":                  {"StatefulSet": object[apps.StatefulSet], "Deployment": object[apps.Deployment]},
	"batch/v1":                 {"Job": object[batch.Job]},
	"policy/v1":                {"PodDisruptionBudget": object[policy.PodDisruptionBudget]},
	"monitoring.coreos.com/v1": {"ServiceMonitor": object[serviceMonitor]},
}

func object[T any]() meta.Object { return any(new(T)).(meta.Object) }

// release has the objects of a release, by "Kind/name".
type release map[string]meta.Object

// ServeHTTP is as much of an API server as Helm needs to look up these objects.
func (r release) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	pages := map[string]any{
		"/version": map[string]string{"major": "1", "minor": "27", "gitVersion": "v1.27.0"},
		"/api":     meta.APIVersions{Versions: []string{"v1"}},
	}
	var groups meta.APIGroupList
	for version, types := range kinds {
		root := "/api/v1"
		if version != "v1" {
			root = "/apis/" + version
			only := meta.GroupVersionForDiscovery{GroupVersion: version, Version: "v1"}
			groups.Groups = append(groups.Groups, meta.APIGroup{Name: path.Dir(version), Versions: []meta.GroupVersionForDiscovery{only}, PreferredVersion: only})
		}
		list := meta.APIResourceList{GroupVersion: version}
		for kind := range types {
			resource := strings.ToLower(kind) + "s"
			list.APIResources = append(list.APIResources, meta.APIResource{Name: resource, Kind: kind, Namespaced: true})
			all, items := path.Join(root, "namespaces", namespace, resource), []meta.Object{}
			for name, o := range r {
				if path.Dir(name) == kind {
					pages[path.Join(all, o.GetName())], items = o, append(items, o)
				}
			}
			pages[all] = map[string]any{"apiVersion": version, "kind": kind + "List", "items": items}
		}
		pages[root] = list
	}
	pages["/apis"] = groups
	page, ok := pages[request.URL.Path]
	if !ok {
		http.NotFound(w, request)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(page) // Helm reports a broken reply
}

// helm runs the Helm that "make tools" has installed, or else that of the PATH.
func helm(t *testing.T, values string, args ...string) (string, error) {
	t.Helper()
	cache, _ := os.UserCacheDir() // without it, there is still the PATH
	program, err := exec.LookPath(filepath.Join(cmp.Or(os.Getenv("REDIS_TOOLS"), filepath.Join(cache, "redoubt", "tools")), "helm", "bin", "helm"))
	if err != nil {
		program, err = exec.LookPath("helm")
	}
	if err != nil && os.Getenv("CI") == "true" {
		t.Fatal(err)
	} else if err != nil {
		t.Skip(`helm is not installed: run "make tools"`)
	}
	var stderr strings.Builder
	cmd := exec.Command(program, append(args, "--namespace", namespace, "--values", "-")...)
	cmd.Env = []string{"HOME=" + t.TempDir()} // so that it knows no real cluster
	cmd.Stdin, cmd.Stderr = strings.NewReader("{"+values+"}"), &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%w: %s%s", err, out, &stderr)
	}
	return string(out), nil
}

// render runs "helm template", with the objects of r in the cluster. It decodes the result as the API
// server does, and accepts no unknown or repeated field.
func (r release) render(t *testing.T, isUpgrade bool, values string) (release, error) {
	t.Helper()
	server := httptest.NewServer(r)
	defer server.Close()
	text, err := helm(t, values, "template", "redoubt", "chart", fmt.Sprint("--is-upgrade=", isUpgrade),
		"--dry-run=server", "--kube-apiserver", server.URL, "--disable-openapi-validation", "--take-ownership")
	if err != nil {
		return nil, err
	}
	out := release{}
	for document := range strings.SplitSeq(text, "\n---\n") {
		var head meta.TypeMeta
		data, err := yaml.YAMLToJSONStrict([]byte(document))
		if err = errors.Join(err, json.Unmarshal(data, &head)); err != nil || kinds[head.APIVersion][head.Kind] == nil {
			t.Fatalf("not an object of a known kind: %v\n%s", err, document)
		}
		o := kinds[head.APIVersion][head.Kind]()
		if fields, err := strict.UnmarshalStrict(data, o); err != nil || fields != nil {
			t.Fatalf("%v %v\n%s", err, fields, document)
		}
		out[head.Kind+"/"+o.GetName()] = o
	}
	return out, nil
}

func install(t *testing.T, values string) release {
	t.Helper()
	r, err := release{}.render(t, false, values)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func (r release) upgrade(t *testing.T, values string) release {
	t.Helper()
	next, err := r.render(t, true, values)
	if err != nil {
		t.Fatal(err)
	}
	return next
}

func (r release) names() string { return strings.Join(slices.Sorted(maps.Keys(r)), " ") }
