#!/usr/bin/env bash
# A Kubernetes on one host, for tests only: it has no access control. All its processes run in new namespaces,
# and end with the command. The machines have the images DIRECTORY/files/*-image.tar as localhost/redoubt.
#
#   cluster.sh run TOOLS DIRECTORY COMMAND…
#   $CLUSTER cut-power MACHINE        for COMMAND; the machines are machine1 to machine5
set -euo pipefail
export CLUSTER
CLUSTER=$(realpath "$0")
machines=(machine{1..5})
gateway=10.210.0.1 # also the address of the API server, of DNS and of all kubelets
controllers=(blkio cpu cpuacct cpuset devices freezer memory pids)

# start PROGRAM ARGUMENT… runs a program in the background, with a log of its own.
start() { "$@" >>"$WORK/logs/$(hostname)-$1.log" 2>&1 & }

await() {
	local deadline=$((SECONDS + 300))
	until "$@" >/dev/null 2>&1; do
		[ $SECONDS -lt $deadline ] || { echo "waited in vain for: $*" >&2 && return 1; }
		sleep 1
	done
}

# cgroup_of CONTROLLER prints the directory of the cluster's cgroup. It is below that of the caller.
cgroup_of() {
	echo "/sys/fs/cgroup/$1$(sed -nE "s/^[0-9]+:([a-z_,]*,)?$1(,[a-z_,]*)?://p" /proc/$$/cgroup)/$(basename "$WORK")"
}

remove_cgroup() { [ ! -d "$1" ] || find "$1" -depth -type d -delete; }

remove_cgroups() {
	for controller in "${controllers[@]}"; do
		await remove_cgroup "$(cgroup_of "$controller")"
	done
}

run() {
	export TOOLS=$1 WORK=$2
	shift 2
	export PATH=$TOOLS/conda/bin:$TOOLS/debian/usr/bin:$TOOLS/debian/usr/sbin:$PATH
	export KUBECONFIG=$WORK/kubeconfig KUBECACHEDIR=$WORK/cache
	[ -d /sys/fs/cgroup/memory ] || { echo "this script needs cgroup v1" >&2 && exit 1; }
	mkdir -p "$WORK/logs"
	trap remove_cgroups EXIT
	for controller in "${controllers[@]}"; do
		mkdir -p "$(cgroup_of "$controller")"
		echo "$controller $(cgroup_of "$controller")"
	done >"$WORK/cgroups"
	for file in cpuset.cpus cpuset.mems; do
		cat "$(cgroup_of cpuset)/../$file" >"$(cgroup_of cpuset)/$file"
	done
	(
		while read -r _ directory; do echo $BASHPID >"$directory/cgroup.procs"; done <"$WORK/cgroups"
		exec unshare --net --mount --uts --ipc --cgroup --pid --mount-proc --kill-child "$CLUSTER" control "$@"
	)
}

# Kubelets change cgroups and sysctls. They see only the cluster's cgroups, and copies of those sysctls.
protect_cgroups() {
	mkdir "$WORK/cgroup"
	mount -t tmpfs tmpfs "$WORK/cgroup"
	while read -r controller directory; do
		mount --mkdir --bind "$directory" "$WORK/cgroup/$controller"
	done <"$WORK/cgroups"
	umount --lazy /sys
	mount -t sysfs -o ro sysfs /sys
	mount --move "$WORK/cgroup" /sys/fs/cgroup
}

protect_sysctls() {
	mount -t tmpfs tmpfs /run
	mount --bind /proc/sys/net /proc/sys/net # these belong to the network namespace
	mount --rbind /proc/sys /proc/sys
	mount -o remount,bind,ro /proc/sys
	for name in vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops \
		kernel/keys/root_maxkeys kernel/keys/root_maxbytes; do
		cat "/proc/sys/$name" >"/run/$(basename $name)"
		mount --bind "/run/$(basename $name)" "/proc/sys/$name"
	done
}

create_network() {
	ip link set lo up
	ip link add pods address 02:00:00:00:00:01 up type bridge # a fixed MAC address, whichever pods come and go
	ip address add $gateway/16 dev pods
	ip route add default dev pods
	sysctl --quiet --write net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1
	printf 'nameserver %s\nsearch svc.cluster.local cluster.local\noptions ndots:5\n' $gateway >resolv.conf
	mount --bind resolv.conf /etc/resolv.conf
}

start_api_server() {
	local token
	token=$(openssl rand -hex 16)
	echo "$token,admin,admin,system:masters" >tokens.csv
	openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=kubernetes -addext "subjectAltName=IP:$gateway" \
		-keyout api.key -out api.crt 2>/dev/null
	cat >"$KUBECONFIG" <<-EOF
		{apiVersion: v1, kind: Config, current-context: lab,
		 clusters: [{name: lab, cluster: {server: "https://$gateway:6443", certificate-authority: "$WORK/api.crt"}}],
		 users: [{name: lab, user: {token: "$token"}}],
		 contexts: [{name: lab, context: {cluster: lab, user: lab}}]}
	EOF
	sed -i '1i ---' "$KUBECONFIG" # otherwise it is read as JSON
	chmod 600 "$KUBECONFIG"
	start etcd --data-dir=etcd --unsafe-no-fsync
	start kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address=$gateway \
		--service-cluster-ip-range=10.211.0.0/16 --tls-cert-file=api.crt --tls-private-key-file=api.key \
		--token-auth-file=tokens.csv --authorization-mode=RBAC --kubelet-preferred-address-types=InternalIP \
		--service-account-issuer=https://kubernetes.default.svc \
		--service-account-key-file=api.crt --service-account-signing-key-file=api.key
	await kubectl get --raw /readyz
}

