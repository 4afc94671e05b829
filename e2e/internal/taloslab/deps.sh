#!/usr/bin/env bash
# Builds and downloads the programs of the Talos lab into
# ${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision/taloslab:
#
#   talos/       a folder for each version, with machined, init and the installer
#   etcd/        a folder for each minor version, with the etcd that a version of Talos runs
#   containerd/  containerd and its shim
#   runtime/     runc and the CNI plugins of conda-forge
#   kubernetes/  a folder for each version, with the control plane and the kubelet of conda-forge
#   base/        a file tree with this Debian's glibc, busybox and mount, for nodes and images
#   kube-proxy/  a folder for each version, from conda-forge
#   coredns/     CoreDNS
#   images/      a file tree for each image that needs more of this Debian than base/
#
# Without an argument, it builds only the product's default version of Talos, and its talosctl in ../talosctl.
# The argument "cluster" adds the two minor versions before that, Flannel, and a database:
#
#   flannel/         a file tree for Flannel's image in image/, and its CNI plugins in cni/
#   cloudnative-pg/  the operator, and the manifest of its release
#   postgresql/      a file tree with PostgreSQL of conda-forge, for its image
#
# The argument "vm" adds the previous minor version, and what a virtual machine needs:
#
#   talos/       one more version, which is the source of the previous one under another tag
#   metrics/     metrics-server
#   debian/      a kernel, systemd-boot, and in root/ the modules and programs that Talos calls
#
# Each folder has a stamp of its inputs, and is made again when they change. Run e2e/deps.sh first.
set -euo pipefail
cd "$(dirname "$0")"

CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision/taloslab
RUNTIME=(runc=1.4.1 cni-plugins=1.3.0 libseccomp)
KUBERNETES=(1.33.4 1.34.3)
# versions.go has the same versions.
TALOS=v1.15.0
PREVIOUS_TALOS=v1.14.1
BROKEN_TALOS=v1.14.3
LEGACY_TALOS=v1.13.9
POSTGRESQL=18.6
FLANNEL=github.com/flannel-io/flannel@v0.29.0
FLANNEL_CNI=github.com/flannel-io/cni-plugin@v1.2.0
# Talos 1.13 and 1.14 are written for this kernel series, and for a newer udev and xfsprogs than Debian 12 has.
KERNEL=6.18
SUITE=trixie
PACKAGES=(systemd-boot-efi udev kmod xfsprogs lvm2 mdadm libc6 libacl1 libaio1t64 libaudit1 libblkid1 libbsd0 libcap-ng0 libcap2 libcrypt1
	libdevmapper-event1.02.1 libdevmapper1.02.1 libedit2 libinih1 libkmod2 liblzma5 libmd0 libmount1 libpam0g libpcre2-8-0 libseccomp2
	libselinux1 libssl3t64 libsystemd-shared libsystemd0 libtinfo6 libudev1 liburcu8t64 libuuid1 libzstd1 zlib1g)

# shellcheck source=e2e/apt.sh
. ../../apt.sh

say() { printf 'deps: %s\n' "$*" >&2; }

# ensure FOLDER INPUTS COMMAND... runs COMMAND with an empty folder as its last argument, unless
# FOLDER was made from the same INPUTS.
ensure() {
	local folder=$CACHE/$1 stamp
	stamp=$(sha256sum <<<"$2 $(declare -f "$3" compile conda unpack)$([ "$3" != newest_talos ] || declare -f trim_talos)")
	shift 2
	[ "$(cat "$folder.stamp" 2>/dev/null)" != "$stamp" ] || return 0
	rm -rf "$folder" "$folder.stamp"
	mkdir -p "$folder"
	"$@" "$folder"
	echo "$stamp" >"$folder.stamp"
}

# compile MODULE FOLDER LDFLAGS PACKAGE... uses the flags of `make build`, so that shared packages are compiled once.
compile() {
	say "building ${2#"$CACHE"/} from e2e/internal/taloslab/modules/$1, which takes minutes the first time"
	CGO_ENABLED=0 go build -C "modules/$1" -trimpath -buildvcs=false -tags no_btrfs,no_devmapper,no_zfs -ldflags "-s -w $3" -o "$2/" "${@:4}"
}

# talos MODULE TAG FOLDER
talos() {
	compile "$1" "$3" "-X github.com/siderolabs/talos/pkg/machinery/gendata.VersionTag=$2" \
		github.com/siderolabs/talos/{internal/app/machined,internal/app/init,cmd/installer}
}

# trim_talos SOURCE changes a copy of Talos 1.15 so that it compiles without three dependencies that not every module proxy
# serves. It loses the filter of packet captures, SideroLink's pre-shared key, and the SMART data of disks.
trim_talos() {
	local machined=$1/internal/app/machined
	sed -i '/afpacket.OptBPFFilter/d' "$machined/internal/server/v1alpha1/v1alpha1_server.go"
	sed -i '/PresharedKeySupported/d; s/resp\.PresharedKey/""/' "$machined/pkg/controllers/siderolink/manager.go"
	sed -i '/\/smartprobe"$/d; s/prober = smartprobe.Prober{}/return nil/' "$machined/pkg/controllers/block/smart_status.go"
}

