# shellcheck shell=sh
# Writes the kernel and the initramfs of Talos VERSION into OUT, and copies its programs from PROGRAMS into
# HOME_OF_VERSION of the root disk, whose tree is ROOT.
umask 022
debian=$FILES/programs/debian
mkdir -p "$OUT/initramfs/modules" "$OUT/layer/etc" "$OUT/layer/usr/bin" "$ROOT/$HOME_OF_VERSION"
install "$PROGRAMS/machined" "$PROGRAMS/installer" "$ROOT/$HOME_OF_VERSION/"
cd "$OUT" || exit

# All versions share the root disk. Talos mounts the schematic's layer over it, which selects one.
ln -s "/$HOME_OF_VERSION/machined" layer/usr/bin/init
sed "s/v[0-9][0-9.]*/$VERSION/" "$ROOT/etc/os-release" >layer/etc/os-release
mksquashfs layer initramfs/schematic.sqsh -quiet -no-progress -all-root -noI -noD -noF -noX
printf '%s' "$EXTENSIONS" >initramfs/extensions.yaml
ln -s "$ROOT_DISK" initramfs/rootfs.sqsh

install "$FILES/guest" initramfs/init
install "$PROGRAMS/init" initramfs/talos-init
# Without efibc, the booted entry keeps its old name after a kexec.
modprobe --dirname "$ROOT" --set-version "$(ls "$debian/root/usr/lib/modules")" --show-depends --all \
	loop squashfs overlay configfs efivarfs efibc br_netfilter virtio_blk virtio_net button dm_mod raid1 |
	awk '$1 == "insmod" && !seen[$2]++ { printf "%s initramfs/modules/%02d.ko\n", $2, ++n }' | xargs -n 2 cp

(cd initramfs && find . | cpio --quiet --create --format newc) | zstd -q -o initramfs-amd64.xz
cp "$debian/vmlinuz" kernel-amd64
rm -r initramfs layer
