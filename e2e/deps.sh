#!/bin/sh
# Installs what the end-to-end tests need besides Go: QEMU and its firmware, iPXE binaries to serve,
# a Linux kernel for the guest, and DHCP and TFTP programs to test against. The script is safe to
# run again. It exits at once if nothing is missing.
#
# Debian packages are installed (as root); none of them brings a service that
# would start. The rest is only unpacked into a cache folder, and the system's
# apt sources and architectures stay as they are:
#
#   ${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision/ipxe/          iPXE binaries
#   ${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision/kernel/        kernel and modules
#   ${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision/kernel-arm64/  the same for arm64
#   ${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision/dhcrelay/      ISC's DHCP relay
#   ${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision/systemd-boot/  systemd's EFI stub for UKIs
#   ${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision/sbsigntool/    sbsign, which signs UKIs
#   ${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision/openipmi/      ipmi_sim, a BMC that speaks IPMI
#   ${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision/etcd/          etcd
#   ${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision/prometheus/    Prometheus, and promtool, which checks metrics and alert rules
#   ${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision/kube-apiserver/  kube-apiserver, kube-controller-manager and kube-scheduler, from conda-forge or built from e2e/kubernetes/go.mod
#   ${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision/axe/           axe-core, which checks the accessibility of pages
#   ${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision/sops/          sops, from conda-forge or built from deploy/image/sops/go.mod
#   ${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision/helm/          Helm, from conda-forge or built from its Go module
#   ${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision/kubectl/       kubectl, from conda-forge
#   ${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision/weed/          SeaweedFS, an S3 server, from conda-forge
set -eu

CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision
IPXE=$CACHE/ipxe
KERNEL=$CACHE/kernel
KERNEL_ARM64=$CACHE/kernel-arm64
DHCRELAY=$CACHE/dhcrelay
BOOTEFI=$CACHE/systemd-boot
SBSIGN=$CACHE/sbsigntool
STUB=usr/lib/systemd/boot/efi/linuxx64.efi.stub
ETCD=$CACHE/etcd
OPENIPMI=$CACHE/openipmi
PROMETHEUS=$CACHE/prometheus
AXE=$CACHE/axe
AXE_VERSION=4.14.2
AXE_SUM=4f9b0b180ddb9182920e95d5ae9cf1c4d55b71b9ceacf1d1cf42b06b13de7e34
KUBE=$CACHE/kube-apiserver
KUBE_PROGRAMS='kube-apiserver kube-controller-manager kube-scheduler'
KUBE_CONDA_VERSION=1.34.3
KUBE_MODULE=$(cd "$(dirname "$0")" && pwd)/kubernetes
SOPS=$CACHE/sops/sops
SOPS_MODULE=$(cd "$(dirname "$0")/.." && pwd)/deploy/image/sops
SOPS_VERSION=$(sed -n 's|^.*github.com/getsops/sops/v3 v\([0-9.]*\).*$|\1|p' "$SOPS_MODULE/go.mod")
HELM=$CACHE/helm/helm
HELM_VERSION=4.2.0
KUBECTL=$CACHE/kubectl/kubectl
WEED=$CACHE/weed/weed
WEED_VERSION=4.18

# iPXE comes from Debian 13, because older builds support neither autoexec.ipxe nor arm64.
IPXE_SUITE=trixie
IPXE_SUMS='9a624b4e05ebc25718a7658356628a352532bd278e7a50465a36ab94a7c4e580  snponly.efi
6095eb23f4173674a3dc124a2a6d3cdeed514172793306a10d525f57b97cdc6a  ipxe-amd64.efi
5369815eee98bf98b28a18af9a57207f9096a3b4e542ed3df1eb3f5b28d3d9a9  ipxe-arm64.efi
391bfe580ec9f823d046ee390765d6c389f482b9a8b9fae0f90871cd8ff57828  undionly.kpxe
2593429c7c5c9cdd9376206c08dd1752fab23693fbf80a2576f44880c9f9f2fa  ipxe.pxe'

