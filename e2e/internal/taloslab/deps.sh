#!/usr/bin/env bash
# Builds and downloads the programs of the Talos lab into
# ${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision/taloslab:
#
#   talos/       machined, init, the installer, containerd and its shim, built from modules/talos
#   etcd/        etcd, built from modules/etcd
#   runtime/     runc and the CNI plugins of conda-forge
#   kubernetes/  a folder for each version, with the control plane and the kubelet of conda-forge
#   base/        a file tree with this Debian's glibc, busybox and mount, for nodes and images
#
# With the argument vm, it adds what a virtual machine needs:
#
#   releases/    a folder for each further version, with the same source of Talos under that tag
#   debian/      a kernel, systemd-boot, and in root/ the modules and programs that Talos calls
#
# Each folder has a stamp of its inputs, and is made again when they change. Run e2e/deps.sh first.
set -euo pipefail
cd "$(dirname "$0")"

CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision/taloslab
RUNTIME=(runc=1.4.1 cni-plugins=1.3.0 libseccomp)
KUBERNETES=(1.33.4 1.34.3)
RELEASES=(v1.13.10 v1.13.11)
# Talos 1.13 is written for this kernel series, and for a newer udev and xfsprogs than Debian 12 has.
KERNEL=6.18
SUITE=trixie
PACKAGES=(systemd-boot-efi udev kmod xfsprogs lvm2 libc6 libacl1 libaio1t64 libaudit1 libblkid1 libbsd0 libcap-ng0 libcap2 libcrypt1
	libdevmapper-event1.02.1 libdevmapper1.02.1 libedit2 libinih1 libkmod2 liblzma5 libmd0 libmount1 libpam0g libpcre2-8-0 libseccomp2
	libselinux1 libssl3t64 libsystemd-shared libsystemd0 libtinfo6 libudev1 liburcu8t64 libuuid1 libzstd1 zlib1g)

# shellcheck source=e2e/apt.sh
. ../../apt.sh

say() { printf 'deps: %s\n' "$*" >&2; }

# ensure FOLDER INPUTS COMMAND... runs COMMAND with an empty folder as its last argument, unless
# FOLDER was made from the same INPUTS.
ensure() {
	local folder=$CACHE/$1 stamp
	stamp=$(sha256sum <<<"$2 $(declare -f "$3" compile conda unpack)")
	shift 2
	[ "$(cat "$folder.stamp" 2>/dev/null)" != "$stamp" ] || return 0
	rm -rf "$folder" "$folder.stamp"
	mkdir -p "$folder"
	"$@" "$folder"
	echo "$stamp" >"$folder.stamp"
}

# compile MODULE FOLDER LDFLAGS PACKAGE... uses the flags of `make build`, so that shared packages are compiled once.
compile() {
	CGO_ENABLED=0 go build -C "modules/$1" -trimpath -buildvcs=false -tags no_btrfs,no_devmapper,no_zfs -ldflags "-s -w $3" -o "$2/" "${@:4}"
}

build() {
	say "building the tools of e2e/internal/taloslab/modules/$1, which takes minutes the first time"
	compile "$1" "$2" '' tool
}

release() {
	say "linking Talos as $1"
	compile talos "$2" "-X github.com/siderolabs/talos/pkg/machinery/gendata.VersionTag=$1" \
		github.com/siderolabs/talos/{internal/app/machined,internal/app/init,cmd/installer}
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

# unpack FOLDER downloads the kernel and PACKAGES, and unpacks them there.
unpack() {
	local kernel package
	elsewhere $SUITE amd64 || { say "no Debian archive found in the apt sources of this machine"; exit 1; }
	sed -i "p; s/ $SUITE / $SUITE-backports /" "$work/list"
	apt_elsewhere apt-get update
	kernel=$(apt_elsewhere apt-cache search --names-only "^linux-image-$KERNEL\..*-cloud-amd64$" | cut -d ' ' -f 1 | sort -V | tail -n 1)
	[ -n "$kernel" ] || { say "$SUITE-backports no longer has Linux $KERNEL: raise KERNEL in e2e/internal/taloslab/deps.sh"; exit 1; }
	say "downloading $kernel, and udev, xfsprogs and systemd-boot of $SUITE"
	(cd "$work" && apt_elsewhere apt-get download "$kernel" "${PACKAGES[@]}" >&2)
	for package in "$work"/*.deb; do dpkg -x "$package" "$1"; done
	rm -rf "$work"
}

debian() {
	local all=$1/all root=$1/root libraries=usr/lib/x86_64-linux-gnu program rule
	unpack "$all"
	mv "$all"/boot/vmlinuz-* "$1/vmlinuz"
	mv "$all"/usr/lib/systemd/boot/efi/{linuxx64.efi.stub,systemd-bootx64.efi} "$1/"
	mkdir -p "$root"/usr/{bin,lib64,lib/udev/rules.d,share/xfsprogs/mkfs} "$root/$libraries"

	# udev opens libkmod at run time.
	for program in usr/bin/{udevadm,kmod} usr/sbin/{mkfs.xfs,xfs_growfs,xfs_repair,lvm} $libraries/libkmod.so.2; do
		install "$all/$program" "$root/$(dirname "${program/sbin/bin}")/"
		"$all/$libraries/ld-linux-x86-64.so.2" --inhibit-cache --library-path "$all/$libraries:$all/$libraries/systemd" --list "$all/$program" |
			awk '$1 ~ /^lib/ { print $3 }' | xargs install -t "$root/$libraries"
	done
	install "$all/$libraries/ld-linux-x86-64.so.2" "$root/usr/lib64/"
	ln -s udevadm "$root/usr/bin/systemd-udevd"
	ln -s kmod "$root/usr/bin/modprobe"
	for rule in 50-udev-default 60-block 60-persistent-storage 75-net-description 80-drivers 80-net-setup-link; do
		cp "$all/usr/lib/udev/rules.d/$rule.rules" "$root/usr/lib/udev/rules.d/"
	done
	cp "$all/usr/share/xfsprogs/mkfs/lts_6.12.conf" "$root/usr/share/xfsprogs/mkfs/lts_6.18.conf" # Talos passes it to mkfs.xfs

	# An emulated CPU would take long to decompress a module.
	mv "$all/usr/lib/modules" "$root/usr/lib/"
	find "$root/usr/lib/modules" -name '*.xz' -exec xz -d {} +
	ln -s usr/lib "$root/lib"
	PATH=$PATH:/usr/sbin depmod -b "$root" "$(ls "$root/usr/lib/modules")"
	rm -rf "$all" "$root/lib"
}

mkdir -p "$CACHE"
exec 9>"$CACHE/lock"
flock 9
ensure runtime "${RUNTIME[*]}" runtime
for version in "${KUBERNETES[@]}"; do ensure "kubernetes/v$version" "$version" kubernetes "$version"; done
ensure base "${RUNTIME[*]} ${KUBERNETES[*]}" base
for module in talos etcd; do ensure $module "$(cat modules/$module/go.mod)" build $module; done
if [ "${1:-}" = vm ]; then
	ensure debian "$KERNEL $SUITE ${PACKAGES[*]}" debian
	for version in "${RELEASES[@]}"; do ensure "releases/$version" "$(cat modules/talos/go.mod)" release "$version"; done
fi
say "Talos lab: $CACHE"
