# shellcheck shell=sh
# Makes the tree of the virtual machine's root disk in ROOT, from CONTAINER, the root of the containers.
umask 022
cp -a "$CONTAINER" "$ROOT"
cp -a --remove-destination "$FILES/programs/debian/root/." "$ROOT"
cd "$ROOT" || exit

# Here Talos has a kernel of its own, and runc needs no wrapper.
rm usr/etc/in-container usr/bin/init usr/bin/runc usr/bin/guest
mv usr/libexec/runc usr/bin/
for name in poweroff shutdown reboot dashboard sandboxd; do ln -s init usr/bin/$name; done

mkdir -p .extra boot/EFI dev etc/kubernetes/manifests etc/lvm mnt opt/containerd proc run sys system tmp \
	usr/lib/firmware usr/lib/systemd/network var
# Talos 1.14 mounts a writable copy of the hardware database.
touch etc/extensions.yaml usr/lib/udev/hwdb.bin
# Talos reads the lists of modules by the name of its own kernel.
debians=$(ls usr/lib/modules)
for kernel in $TALOS_KERNELS; do ln -s "$debians" "usr/lib/modules/$kernel"; done
# The first line is Talos' hack/lvm.conf. The lab lacks udev's rules for the device mapper, for which lvm would wait.
printf '%s\n' 'backup { backup = 0 archive = 0 }' 'activation { udev_sync = 0 udev_rules = 0 }' >etc/lvm/lvm.conf
mkdir -p "$(dirname "$CNI_FILE")"
printf '%s' "$CNI" >"$CNI_FILE"
printf '%s' "$CNI_PART" >"$CNI_PART_FILE"
cp -r "$FILES/programs/kubernetes" usr/lib/

# The policy mac gives a NIC the name enx plus its address, by which a bond selects it.
cat >usr/lib/systemd/network/10-lab.link <<END
[Match]
OriginalName=*
[Link]
NamePolicy=path
AlternativeNamesPolicy=mac
MACAddressPolicy=none
END