# Each line names a package, and a command or file pattern that shows that it is installed.
PACKAGES='qemu-system-x86 qemu-system-x86_64
ovmf /usr/share/OVMF/OVMF_CODE*.fd
seabios /usr/share/seabios/bios-256k.bin
ipxe-qemu /usr/lib/ipxe/qemu/pxe-virtio.rom
iproute2 ip
nftables nft
iptables xtables-nft-multi
snmp snmpset
wakeonlan wakeonlan
sudo sudo
gcc gcc
libc6-dev /usr/include/stdlib.h
git git
openssh-client ssh-keygen
dosfstools mkfs.vfat
mtools mcopy
xz-utils xz
zstd zstd
zip zip
unzip unzip
bzip2 bzip2
gpg gpg
cpio cpio
kmod depmod
squashfs-tools mksquashfs
busybox busybox
tmux tmux
udhcpc udhcpc
isc-dhcp-client dhclient
chromium chromium
fonts-dejavu-core /usr/share/fonts/truetype/dejavu/DejaVuSans.ttf
curl curl
wget wget
openssl openssl
dnsmasq-base dnsmasq
kea-admin perfdhcp
tftp-hpa tftp
libopenipmi0 /usr/lib/*/libIPMIlanserv.so.0
libpopt0 /usr/lib/*/libpopt.so.0
qemu-system-arm qemu-system-aarch64
qemu-efi-aarch64 /usr/share/AAVMF/AAVMF_CODE*.fd
bash-completion /usr/share/bash-completion/bash_completion
zsh zsh
fish fish
man-db man
jq jq
age age-keygen
yamllint yamllint
systemd systemd-analyze
shellcheck shellcheck'

PATH=$PATH:/usr/sbin:/sbin
export PATH LC_ALL=C DEBIAN_FRONTEND=noninteractive

# shellcheck source=e2e/apt.sh
. "$(dirname "$0")/apt.sh"

say() { printf 'deps: %s\n' "$*" >&2; }
fail() {
	say "$*"
	exit 1
}