# newest_talos MODULE TAG FOLDER builds from such a copy, and adds talosctl and etcd, which is named server.
newest_talos() {
	local talos=github.com/siderolabs/talos copy=$3/module
	say "building ${3#"$CACHE"/} from e2e/internal/taloslab/modules/$1, which takes minutes the first time"
	cp -r "modules/$1" "$copy"
	go mod download -C "$copy" $talos
	cp -r --no-preserve=mode "$(go list -C "$copy" -m -f '{{.Dir}}' $talos)" "$copy/talos"
	trim_talos "$copy/talos"
	go mod edit -C "$copy" -replace $talos=./talos

	CGO_ENABLED=0 go build -C "$copy" -trimpath -buildvcs=false -ldflags "-s -w -X $talos/pkg/machinery/gendata.VersionTag=$2" -o "$3/" tool
	rm -rf "$copy"
}

# link FILE FOLDER
link() { ln "$1" "$2/"; }

# etcd MODULE FOLDER
etcd() { compile "$1" "$2" '' go.etcd.io/etcd/server/v3; }

# containerd MODULE FOLDER
containerd() { compile "$1" "$2" '' github.com/containerd/containerd/v2/cmd/{containerd,containerd-shim-runc-v2}; }

# metrics MODULE FOLDER
metrics() { compile "$1" "$2" '' sigs.k8s.io/metrics-server/cmd/metrics-server; }

# coredns FOLDER
coredns() { compile coredns "$1" '' .; }

# cloudnative_pg MODULE FOLDER
cloudnative_pg() {
	local module=github.com/cloudnative-pg/cloudnative-pg source version
	compile "$1" "$2" '' $module/cmd/manager

	source=$(go list -C "modules/$1" -m -f '{{.Dir}}' $module)
	version=$(go list -C "modules/$1" -m -f '{{.Version}}' $module)
	install -m 644 "$source/releases/cnpg-${version#v}.yaml" "$2/manifest.yaml"
}

# ensure_built FOLDER FUNCTION MODULE [TAG]
ensure_built() { ensure "$1" "$(cat "modules/$3/go.mod")" "${@:2}"; }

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

kube_proxy() { conda "$2" bin/kube-proxy "kubernetes-node=$1"; }

