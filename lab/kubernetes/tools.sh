#!/usr/bin/env bash
# Puts the programs of a Kubernetes into a directory. It installs no package, so no service starts.
#
#   tools.sh DIRECTORY
set -euo pipefail
mkdir -p "$1"
cd "$1"

[ -x conda/bin/kubelet ] ||
	micromamba create --yes --quiet --prefix "$PWD/conda" --override-channels --channel conda-forge \
		kubernetes-server=1.34 kubernetes-node=1.34 kubernetes-client=1.34 kubernetes-helm=4 etcd coredns

if [ ! -x debian/usr/bin/containerd ]; then
	apt-get download -qq runc containernetworking-plugins containerd
	for package in runc containernetworking-plugins containerd; do
		dpkg-deb --extract "$package"_*.deb debian
	done
	rm ./*.deb
fi

# Each pod has a first container that only holds its namespaces.
if [ ! -e sandbox.tar ]; then
	mkdir -p sandbox
	cd sandbox
	gcc -static -x c -o sandbox - <<-EOF
		#include <signal.h>
		#include <unistd.h>
		int main(void) {
			signal(SIGTERM, _exit);
			for (;;) pause();
		}
	EOF
	tar --create --file layer.tar sandbox
	cat >config.json <<-EOF
		{"os": "linux", "architecture": "$(dpkg --print-architecture)", "config": {"Entrypoint": ["/sandbox"]},
		 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum layer.tar | cut -d ' ' -f 1)"]}}
	EOF
	echo '[{"RepoTags": ["localhost/sandbox:1"], "Config": "config.json", "Layers": ["layer.tar"]}]' >manifest.json
	tar --create --file ../sandbox.tar manifest.json config.json layer.tar
fi
