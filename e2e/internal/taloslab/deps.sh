#!/usr/bin/env bash
# Builds and downloads the programs of the Talos lab into
# ${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision/taloslab:
#
#   talos/       machined, containerd and its shim, built from modules/talos
#   etcd/        etcd, built from modules/etcd
#   runtime/     runc and the CNI plugins of conda-forge
#   kubernetes/  a folder for each version, with the control plane and the kubelet of conda-forge
#   base/        a file tree with this Debian's glibc, busybox and mount, for nodes and images
#
# Each folder has a stamp of its inputs, and is made again when they change. Run e2e/deps.sh first.
set -euo pipefail
cd "$(dirname "$0")"

CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision/taloslab
RUNTIME=(runc=1.4.1 cni-plugins=1.3.0 libseccomp)
KUBERNETES=(1.33.4 1.34.3)

say() { printf 'deps: %s\n' "$*" >&2; }

# ensure FOLDER INPUTS COMMAND... runs COMMAND with an empty folder as its last argument, unless
# FOLDER was made from the same INPUTS.
ensure() {
	local folder=$CACHE/$1 stamp
	stamp=$(sha256sum <<<"$2 $(declare -f "$3")")
	shift 2
	[ "$(cat "$folder.stamp" 2>/dev/null)" != "$stamp" ] || return 0
	rm -rf "$folder" "$folder.stamp"
	mkdir -p "$folder"
	"$@" "$folder"
	echo "$stamp" >"$folder.stamp"
}

# build MODULE FOLDER uses the flags of `make build`, so that shared packages are compiled once.
build() {
	say "building the tools of e2e/internal/taloslab/modules/$1, which takes minutes the first time"
	CGO_ENABLED=0 go build -C "modules/$1" -trimpath -buildvcs=false -tags no_btrfs,no_devmapper,no_zfs -ldflags '-s -w' -o "$2/" tool
}

# conda FOLDER 'FILE...' PACKAGE... takes files out of packages.
conda() {
	local folder=$1 files=$2 file
	shift 2
	command -v micromamba >/dev/null || { say "the Talos lab needs $* from conda-forge: install micromamba"; exit 1; }
	say "downloading $*"
	micromamba create -q -y -p "$folder/env" --override-channels -c conda-forge --no-deps "$@" >&2
	for file in $files; do install "$folder/env/$file" "$folder/"; done
	rm -rf "$folder/env"
}

runtime() { conda "$1" 'bin/runc lib/libseccomp.so.2 lib/cni/bridge lib/cni/host-local lib/cni/loopback' "${RUNTIME[@]}"; }

kubernetes() {
	conda "$2" 'bin/kubelet bin/kube-apiserver bin/kube-controller-manager bin/kube-scheduler' "kubernetes-server=$1" "kubernetes-node=$1"
}

# The kubelet calls mount and umount, and needs the options of util-linux.
base() {
	local program library applet
	mkdir -p "$1"/usr/{bin,lib,lib64}
	ln -s usr/bin usr/lib usr/lib64 "$1/"
	ln -s usr/bin "$1/sbin"
	for program in busybox mount umount; do install "$(command -v $program)" "$1/usr/bin/"; done
	for applet in sh sleep cat ls; do ln -s busybox "$1/usr/bin/$applet"; done
	for library in $(ldd "$1"/usr/bin/{busybox,mount} "$CACHE"/runtime/runc "$CACHE"/kubernetes/*/kubelet | grep -oE '\s/(usr/)?lib\S*' | sort -u); do
		install -D "$library" "$1/usr${library#/usr}"
	done
	install "$CACHE/runtime/libseccomp.so.2" "$1/usr/lib/x86_64-linux-gnu/"
}

mkdir -p "$CACHE"
exec 9>"$CACHE/lock"
flock 9
ensure runtime "${RUNTIME[*]}" runtime
for version in "${KUBERNETES[@]}"; do ensure "kubernetes/v$version" "$version" kubernetes "$version"; done
ensure base "${RUNTIME[*]} ${KUBERNETES[*]}" base
for module in talos etcd; do ensure $module "$(cat modules/$module/go.mod)" build $module; done
say "Talos lab: $CACHE"