# present PROBE succeeds if the command or the file exists.
present() {
	case $1 in
	/*) for f in $1; do [ -e "$f" ] && return 0; done; return 1 ;;
	*) command -v "$1" >/dev/null 2>&1 ;;
	esac
}

lacking_packages() {
	printf '%s\n' "$PACKAGES" | while read -r package probe; do
		present "$probe" || printf '%s ' "$package"
	done
}

ipxe_good() {
	[ -d "$IPXE" ] && (cd "$IPXE" && printf '%s\n' "$IPXE_SUMS" | sha256sum --check --status 2>/dev/null)
}

# kube_good succeeds if the programs of Kubernetes exist and have the version of one of their two sources.
kube_good() {
	kube_version=$(awk '/k8s.io\/kubernetes v/ { sub(/^require /, ""); print $2 }' "$KUBE_MODULE/go.mod")
	for program in $KUBE_PROGRAMS; do
		"$KUBE/$program" --version 2>/dev/null | grep -qxF -e "Kubernetes $kube_version" -e "Kubernetes v$KUBE_CONDA_VERSION" || return 1
	done
}

# axe_good succeeds if axe-core exists and is the file that the tests were written for.
axe_good() {
	[ -r "$AXE/axe.min.js" ] && printf '%s  %s\n' "$AXE_SUM" "$AXE/axe.min.js" | sha256sum --check --status 2>/dev/null
}

# sops_good succeeds if sops exists and has its version. Without the flag, sops asks the network for a newer one.
sops_good() {
	"$SOPS" --version --disable-version-check 2>/dev/null | grep -qxF "sops $SOPS_VERSION"
}

# helm_good succeeds if Helm exists and has its version.
helm_good() {
	"$HELM" version --template '{{ .Version }}' 2>/dev/null | cut -d + -f 1 | grep -qxF "v$HELM_VERSION"
}

kubectl_good() {
	"$KUBECTL" version --client 2>/dev/null | grep -qF "v$KUBE_CONDA_VERSION"
}

# weed_good succeeds if SeaweedFS exists and has its version.
weed_good() {
	"$WEED" version 2>/dev/null | grep -qF " $WEED_VERSION "
}

# kernel_good DIR
kernel_good() {
	present "$1/boot/vmlinuz-*" || return 1
	present "$1/lib/modules/*/kernel" || present "$1/usr/lib/modules/*/kernel"
}

unpacked_good() {
	ipxe_good && kernel_good "$KERNEL" && kernel_good "$KERNEL_ARM64" && present "$DHCRELAY/usr/sbin/dhcrelay" && present "$BOOTEFI/$STUB" && present "$SBSIGN/usr/bin/sbsign" && present "$ETCD/usr/bin/etcd" && present "$OPENIPMI/usr/bin/ipmi_sim" && present "$PROMETHEUS/usr/bin/promtool" && axe_good && kube_good && sops_good && helm_good && kubectl_good && weed_good
}

report() {
	say "iPXE binaries: $IPXE"
	say "Kubernetes: $KUBE"
	say "sops: $SOPS"
	say "Helm: $HELM"
	say "SeaweedFS: $WEED"
	for f in "$KERNEL"/boot/vmlinuz-* "$KERNEL_ARM64"/boot/vmlinuz-*; do say "guest kernel: $f"; done
	say "everything is here"
}

need_debian() {
	[ -r /etc/debian_version ] && command -v apt-get >/dev/null 2>&1 && command -v dpkg >/dev/null 2>&1 && return
	fail "this is not a Debian machine, so nothing can be installed here. Missing: $*. Install them by hand (see the top of this script for where they belong)"
}

# refresh updates the package lists, which a fresh image does not carry.
refresh() {
	[ "$(id -u)" = 0 ] || fail "the package lists are missing or old; run 'apt-get update' as root, then this script again"
	say "updating package lists"
	apt-get -qq update || fail "apt-get update failed: check the apt sources and the network"
}

install_packages() {
	need_debian "$*"
	[ "$(id -u)" = 0 ] || fail "missing packages: $*. Run this script as root, or: apt-get install --no-install-recommends $*"
	say "installing $*"
	# The first attempt fails if the package lists are old or missing. The second attempt shows any
	# other error.
	# shellcheck disable=SC2086 # a list of package names
	apt-get -qq install -y --no-install-recommends $* >/dev/null 2>&1 && return
	refresh
	# shellcheck disable=SC2086
	apt-get -qq install -y --no-install-recommends $* >&2 || fail "apt-get install $* failed, see above"
}

fetch_ipxe() {
	need_debian "iPXE binaries in $IPXE"
	elsewhere "$IPXE_SUITE" "$(dpkg --print-architecture)" || fail "no Debian archive found in the apt sources of this machine: put the files of the Debian $IPXE_SUITE package 'ipxe' into $IPXE"
	say "downloading iPXE ($IPXE_SUITE)"
	(cd "$work" && apt_elsewhere apt-get update && apt_elsewhere apt-get download ipxe >&2 && dpkg -x ipxe_*.deb unpacked) ||
		fail "cannot download the package ipxe of $IPXE_SUITE: check the network; on an old Debian, install a newer debian-archive-keyring"
	rm -rf "$IPXE"
	mv "$work/unpacked/usr/lib/ipxe" "$IPXE"
	rm -rf "$work"
	ipxe_good || fail "the downloaded iPXE binaries are not the ones the tests were written for (SHA-256 differs): compare 'sha256sum $IPXE/*' with the table in $0 and update it if the package was updated"
}

# fetch_kernel unpacks the small kernel made for virtual machines. It is never
# installed, so this machine's boot loader does not see it.
fetch_kernel() {
	need_debian "a guest kernel in $KERNEL"
	meta=linux-image-cloud-amd64
	package=$(apt-cache depends "$meta" 2>/dev/null | sed -n 's/^ *Depends: \(linux-image-[0-9].*\)$/\1/p' | head -n 1)
	if [ -z "$package" ]; then
		refresh
		package=$(apt-cache depends "$meta" 2>/dev/null | sed -n 's/^ *Depends: \(linux-image-[0-9].*\)$/\1/p' | head -n 1)
	fi
	[ -n "$package" ] || fail "the apt sources of this machine do not have $meta (is this amd64?): unpack such a kernel package into $KERNEL with dpkg -x"
	work=$(mktemp -d "$CACHE/fetch.XXXXXX")
	say "downloading $package"
	download="apt-get -qq -oAPT::Sandbox::User=$(id -un) download $package"
	(cd "$work" && { $download >&2 || { refresh && $download >&2; } } && dpkg -x linux-image-*.deb unpacked) ||
		fail "cannot download or unpack $package: check the network and the space in $CACHE"
	rm -rf "$KERNEL"
	mv "$work/unpacked" "$KERNEL"
	rm -rf "$work"
	kernel_good "$KERNEL" || fail "$package holds no kernel or modules where they are expected: look into $KERNEL"
}

# fetch_kernel_arm64 is the same for the 64-bit ARM guest.
fetch_kernel_arm64() {
	need_debian "a guest kernel for arm64 in $KERNEL_ARM64"
	elsewhere "$(. /etc/os-release && printf '%s' "${VERSION_CODENAME:-}")" arm64 || fail "no Debian archive found in the apt sources of this machine: unpack a linux-image-cloud-arm64 kernel into $KERNEL_ARM64 with dpkg -x"
	say "downloading a kernel for arm64"
	(
		cd "$work" && apt_elsewhere apt-get update &&
			package=$(apt_elsewhere apt-cache depends linux-image-cloud-arm64 | sed -n 's/^ *Depends: \(linux-image-[0-9].*\)$/\1/p' | head -n 1) &&
			apt_elsewhere apt-get download "$package" >&2 && dpkg -x linux-image-*.deb unpacked
	) || fail "cannot download a kernel for arm64: check the network and the space in $CACHE"
	rm -rf "$KERNEL_ARM64"
	mv "$work/unpacked" "$KERNEL_ARM64"
	rm -rf "$work"
	kernel_good "$KERNEL_ARM64" || fail "the kernel package for arm64 holds no kernel or modules where they are expected: look into $KERNEL_ARM64"
}

# fetch_unpacked PACKAGE DIR unpacks a package of this machine's Debian.
fetch_unpacked() {
	need_debian "$1 in $2"
	work=$(mktemp -d "$CACHE/fetch.XXXXXX")
	download="apt-get -qq -oAPT::Sandbox::User=$(id -un) download $1"
	say "downloading $1"
	(cd "$work" && { $download >&2 || { refresh && $download >&2; } } && dpkg -x "$1"_*.deb unpacked) ||
		fail "cannot download the package $1: check the network"
	rm -rf "$2"
	mv "$work/unpacked" "$2"
	rm -rf "$work"
}

# fetch_axe takes one file out of an npm package; nothing of it is run here.
fetch_axe() {
	command -v npm >/dev/null 2>&1 || fail "there is no npm to download axe-core with: install Node.js, or put axe.min.js of axe-core $AXE_VERSION into $AXE"
	work=$(mktemp -d "$CACHE/fetch.XXXXXX")
	say "downloading axe-core $AXE_VERSION"
	(cd "$work" && npm pack --silent "axe-core@$AXE_VERSION" >/dev/null && tar -xzf axe-core-*.tgz package/axe.min.js) ||
		fail "cannot download axe-core: check the network and npm's registry"
	mkdir -p "$AXE"
	mv "$work/package/axe.min.js" "$AXE/axe.min.js"
	rm -rf "$work"
	axe_good || fail "the downloaded axe-core is not the one the tests were written for (SHA-256 differs): compare AXE_SUM in $0"
}

# fetch_conda PACKAGE=VERSION DIR PROGRAM... takes ready-made programs from conda-forge, if this machine has micromamba.
fetch_conda() {
	present micromamba || return 1
	package=$1 into=$2
	shift 2
	say "downloading $package"
	work=$(mktemp -d "$CACHE/fetch.XXXXXX")
	micromamba create -q -y -p "$work/env" --override-channels -c conda-forge --no-deps "$package" >&2 &&
		for program; do install -D "$work/env/bin/$program" "$into/$program"; done
	rm -rf "$work"
}

fetch_kube() {
	# shellcheck disable=SC2086 # a list of programs
	fetch_conda "kubernetes-server=$KUBE_CONDA_VERSION" "$KUBE" $KUBE_PROGRAMS && kube_good
}

fetch_sops() {
	fetch_conda "go-sops=$SOPS_VERSION" "${SOPS%/*}" sops && sops_good
}

# build_sops builds sops from source, because Debian 12 has no package of it.
build_sops() {
	command -v go >/dev/null 2>&1 || fail "there is no Go to build sops with: install the version that go.mod names"
	say "building sops $SOPS_VERSION, which takes some minutes; micromamba would download it instead"
	CGO_ENABLED=0 go build -C "$SOPS_MODULE" -trimpath -buildvcs=false -ldflags '-s -w' -o "$SOPS" github.com/getsops/sops/v3/cmd/sops ||
		fail "sops cannot be built: check the network (a Go module proxy) and the space in the Go caches"
}

fetch_helm() {
	fetch_conda "kubernetes-helm=$HELM_VERSION" "${HELM%/*}" helm && helm_good
}

fetch_kubectl() {
	fetch_conda "kubernetes-client=$KUBE_CONDA_VERSION" "${KUBECTL%/*}" kubectl || true
	kubectl_good || fail "cannot download kubectl $KUBE_CONDA_VERSION: install micromamba, or put the program into ${KUBECTL%/*}"
}

fetch_weed() {
	fetch_conda "seaweedfs=$WEED_VERSION" "${WEED%/*}" weed || true
	weed_good || fail "cannot download SeaweedFS $WEED_VERSION: install micromamba, or put its program weed into ${WEED%/*}"
}

# build_helm builds Helm from source, because Debian 12 has no package of it.
build_helm() {
	command -v go >/dev/null 2>&1 || fail "there is no Go to build Helm with: install the version that go.mod names"
	say "building Helm $HELM_VERSION, which takes some minutes; micromamba would download it instead"
	CGO_ENABLED=0 GOBIN=${HELM%/*} go install -trimpath -ldflags "-s -w -X helm.sh/helm/v4/internal/version.version=v$HELM_VERSION" "helm.sh/helm/v4/cmd/helm@v$HELM_VERSION" ||
		fail "Helm cannot be built: check the network (a Go module proxy) and the space in the Go caches"
}

# build_kube builds the programs of Kubernetes from source, in a separate module. The first build takes
# longer than all other steps together. A program gets its version only from a linker flag.
build_kube() {
	command -v go >/dev/null 2>&1 || fail "there is no Go to build Kubernetes with: install the version that go.mod names"
	say "building Kubernetes $kube_version, which takes ten minutes or more; micromamba would download it instead"
	mkdir -p "$KUBE"
	for program in $KUBE_PROGRAMS; do
		(cd "$KUBE_MODULE" && CGO_ENABLED=0 go build -trimpath \
			-ldflags "-s -w -X k8s.io/component-base/version.gitVersion=$kube_version" \
			-o "$KUBE/$program.new" "k8s.io/kubernetes/cmd/$program") ||
			fail "$program cannot be built: check the network (a Go module proxy) and the space in the Go caches"
		mv "$KUBE/$program.new" "$KUBE/$program"
	done
}

main() {
	lacking=$(lacking_packages)
	if [ -z "$lacking" ] && unpacked_good; then
		report
		return
	fi
	mkdir -p "$CACHE"
	# The lock keeps two runs from overwriting each other's files.
	exec 9>"$CACHE/deps.lock"
	flock 9
	rm -rf "$CACHE"/fetch.*
	# shellcheck disable=SC2086 # a list of package names
	[ -z "$lacking" ] || install_packages $lacking
	lacking=$(lacking_packages)
	[ -z "$lacking" ] || fail "these packages were installed, but their files are not where the tests expect them: $lacking. Correct the list PACKAGES in $0 for this release"
	ipxe_good || fetch_ipxe
	kernel_good "$KERNEL" || fetch_kernel
	kernel_good "$KERNEL_ARM64" || fetch_kernel_arm64
	# These packages are only unpacked. Installing isc-dhcp-relay would start a service, and installing
	# systemd-boot-efi would upgrade systemd.
	present "$DHCRELAY/usr/sbin/dhcrelay" || fetch_unpacked isc-dhcp-relay "$DHCRELAY"
	present "$BOOTEFI/$STUB" || fetch_unpacked systemd-boot-efi "$BOOTEFI"
	present "$SBSIGN/usr/bin/sbsign" || fetch_unpacked sbsigntool "$SBSIGN"
	# Installing etcd-server or openipmi would start a service too.
	present "$ETCD/usr/bin/etcd" || fetch_unpacked etcd-server "$ETCD"
	present "$OPENIPMI/usr/bin/ipmi_sim" || fetch_unpacked openipmi "$OPENIPMI"
	present "$PROMETHEUS/usr/bin/promtool" || fetch_unpacked prometheus "$PROMETHEUS"
	axe_good || fetch_axe
	kube_good || fetch_kube || build_kube
	sops_good || fetch_sops || build_sops
	helm_good || fetch_helm || build_helm
	kubectl_good || fetch_kubectl
	weed_good || fetch_weed
	report
}

main
