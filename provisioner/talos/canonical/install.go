package canonical

import (
	"fmt"
	"path"
	"slices"
	"strings"

	blockpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/block"
	"github.com/siderolabs/talos/pkg/machinery/cel"
	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"
	"github.com/siderolabs/talos/pkg/machinery/config/types/runtime"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
)

// install follows runtime/unattended_install.go, the task Install, and cmd/installer/cmd/installer/install.go.
func (b *builder) install() {
	b.convert(runtime.UnattendedInstallConfigKind)
	legacy, document := b.legacy.MachineConfig.MachineInstall, b.cfg.UnattendedInstallConfig() //nolint:staticcheck // the legacy form
	b.keep("machine.install.grubUseUKICmdline", GrubUsesImageArgs(legacy))
	b.keep("machine.install.legacyBIOSSupport", legacy != nil && legacy.LegacyBIOSSupport())
	if document != nil {
		b.addInstall(document.InstallerImage(), document.VolumeSelector(), document.VolumeWipe())
		b.add(runtime.UnattendedInstallConfigKind, "", "reboot", document.RebootAfterInstall())
	}
	if legacy == nil {
		return
	}
	b.keep("machine.install.extraKernelArgs", legacy.InstallExtraKernelArgs)                                                                  //nolint:staticcheck // the legacy form
	b.keep("machine.install.extensions", each(legacy.InstallExtensions, func(e v1alpha1.InstallExtensionConfig) string { return e.Image() })) //nolint:staticcheck // the legacy form
	switch selector, err := diskSelectorOf(legacy); {
	case err != nil, document != nil, isUnlistedLink(legacy): // Talos refuses the first two
		b.keep("machine.install", without(encode(legacy), "extraKernelArgs", "extensions"))
	case !selector.IsZero(): // without a disk, nothing is installed
		b.addInstall(legacy.Image(), selector, legacy.Zero())
	}
}

// GrubUsesImageArgs reports whether the installer gives GRUB the command line of the image. It always does so without
// machine.install, for which install is nil.
func GrubUsesImageArgs(install *v1alpha1.InstallConfig) bool {
	return install == nil || install.GrubUseUKICmdline()
}

func (b *builder) addInstall(image string, selector cel.Expression, wipe bool) {
	b.add(runtime.UnattendedInstallConfigKind, "", "installer", object("image", image),
		"provisioning", object("diskSelector", object("match", b.hw.diskMatch(selector)), "wipe", wipe))
}

// isUnlistedLink reports whether the install disk is a link that no selector finds, such as /dev/mapper/mpatha. Talos only
// lists those below /dev/disk (internal/app/machined/pkg/controllers/block/symlinks.go).
func isUnlistedLink(i *v1alpha1.InstallConfig) bool {
	folder := path.Dir(path.Clean(i.Disk()))
	isLink := strings.HasPrefix(folder, "/dev/")
	return i.InstallDiskSelector == nil && isLink && !strings.HasPrefix(folder, "/dev/disk/")
}

// diskSelectorOf returns the expression for diskSelector, which has priority, or else for disk.
func diskSelectorOf(i *v1alpha1.InstallConfig) (selector cel.Expression, err error) {
	switch given, err := i.DiskMatchExpression(); {
	case err != nil:
		return selector, err
	case given != nil:
		return *given, nil
	case i.Disk() == "":
		return selector, nil
	}
	err = selector.UnmarshalText([]byte(DiskAt(path.Clean(i.Disk()))))
	return selector, err
}

// DiskAt returns the expression that selects the disk with a path. What lies in a directory of /dev, such as
// /dev/disk/by-id or /dev/md, is a symlink of udev.
func DiskAt(path string) string {
	if name, inDev := strings.CutPrefix(path, "/dev/"); inDev && strings.Contains(name, "/") {
		return fmt.Sprintf("%q in disk.symlinks", path)
	}
	return fmt.Sprintf("disk.dev_path == %q", path)
}

// DiskAtEitherPath is DiskAt for a template, which may print a device path for one node and a symlink for the next.
func DiskAtEitherPath(path string) string {
	return fmt.Sprintf("disk.dev_path == %q || %[1]q in disk.symlinks", path)
}

// MayMatchDisk is false if an expression is known to select no disk.
func (hw Hardware) MayMatchDisk(match string) bool {
	selector, err := cel.ParseBooleanExpression(match, celenv.DiskLocator())
	return err != nil || len(hw.disks(selector)) > 0
}

// HasPartition reports whether Talos has discovered a partition with a label.
func (hw Hardware) HasPartition(label string) bool {
	return slices.ContainsFunc(hw.Volumes, func(v *blockpb.DiscoveredVolumeSpec) bool { return v.GetPartitionLabel() == label })
}

// disks returns the disks that a selector matches.
func (hw Hardware) disks(selector cel.Expression) []*blockpb.DiskSpec {
	found, _ := matching(selector, celenv.DiskLocator(), hw.Disks, func(d *blockpb.DiskSpec) map[string]any { // on an error, Talos selects none
		return map[string]any{"disk": d, "system_disk": d.GetDevPath() == hw.SystemDisk}
	})
	return found
}

const hasTransport = `disk.transport != ""`

// diskMatch returns the same text for selectors that select the same disk.
func (hw Hardware) diskMatch(selector cel.Expression) string {
	if found := hw.disks(selector); len(found) == 1 {
		return DiskAt(found[0].GetDevPath())
	}
	text := strings.Join(strings.Fields(selector.String()), " ")
	if quoted := strings.Split(text, `"`); len(quoted) > 1 && text == DiskAtEitherPath(quoted[1]) {
		return DiskAt(quoted[1])
	}
	parts := conditions(selector.String(), celenv.DiskLocator())
	var implied []string
	if slices.ContainsFunc(parts, namesDisk) {
		// Talos adds these to a diskSelector, to keep out loop devices, mapped devices and CDs. None of those has the model or ID of a disk.
		implied = []string{hasTransport, "!disk.readonly", "!disk.cdrom"}
	} else if slices.Contains(parts, `disk.transport == "nvme"`) || slices.Contains(parts, `disk.transport == "mmc"`) {
		implied = []string{hasTransport}
	}
	return joinConditions(slices.DeleteFunc(parts, func(part string) bool { return slices.Contains(implied, part) }))
}

// namesDisk reports whether a condition asks for the model or an ID of a disk.
func namesDisk(condition string) bool {
	return slices.ContainsFunc([]string{"disk.model", "disk.serial", "disk.wwid", "disk.uuid"}, func(field string) bool {
		value, isEqual := strings.CutPrefix(condition, field+` == "`)
		pattern, isGlob := strings.CutSuffix(condition, `", `+field+")")
		return isEqual && value != `"` || isGlob && strings.HasPrefix(pattern, `glob("`) && strings.Trim(strings.TrimPrefix(pattern, `glob("`), "*") != ""
	})
}
