package taloslab

import (
	"fmt"

	"github.com/talos-provision/provision/e2e/qemu"
)

// VMDisk is a further disk of a VM.
type VMDisk struct {
	Serial string
	Size   int64
	Bus    qemu.Bus
	// BootsFirst makes the firmware prefer it to the system disk.
	BootsFirst bool
}

// File returns the path of its image in the lab.
func (d VMDisk) File() string { return vmFolder + "/" + d.Serial + ".img" }

// lvmScript runs the VM's own lvm on a loop device for the image, and on no other device. Detached while it is open, the loop
// device goes with the shell. The volume is never active, so the host needs no device mapper.
const lvmScript = `
loop=$(losetup --find --show "$IMAGE")
exec 3<"$loop"
losetup --detach "$loop"
export LVM_SYSTEM_DIR=/run/lab/lvm
lvm() {
	"$ROOT/usr/lib64/ld-linux-x86-64.so.2" --library-path "$ROOT/usr/lib/x86_64-linux-gnu" "$ROOT/usr/bin/lvm" "$@" \
		--devices "$loop" --driverloaded n 3<&-
}
lvm vgcreate "$GROUP" "$loop"
lvm lvcreate --activate n --zero n --extents 100%FREE --name "$VOLUME" "$GROUP"
`

// WriteLVM makes the disk the only physical volume of a group with one logical volume. The VM must be off.
func (l *Lab) WriteLVM(d VMDisk, group, volume string) {
	l.t.Helper()
	l.Shell(fmt.Sprintf("ROOT='%s/debian/root' IMAGE=%s GROUP=%s VOLUME=%s\n%s", l.programs, d.File(), group, volume, lvmScript))
}
