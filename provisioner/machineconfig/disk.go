package machineconfig

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/block"
	"github.com/siderolabs/talos/pkg/machinery/cel"
	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/diskinfo"
)

// ErrInstallDisk means that it is not certain on which disk Talos would be installed.
var ErrInstallDisk = errors.New("the install disk cannot be determined")

// SelectDisk returns the disk on which the config installs Talos. disks are those that the node
// reports. If a path or selector matches none of them, or several, the error lists the disks. Talos
// would use the first of several, and the order may change between boots. Errors wrap
// ErrInstallDisk.
//
// machine.install never matches a read-only disk, a CD-ROM or a virtual device. The expression of
// an UnattendedInstallConfig is evaluated for all devices (MatchDisks in
// pkg/machinery/config/types/block/blockhelpers of Talos).
//
// If Talos is installed on a disk already, it stays there, whatever the config says
// (siderolabs/talos#14228). Then another disk is refused. So is a disk that an array or another device holds.
//
// For the array of a RAIDArrayConfig, the result has the Members that the array will have. Until the array exists,
// its DevPath is its link.
func (c Config) SelectDisk(disks []talos.Disk) (talos.Disk, error) {
	a, mirrored := c.mirror()
	if mirrored {
		disks = a.withArray(disks)
	}
	disk, err := c.Install().selectDisk(disks)
	switch held := diskinfo.FindHolder(disk, disks, disk.DevPath); {
	case err != nil:
		return disk, err
	case mirrored:
		disk.Members, err = a.members(disk, disks)
	case held != nil && (!disk.System || held.Holder.Kind == talos.RAIDArray): // no installer runs where Talos is already
		err = fmt.Errorf("%s matches %s, which %w", c.Install().says(), disk.DevPath, held)
	}
	if err != nil {
		return talos.Disk{}, fmt.Errorf("%w: %w", ErrInstallDisk, err)
	}
	return disk, nil
}

func (i Install) selectDisk(disks []talos.Disk) (talos.Disk, error) {
	matches, err := i.matcher()
	if err != nil {
		return talos.Disk{}, fmt.Errorf("%w: %w", ErrInstallDisk, err)
	}
	var found []talos.Disk
	for _, d := range disks {
		match, err := matches(d)
		if err != nil {
			return talos.Disk{}, fmt.Errorf("%w: %s cannot be evaluated for %s: %w", ErrInstallDisk, i.says(), d.DevPath, err)
		}
		if match {
			found = append(found, d)
		}
	}
	disks = slices.DeleteFunc(slices.Clone(disks), func(d talos.Disk) bool { // people do not need to see these
		return d.Virtual && !slices.ContainsFunc(found, func(f talos.Disk) bool { return f.DevPath == d.DevPath })
	})
	switch {
	case len(disks) == 0:
		return talos.Disk{}, fmt.Errorf("%w: the node reports no disks: check its disk controller and the drivers in its image", ErrInstallDisk)
	case len(found) == 0:
		return talos.Disk{}, fmt.Errorf("%w: %s matches none of the node's disks: fix it; the disks are\n%s", ErrInstallDisk, i.says(), list(disks, nil))
	case len(found) > 1:
		return talos.Disk{}, fmt.Errorf("%w: %s matches %d of the node's disks, and Talos could pick any of them: %s; the disks are (* marks a match)\n%s",
			ErrInstallDisk, i.says(), len(found), i.apart(found), list(disks, found))
	case diskinfo.IsFirmwareFlash(found[0]):
		return talos.Disk{}, fmt.Errorf("%w: %s matches %s, which is the flash of the firmware: fix it; the disks are\n%s", ErrInstallDisk, i.says(), found[0].DevPath, list(disks, found))
	case found[0].ReadOnly || found[0].CDROM:
		return talos.Disk{}, fmt.Errorf("%w: %s matches %s, which is not writable: fix it; the disks are\n%s", ErrInstallDisk, i.says(), found[0].DevPath, list(disks, found))
	}
	for _, d := range disks {
		if d.System && d.DevPath != found[0].DevPath {
			return talos.Disk{}, fmt.Errorf("%w: %s matches %s, but Talos was installed on %s before and would stay there: wipe that disk, or select it in the config; the disks are\n%s",
				ErrInstallDisk, i.says(), found[0].DevPath, d.DevPath, list(disks, found))
		}
	}
	return found[0], nil
}

// properties are the values that distinguish disks, with their names in a diskSelector and in an
// expression.
var properties = []struct {
	key, field string
	of         func(talos.Disk) string
}{
	{"serial", "serial", func(d talos.Disk) string { return d.Serial }},
	{"wwid", "wwid", func(d talos.Disk) string { return d.WWID }},
	{"uuid", "uuid", func(d talos.Disk) string { return d.UUID }},
	{"busPath", "bus_path", func(d talos.Disk) string { return d.BusPath }},
	{"model", "model", func(d talos.Disk) string { return d.Model }},
}

// apart says how to select one of several disks, with a property that the others do not share. Two
// paths to the same volume have the same serial and WWID (siderolabs/talos#14150).
func (i Install) apart(found []talos.Disk) string {
	one := slices.MinFunc(found, func(a, b talos.Disk) int { return cmp.Compare(rateRisk(a), rateRisk(b)) })
	for _, p := range properties {
		value := p.of(one)
		if value == "" || slices.ContainsFunc(found, func(d talos.Disk) bool { return d.DevPath != one.DevPath && p.of(d) == value }) {
			continue
		}
		if i.Match != "" {
			return fmt.Sprintf("for %s write disk.%s == %q", one.DevPath, p.field, value)
		}
		return fmt.Sprintf("for %s add %s: %s", one.DevPath, p.key, value)
	}
	return "no property distinguishes them, so set a path in machine.install.disk"
}

