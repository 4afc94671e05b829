package machineconfig

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/cel"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/diskinfo"
)

// Talos creates the array of a RAIDArrayConfig once it has the config, and the installation waits for it. So the disks
// of the array are checked in its place (siderolabs/talos v1.14.1, controllers/storage/md_array_reconcile.go).

// arrayLink and the name of an array are its link (internal/pkg/md, DevicePath).
const arrayLink = "/dev/disk/by-id/md-name-talos:"

// IsMirror reports whether a path is the link of an array that Talos creates. No machine reports it before.
func IsMirror(path string) bool { return strings.HasPrefix(path, arrayLink) }

// array is a RAIDArrayConfig.
type array struct{ name, match, metadata string }

func (f *facts) readArray(d *yaml.Node) {
	f.arrays = append(f.arrays, array{Scalar(d, "name"), strings.TrimSpace(Scalar(d, "provisioning", "volumeSelector", "match")), Scalar(d, "metadata")})
}

func (a array) says() string {
	return fmt.Sprintf("provisioning.volumeSelector.match %q of the RAIDArrayConfig %s", a.match, a.name)
}

// planned returns the array as a disk, before it exists.
func (a array) planned() talos.Disk {
	return talos.Disk{DevPath: arrayLink + a.name, Symlinks: []string{arrayLink + a.name}, Virtual: true}
}

// mirror returns the array that the config installs Talos on. Only its link is known before it exists.
func (c Config) mirror() (array, bool) {
	install := c.Install()
	if !strings.Contains(install.Match, "md-name-") {
		return array{}, false
	}
	matches, err := install.matcher()
	for _, a := range c.Of().Facts.arrays {
		if err != nil {
			break
		}
		if match, _ := matches(a.planned()); match { // SelectDisk reports the error
			return a, true
		}
	}
	return array{}, false
}

// Mirrored reports whether the config installs Talos on one of its own arrays.
func (c Config) Mirrored() bool {
	_, mirrored := c.mirror()
	return mirrored
}

// selector returns the expression for the members. It must be about whole disks, because nothing else is checked.
func (a array) selector() (cel.Expression, error) {
	expression, err := parseDiskMatch(a.match)
	if err != nil {
		return expression, fmt.Errorf("%s must select whole disks, by disk and not by volume: %w", a.says(), withoutPosition(err))
	}
	if match, _ := evaluate(expression, talos.Disk{}); match { // Talos gives a partition an empty disk
		return expression, errors.New(a.says() + " also matches every partition of every disk: add disk.size > 0u")
	}
	return expression, nil
}

// withArray returns the disks with the array, whether it exists or not.
func (a array) withArray(disks []talos.Disk) []talos.Disk {
	if slices.ContainsFunc(disks, func(d talos.Disk) bool { return slices.Contains(d.Symlinks, arrayLink+a.name) }) {
		return disks
	}
	return append(slices.Clip(disks), a.planned())
}

// members returns the disks that the array will have. Talos takes all that match, and waits forever for a second one.
func (a array) members(device talos.Disk, disks []talos.Disk) (paths []string, err error) {
	expression, err := a.selector()
	if err != nil {
		return nil, err
	}
	others := slices.DeleteFunc(slices.Clone(disks), func(d talos.Disk) bool { return d.DevPath == device.DevPath })
	var found []talos.Disk
	for _, d := range others {
		match, err := evaluate(expression, d)
		if err != nil {
			return nil, fmt.Errorf("%s cannot be evaluated for %s: %w", a.says(), d.DevPath, err)
		}
		if match {
			found, paths = append(found, d), append(paths, d.DevPath)
		}
	}
	if err := a.checkMembers(device, found, disks); err != nil {
		return nil, fmt.Errorf("%s %w; the disks are (* marks a match)\n%s", a.says(), err, list(others, found))
	}
	return paths, nil
}

// checkMembers says why the disks that were found must not become the array.
func (a array) checkMembers(device talos.Disk, found, all []talos.Disk) error {
	for _, d := range found {
		if !canInstall(d) {
			return fmt.Errorf("matches %s, which cannot be part of a mirror: fix it", d.DevPath)
		}
		if held := diskinfo.FindHolder(d, all, device.DevPath); held != nil {
			return fmt.Errorf("matches %s, which %w", d.DevPath, held)
		}
		if paths := diskinfo.OtherPaths(d, found); len(paths) > 0 {
			return fmt.Errorf("matches %s and %s, which have one WWID, and so may be one drive: fix it", d.DevPath, paths[0].DevPath)
		}
	}
	for _, path := range device.Members {
		if !slices.ContainsFunc(found, func(d talos.Disk) bool { return d.DevPath == path }) {
			return fmt.Errorf("does not match %s, which %w", path, diskinfo.FindHolder(talos.Disk{DevPath: path}, all, ""))
		}
	}
	switch {
	case len(found) < 2:
		return fmt.Errorf("matches %d of the node's disks, and a mirror needs two: fix it", len(found))
	case len(found) > 2 && slices.ContainsFunc(found, func(d talos.Disk) bool { return !a.names(d) }):
		return fmt.Errorf("matches %d of the node's disks, and Talos would overwrite them all: select two, or identify each by its serial or WWID", len(found))
	}
	return nil
}

// names reports whether the selector has a value that only this disk has.
func (a array) names(d talos.Disk) bool {
	return slices.ContainsFunc(append([]string{d.Serial, d.WWID}, d.Symlinks...), func(value string) bool {
		return value != "" && (strings.Contains(a.match, `"`+value+`"`) || strings.Contains(a.match, `'`+value+`'`))
	})
}

// mirrorDisks warns of what SelectDisk would refuse, and of an array that no firmware boots.
func (k *checker) mirrorDisks() {
	a, mirrored := k.mirror()
	if !mirrored {
		return
	}
	if _, err := a.selector(); err != nil {
		k.warn(inventory.RuleConfigDisk, "", "cannot be installed: %v", err)
	}
	if a.metadata != "" && a.metadata != "1.0" {
		k.warn(inventory.RuleConfigDisk, `write metadata: "1.0"`, "installs on the array %s, whose metadata hides the partition table from the firmware", a.name)
	}
}
