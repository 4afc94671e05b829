package taloslab

import (
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/qemu/image"
)

// KernelArgs are those of a VM. machined only checks that pti=on is there, and the kernel obeys the later nopti.
// That and the arguments after it speed up a boot. With norandmaps, QEMU need not translate a program again at each start.
//
// QEMU 7.2 and 10.0 can keep a stale translation of code that one vCPU runs while the other patches it, and then Linux
// panics with "Oops: int3". With maxcpus=1, the kernel's own start and its first connections patch it on one vCPU.
// Then our init starts the other.
//
// Talos 1.15 takes each entry of /sys/module for a folder, and never finds its disks otherwise (devsettle.go). The
// initcall that is left out would add the file "compression" in Debian's kernel.
const KernelArgs = "talos.platform=metal console=ttyS0 slab_nomerge pti=on printk.devkmsg=on module.sig_enforce=1 maxcpus=1 " +
	"nopti mitigations=off init_on_alloc=0 talos.dashboard.disabled=1 no_timer_check norandmaps " +
	"initcall_blacklist=module_decompress_sysfs_init"

// vmVersions are the versions of Talos that a VM can boot.
var vmVersions = []string{TalosVersion, PreviousTalos, BrokenTalos}

// ukiArgs returns the kernel arguments in the UKI of a version.
func ukiArgs(version string, spec VMSpec) string {
	switch {
	case version != BrokenTalos:
		return KernelArgs
	case spec.BrokenKernel:
		return KernelArgs + " rdinit=/missing" // the kernel then looks for a root file system, and panics
	}
	return KernelArgs + " talos.experimental.wipe=invalid"
}

// An emulated CPU pulls and unpacks about 1 MB a second. So all large files are on a read-only disk, and
// the initramfs and the images only link to them.
const (
	vmFolder     = scratch + "/vm"
	vmRootImage  = vmFolder + "/root.sqsh"
	vmRootDevice = "/dev/vdc"
	// vmHostRoot is the node's root, seen from a container in the node's PID namespace.
	vmHostRoot        = "/proc/1/root/"
	vmRegistryAddress = router + ":5001"
)

var (
	//go:embed vmroot.sh
	vmRootScript string
	//go:embed vmboot.sh
	vmBootScript string

	// VMControlPlanePatch is what a VM needs as a control plane that keeps its static pods in v1alpha1.
	//
	//go:embed patches/v1.13/vm-controlplane.yaml
	VMControlPlanePatch string
)

// releaseHome is the folder of a version's machined, installer and UKI on the root disk.
func releaseHome(version string) string { return "usr/lib/talos/" + version }

// packImages makes the root disk, and the boot files of each version.
func (l *Lab) packImages(node int, spec VMSpec) {
	l.t.Helper()
	const root = vmFolder + "/root"
	l.check(os.MkdirAll(vmFolder, 0o750))
	shared := fmt.Sprintf("FILES='%s' ROOT=%s ", l.Files, root)
	l.Shell(shared + fmt.Sprintf("CONTAINER=%s CNI_FILE=%s CNI='%s' CNI_PART_FILE=%s CNI_PART='%s' TALOS_KERNELS='%s'\n%s",
		rootfs, cniFile, cniConfig(node, false), cniPartFile, cniPart, constants.DefaultKernelVersion+" "+previousKernel, vmRootScript))
	for _, version := range vmVersions {
		out := filepath.Join(vmFolder, version)
		l.Shell(shared + fmt.Sprintf("VERSION=%s OUT=%s PROGRAMS='%s/talos/%s' HOME_OF_VERSION=%s ROOT_DISK=%s EXTENSIONS='%s'\n%s",
			version, out, l.programs, version, releaseHome(version), vmRootDevice, extensionsConfig(fleet.VanillaSchematic), vmBootScript))
		l.check(bootImage(version).WriteUKI(l.programs+"/debian/linuxx64.efi.stub", filepath.Join(root, releaseHome(version), "vmlinuz.efi"), ukiArgs(version, spec)))
	}
	l.Shell(fmt.Sprintf("mksquashfs %s %s -quiet -no-progress -all-root -noI -noD -noF -noX -no-duplicates; rm -r %[1]s", root, vmRootImage))
}

func bootImage(version string) image.Image {
	return image.Image{Kernel: filepath.Join(vmFolder, version, image.KernelName), Initramfs: filepath.Join(vmFolder, version, image.InitramfsName)}
}

// readBootFile is the Image Factory's source. It tells the kernels apart by their content, so each gets its version appended.
func readBootFile(version, name string) ([]byte, error) {
	content, err := os.ReadFile(filepath.Join(vmFolder, version, name))
	if name == image.KernelName {
		content = append(content, version...)
	}
	return content, err
}

// InstallerImage returns the reference of a version's installer.
func InstallerImage(version string) string {
	return "factory.talos.dev/metal-installer/" + fleet.VanillaSchematic + ":" + version
}

// writeVMImage is the source of the VM's registry.
func (l *Lab) writeVMImage(layer *layerWriter, name, tag string) error {
	switch {
	case name == "kubelet":
		return layer.addLink("usr/local/bin/kubelet", vmHostRoot+"usr/lib/kubernetes/"+tag+"/kubelet")
	case name == "kube-apiserver", name == "kube-controller-manager", name == "kube-scheduler":
		return layer.addLink("usr/local/bin/"+name, "/usr/lib/kubernetes/"+tag+"/"+name)
	case name == fleet.VanillaSchematic && slices.Contains(vmVersions, tag):
		return l.writeInstaller(layer, tag)
	}
	return l.writeProgram(layer, name, tag)
}

// writeInstaller writes what Talos' installer needs (Talos: Dockerfile, stage installer-base-image).
func (l *Lab) writeInstaller(layer *layerWriter, version string) error {
	home := vmHostRoot + releaseHome(version)
	failed := errors.Join(
		layer.addLink("usr/bin/installer", home+"/installer"),
		layer.addLink("usr/install/amd64/vmlinuz.efi", home+"/vmlinuz.efi"),
		layer.copyFile("usr/install/amd64/systemd-boot.efi", l.programs+"/debian/systemd-bootx64.efi"))
	for _, name := range []string{"mkfs.vfat", "mcopy"} {
		program, err := exec.LookPath(name)
		failed = errors.Join(failed, err, layer.copyFile("usr/bin/"+name, program))
	}
	// Both convert file names with glibc's code page 850.
	const converters = "/usr/lib/x86_64-linux-gnu/gconv/"
	for _, file := range []string{converters + "IBM850.so", converters + "gconv-modules.cache"} {
		failed = errors.Join(failed, layer.copyFile(strings.TrimPrefix(file, "/"), file))
	}
	return failed
}
