# shellcheck shell=sh
# Makes the root file system that all nodes share, in the lab's tmpfs. FILES is the lab's folder.
# The layout is what machined expects (Talos: Dockerfile, stage rootfs-base-amd64).
umask 022
mkdir -p "$SCRATCH"
mount -n -t tmpfs -o mode=755,size=12g talos "$SCRATCH"
programs=$FILES/programs
cp -a "$programs/base" "$SCRATCH/rootfs"
cd "$SCRATCH/rootfs" || exit

mkdir -p etc/cni/net.d etc/containerd etc/cri/conf.d/hosts etc/iscsi etc/kubernetes etc/nvme etc/ssl/certs \
	opt/cni/bin usr/etc usr/lib/modules usr/libexec/kubernetes usr/local/lib/kubelet/credentialproviders \
	usr/local/share usr/share/spdx
touch usr/etc/in-container etc/hosts etc/machine-id etc/nfsmount.conf etc/iscsi/initiatorname.iscsi etc/nvme/hostid \
	etc/nvme/hostnqn etc/ssl/certs/ca-certificates.crt etc/cri/conf.d/01-registries.part \
	etc/cri/conf.d/20-customization.part etc/cri/conf.d/cri.toml etc/cri/conf.d/base-spec.json

# add_talos VERSION FOLDER writes the files in which the versions differ.
add_talos() {
	install -D "$programs/talos/$1/machined" "$2/usr/bin/init"
	mkdir -p "$2/etc"
	printf '%s\n' 'NAME="Talos"' ID=talos "VERSION_ID=$1" "PRETTY_NAME=\"Talos ($1)\"" >"$2/etc/os-release"
}
add_talos "$VERSION" .
[ "$VERSION" = "$NEWEST" ] || add_talos "$NEWEST" "$UPGRADE_LAYER"

install "$programs/containerd/containerd" "$programs/containerd/containerd-shim-runc-v2" "$FILES/guest" usr/bin/
ln -s guest usr/bin/runc
install "$programs/runtime/runc" usr/libexec/
install "$programs/runtime/bridge" "$programs/runtime/host-local" "$programs/runtime/loopback" opt/cni/bin/

echo "nameserver $NAMESERVER" >etc/resolv.conf

# Talos runs one containerd for its own services, and one with the CRI for Kubernetes.
cat >etc/containerd/config.toml <<END
version = 3
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.cri.v1.images", "io.containerd.cri.v1.runtime",
  "io.containerd.podsandbox.controller.v1.podsandbox", "io.containerd.nri.v1.nri", "io.containerd.internal.v1.opt"]
END
cat >etc/cri/containerd.toml <<END
version = 3
imports = ["/etc/cri/conf.d/cri.toml"]
END
cat >etc/cri/conf.d/00-base.part <<END
version = 3
[plugins."io.containerd.nri.v1.nri"]
disable = true
[plugins."io.containerd.cri.v1.images"]
use_local_image_pull = true
discard_unpacked_layers = true
[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runc]
base_runtime_spec = "/etc/cri/conf.d/base-spec.json"
END

chown -hR "$OWNER:$OWNER" "$SCRATCH"/*