// rateRisk is lowest for the disk on which an installation destroys least.
func rateRisk(d talos.Disk) int {
	switch attachment, _ := diskinfo.Classify(d); {
	case !canInstall(d):
		return 4
	case d.System:
		return 0
	case attachment != diskinfo.Local:
		return 3
	case diskinfo.Summarize(d) != "":
		return 2
	}
	return 1
}

// canInstall has Talos' conditions for a disk of machine.install.
func canInstall(d talos.Disk) bool { return !d.ReadOnly && !d.CDROM && !d.Virtual }

// says returns the selection as a person wrote it.
func (i Install) says() string {
	switch {
	case i.Match != "":
		return fmt.Sprintf("provisioning.diskSelector.match %q", i.Match)
	case i.selectorNode != nil:
		parts := make([]string, 0, len(i.Selector))
		for _, key := range slices.Sorted(maps.Keys(i.Selector)) {
			parts = append(parts, key+": "+i.Selector[key])
		}
		return "machine.install.diskSelector {" + strings.Join(parts, ", ") + "}"
	}
	return "machine.install.disk " + i.Disk
}

// diskMatches are shared, because most nodes have the same, and CEL is slow to parse.
var diskMatches = memo.Table[cel.Expression]{Keep: 5 * time.Minute, Size: 256}

func parseDiskMatch(match string) (cel.Expression, error) {
	return diskMatches.Get(memo.KeyOf(match), func() (cel.Expression, error) {
		return cel.ParseBooleanExpression(match, celenv.DiskLocator())
	})
}

// matcher returns a function that reports whether a disk is selected.
func (i Install) matcher() (func(talos.Disk) (bool, error), error) {
	switch {
	case i.bothForms:
		return nil, errors.New("the config has machine.install and an UnattendedInstallConfig, which Talos rejects: keep one of them")
	case i.Match != "":
		expression, err := parseDiskMatch(i.Match)
		if err != nil {
			return nil, fmt.Errorf("%s is invalid: %w", i.says(), withoutPosition(err))
		}
		return func(d talos.Disk) (bool, error) { return evaluate(expression, d) }, nil
	case i.selectorNode != nil:
		expression, err := i.selector()
		if err != nil {
			return nil, fmt.Errorf("%s is invalid: %w", i.says(), err)
		}
		return func(d talos.Disk) (bool, error) {
			if !canInstall(d) {
				return false, nil
			}
			return evaluate(expression, d)
		}, nil
	case i.Disk != "":
		return i.isPath, nil
	}
	return nil, errors.New("the config specifies no disk: set machine.install.disk or diskSelector, or with Talos 1.14 provisioning.diskSelector.match of an UnattendedInstallConfig")
}

// isPath compares device paths. A path such as /dev/disk/by-id/… is one of the disk's symlinks.
func (i Install) isPath(d talos.Disk) (bool, error) {
	name := path.Clean(i.Disk)
	return canInstall(d) && (name == d.DevPath || slices.Contains(d.Symlinks, name)), nil
}

// selectorKeys are the valid keys of a diskSelector. Talos refuses others. Here, ignoring one would
// select too many disks.
var selectorKeys = []string{"size", "model", "serial", "modalias", "uuid", "wwid", "type", "busPath"}

// selector returns the expression for a diskSelector, as Talos makes it.
func (i Install) selector() (cel.Expression, error) {
	for key := range i.Selector {
		if !slices.Contains(selectorKeys, key) {
			return cel.Expression{}, fmt.Errorf("unknown key %s: valid keys are %s", key, strings.Join(selectorKeys, ", "))
		}
	}
	var selector v1alpha1.InstallDiskSelector
	if err := i.selectorNode.Decode(&selector); err != nil {
		return cel.Expression{}, err
	}
	expression, err := (&v1alpha1.InstallConfig{InstallDiskSelector: &selector}).DiskMatchExpression()
	if err != nil {
		return cel.Expression{}, err
	}
	return *expression, nil
}

// evaluate evaluates an expression for a disk, as Talos does.
func evaluate(expression cel.Expression, d talos.Disk) (bool, error) {
	return expression.EvalBool(celenv.DiskLocator(), map[string]any{"disk": specOf(d), "system_disk": d.System})
}

// specOf converts a disk to the type for expressions.
func specOf(d talos.Disk) *block.DiskSpec {
	return &block.DiskSpec{
		DevPath: d.DevPath, Size: d.Size, Model: d.Model, Serial: d.Serial, Modalias: d.Modalias, Wwid: d.WWID, Uuid: d.UUID,
		BusPath: d.BusPath, SubSystem: d.SubSystem, Transport: transport(d), Rotational: d.Rotational,
		Readonly: d.ReadOnly, Cdrom: d.CDROM, Symlinks: d.Symlinks,
	}
}

// transport returns how the disk is attached. Talos 1.9 reports the type instead. This is enough
// for the two transports that a diskSelector can name.
func transport(d talos.Disk) string {
	switch {
	case d.Transport != "" || d.Type == "":
		return d.Transport
	case d.Type == "nvme":
		return "nvme"
	case d.Type == "sd":
		return "mmc"
	}
	return "unknown"
}

func withoutPosition(err error) error {
	first, _, _ := strings.Cut(strings.TrimSpace(err.Error()), "\n")
	return errors.New(first)
}