start_controllers() {
	local common=(--kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0)
	start kube-scheduler "${common[@]}"
	start kube-controller-manager "${common[@]}" --root-ca-file=api.crt --service-account-private-key-file=api.key \
		--flex-volume-plugin-dir="$WORK/plugins"
	# The zeros keep it from setting sysctls of the host.
	start kube-proxy --kubeconfig="$KUBECONFIG" --hostname-override=machine1 --cluster-cidr=10.210.0.0/16 \
		--conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 --conntrack-tcp-timeout-close-wait=0 \
		--oom-score-adj=0
	cat >Corefile <<-EOF
		. {
			bind $gateway
			cache 30
			kubernetes cluster.local {
				kubeconfig $KUBECONFIG
				ttl 30
			}
		}
	EOF
	start coredns
}

# There is no provisioner. Each machine has some local volumes, and none is used twice.
print_volumes() {
	cat <<-EOF
		---
		{apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: kubernetes.io/no-provisioner,
		 metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}},
		 volumeBindingMode: WaitForFirstConsumer}
	EOF
	for machine in "${machines[@]}"; do
		for volume in "$machine"-{1..12}; do
			mkdir -p "$WORK/volumes/$volume/lost+found"
			cat <<-EOF
				---
				{apiVersion: v1, kind: PersistentVolume, metadata: {name: $volume}, spec: {
				 storageClassName: local, capacity: {storage: 20Gi}, accessModes: [ReadWriteOnce],
				 local: {path: "$WORK/volumes/$volume"}, nodeAffinity: {required: {nodeSelectorTerms: [
				  {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [$machine]}]}]}}}}
			EOF
		done
	done
}

# control is the first process of the namespaces.
control() {
	cd "$WORK"
	hostname control
	protect_cgroups
	protect_sysctls
	create_network
	start_api_server
	start_controllers
	print_volumes | kubectl create --filename - >/dev/null
	for machine in "${machines[@]}"; do
		start unshare --mount --uts --pid --mount-proc --kill-child "$CLUSTER" machine "$machine"
		echo $! >"$machine.pid"
	done
	await kubectl wait --for=condition=Ready "${machines[@]/#/node/}"
	await kubectl get serviceaccount default
	"$@"
}

start_containerd() {
	local pods=10.210.${1#machine}
	cat >cni/pods.conflist <<-EOF
		{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "pods", "hairpinMode": true,
		 "ipam": {"type": "host-local", "routes": [{"dst": "0.0.0.0/0", "gw": "$gateway"}], "ranges": [[
		  {"subnet": "10.210.0.0/16", "rangeStart": "$pods.1", "rangeEnd": "$pods.254", "gateway": "$gateway"}]]}}]}
	EOF
	cat >containerd.toml <<-EOF
		version = 2
		disabled_plugins = ["io.containerd.internal.v1.opt"] # it would write to /opt
		[plugins."io.containerd.grpc.v1.cri"]
		sandbox_image = "localhost/sandbox:1"
		cni = {conf_dir = "$PWD/cni", bin_dir = "$TOOLS/debian/usr/lib/cni"}
		disable_apparmor = true
		restrict_oom_score_adj = true
	EOF
	start containerd --config containerd.toml
	await ctr version
	for image in "$TOOLS/sandbox.tar" "$WORK"/files/*-image.tar; do
		ctr --namespace k8s.io images import --base-name localhost/redoubt "$image"
	done
}

# A machine has its own processes and mounts, and shares the network.
machine() {
	hostname "$1"
	protect_sysctls
	mkdir -p "$1"/{lib,log,cni}
	cd "$1"
	mount --bind lib /var/lib
	mount --bind log /var/log
	mount --make-rshared /
	start_containerd "$1"
	cat >kubelet.yaml <<-EOF
		---
		{apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration,
		 port: 1027${1#machine}, healthzPort: 0, volumePluginDir: "$WORK/plugins",
		 authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}, authorization: {mode: AlwaysAllow},
		 clusterDomain: cluster.local, clusterDNS: [$gateway], resolvConf: "",
		 cgroupsPerQOS: false, enforceNodeAllocatable: [], failSwapOn: false, oomScoreAdj: 0,
		 evictionHard: {memory.available: 0%}, imageGCHighThresholdPercent: 100, localStorageCapacityIsolation: false}
	EOF
	start kubelet --config=kubelet.yaml --kubeconfig="$KUBECONFIG" --node-ip=$gateway
	wait
}

# The links go down first, so that nobody learns of the end through a closed connection.
cut-power() {
	local pid
	pid=$(cat "$WORK/$1.pid")
	nsenter --target "$pid" --mount find /run/netns -type f -exec nsenter --net={} ip link set eth0 down ';'
	kill -KILL "$pid"
}

"$@"
