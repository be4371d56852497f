// Package kubernetes tests the Helm chart under real kubelets: "make kubernetes". The test runs the commands of
// docs/KUBERNETES.md as they are written there, while a client writes. After each trial it reads all confirmed writes.
//
//	run.sh      builds this version and the release before, and runs the test inside cluster.sh
//	tools.sh    unpacks Kubernetes, etcd, CoreDNS, containerd and Helm into the user's cache
//	cluster.sh  runs a command beside a Kubernetes with five machines, all in namespaces of their own
//
// It needs root, Linux with cgroup v1, micromamba, apt-get, gcc, openssl, iproute2 and iptables. It changes no
// address, mount or sysctl of the host. DNS caches its answers for 30 s, as is usual.
package kubernetes