# postgresql VERSION FOLDER takes what CloudNativePG calls, and the libraries that this needs.
postgresql() {
	local env=$2/env prefix=$2/usr/local library
	say "downloading postgresql=$1"
	micromamba create -q -y -p "$env" --relocate-prefix /usr/local --override-channels -c conda-forge "postgresql=$1" >&2

	install -D -t "$prefix/bin" "$env"/bin/{initdb,postgres,psql,pg_{basebackup,controldata,ctl,isready,rewind}}
	install -D -t "$prefix/lib" "$env"/lib/{dict_snowball,libpqwalreceiver,plpgsql}.so
	for library in $(ldd "$env"/bin/{postgres,psql} | awk '$2 == "=>" { print $3 }'); do
		case $library in
		"$env"/*) install "$library" "$prefix/lib/" ;;
		*) install -D "$library" "$2/usr${library#/usr}" ;;
		esac
	done

	mkdir "$prefix/share" "$2/etc"
	cp -r "$env"/share/{extension,timezonesets,tsearch_data,zoneinfo,postgres.bki,sql_features.txt,*.sql,*.sample} "$prefix/share/"
	echo 'postgres:x:26:26::/var/lib/postgresql:/bin/sh' >"$2/etc/passwd"
	rm -rf "$env"
	chmod -R a+rX "$2"
}

# flannel FOLDER builds from a copy without two backends: one needs a cloud's SDK, and the other cgo.
# flanneld calls nft, and also iptables, to remove old rules.
flannel() {
	local copy=$1/source image=$1/image library
	say "building $FLANNEL, which takes minutes the first time"
	go mod download -C / $FLANNEL
	cp -r --no-preserve=mode "$(go env GOMODCACHE)/$FLANNEL" "$copy"
	sed -i -E '/backend\/(tencentvpc|udp)"$/d' "$copy/main.go"

	CGO_ENABLED=0 go build -C "$copy" -trimpath -buildvcs=false -ldflags '-s -w' -o "$image/opt/bin/flanneld" .
	CGO_ENABLED=0 go build -C "$copy" -trimpath -buildvcs=false -ldflags '-s -w' -o "$image/opt/bin/install-conf" ./cmd/install_conf
	rm -rf "$copy"

	install -D -t "$image/usr/bin" /usr/sbin/{nft,xtables-nft-multi}
	ln -s xtables-nft-multi "$image/usr/bin/iptables"
	ln -s xtables-nft-multi "$image/usr/bin/ip6tables"
	ln -s busybox "$image/usr/bin/cp"
	for library in $(ldd /usr/sbin/{nft,xtables-nft-multi} | grep -oE '\s/(usr/)?lib\S*'); do
		install -D "$library" "$image/usr${library#/usr}"
	done

	CGO_ENABLED=0 GOBIN=$1/cni go install -trimpath $FLANNEL_CNI
	mv "$1/cni/cni-plugin" "$1/cni/flannel"
	conda "$1/cni" lib/cni/portmap "${RUNTIME[@]}"
}

# The real image of the kubelet is a Debian (Dockerfile of siderolabs/kubelet), so it has dash, getent and perl-base. kube-proxy calls nft.
images() {
	local library
	install -D /bin/dash "$1/kubelet/usr/bin/sh"
	install /usr/bin/getent "$1/kubelet/usr/bin/"
	install /usr/bin/perl "$1/kubelet/usr/bin/"
	cp -R --parents /usr/lib/x86_64-linux-gnu/perl-base "$1/kubelet"
	for library in $(ldd /usr/bin/perl | grep -oE '\s/(usr/)?lib\S*'); do
		install -D "$library" "$1/kubelet/usr${library#/usr}"
	done
	install -D /usr/sbin/nft "$1/kube-proxy/usr/bin/nft"
	for library in $(ldd /usr/sbin/nft | grep -oE '\s/(usr/)?lib\S*'); do
		install -D "$library" "$1/kube-proxy/usr${library#/usr}"
	done
	mkdir "$1/kube-proxy/etc"
	printf '%s\n' 'tcp 6' 'udp 17' 'sctp 132' >"$1/kube-proxy/etc/protocols"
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
	kernel=$(apt_elsewhere apt-cache search --names-only "^linux-image-$KERNEL\.[^-]*-amd64$" | cut -d ' ' -f 1 | sort -V | tail -n 1)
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
	for program in usr/bin/{udevadm,kmod} usr/sbin/{mkfs.xfs,xfs_growfs,xfs_repair,lvm,mdadm} $libraries/libkmod.so.2; do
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
	# Talos 1.14 assembles arrays with these rules.
	cp "$(go list -C modules/talos-1.14 -m -f '{{.Dir}}' github.com/siderolabs/talos)"/hack/udevd/90-md-raid-*.rules "$root/usr/lib/udev/rules.d/"
	cp "$all/usr/share/xfsprogs/mkfs/lts_6.12.conf" "$root/usr/share/xfsprogs/mkfs/lts_6.18.conf" # Talos passes it to mkfs.xfs

	# An emulated CPU would take long to decompress a module.
	mv "$all/usr/lib/modules" "$root/usr/lib/"
	# Debian's smaller kernel for clouds has no USB. Of this one's drivers, only those for the VM stay.
	rm -r "$root"/usr/lib/modules/*/kernel/{sound,arch/x86/kvm,drivers/net/{ethernet,wireless}}
	find "$root"/usr/lib/modules/*/kernel/drivers -mindepth 1 -maxdepth 1 -regextype egrep \
		! -regex '.*/(acpi|block|char|dax|firmware|md|net|nvme|scsi|usb|virtio)' -exec rm -r {} +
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
for version in "${KUBERNETES[@]}"; do ensure "kube-proxy/v$version" "$version" kube_proxy "$version"; done
ensure images '' images
ensure_built "talos/$TALOS" newest_talos talos-1.15 $TALOS
built=$(cat "$CACHE/talos/$TALOS.stamp")
ensure etcd/3.7 "$built" link "$CACHE/talos/$TALOS/server"
ensure ../talosctl "$built" link "$CACHE/talos/$TALOS/talosctl"
# containerd 2.3 does not compile with the CRI API that newer versions of Talos require.
ensure_built containerd containerd talos-1.13
ensure coredns "$(cat modules/coredns/{go.mod,main.go})" coredns
if [ "${1:-}" = cluster ] || [ "${1:-}" = vm ]; then
	ensure_built "talos/$PREVIOUS_TALOS" talos talos-1.14 $PREVIOUS_TALOS
fi
if [ "${1:-}" = cluster ]; then
	ensure flannel "$FLANNEL $FLANNEL_CNI ${RUNTIME[*]}" flannel
	ensure_built etcd/3.6 etcd etcd-3.6
	ensure_built "talos/$LEGACY_TALOS" talos talos-1.13 $LEGACY_TALOS
	ensure_built cloudnative-pg cloudnative_pg cloudnative-pg
	ensure postgresql $POSTGRESQL postgresql $POSTGRESQL
fi
if [ "${1:-}" = vm ]; then
	ensure_built metrics metrics metrics-server
	ensure debian "$KERNEL $SUITE ${PACKAGES[*]}" debian
	ensure_built "talos/$BROKEN_TALOS" talos talos-1.14 $BROKEN_TALOS
fi
say "Talos lab: $CACHE"
