package machineconfig

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/cel"
	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"

	"github.com/talos-provision/provision/provisioner/talos"
)

// knownDiskFields are those that specOf fills in.
var knownDiskFields = regexp.MustCompile(
	`\bdisk\.(dev_path|size|model|serial|modalias|wwid|uuid|bus_path|sub_system|transport|rotational|readonly|cdrom|symlinks)\b`)

var anyDiskField = regexp.MustCompile(`\bdisk\.`)

// CheckVolumeDisks returns an error if the selector of a user volume or a raw volume matches none of a machine's disks. Talos
// would become ready without that volume. system is the install disk.
//
// What cannot be decided passes: a selector for a property that talos.Disk lacks, and a config that creates devices itself.
func (c Config) CheckVolumeDisks(disks []talos.Disk, system talos.Disk) error {
	kinds := []string{"UserVolumeConfig", "RawVolumeConfig"}
	if !slices.ContainsFunc(kinds, c.HasKind) || c.HasKind("RAIDArrayConfig") || c.HasKind("LVMLogicalVolumeConfig") {
		return nil
	}

	documents, _ := DocumentsOf(c.Data()) // the config was made of them

	for _, d := range documents {
		match := Scalar(d.Root, "provisioning", "diskSelector", "match")

		if slices.Contains(kinds, d.Kind) && match != "" && !mayMatchDisk(match, disks, system) {
			physical := slices.DeleteFunc(slices.Clone(disks), func(d talos.Disk) bool { return d.Virtual })

			return fmt.Errorf("the diskSelector %q of the %s %s matches none of the node's disks, which are\n%s",
				match, d.Kind, Scalar(d.Root, "name"), list(physical, nil))
		}
	}

	return nil
}

// mayMatchDisk leaves out the read-only disks, as Talos does (controllers/block/internal/volumes/locate.go).
func mayMatchDisk(match string, disks []talos.Disk, system talos.Disk) bool {
	expression, err := cel.ParseBooleanExpression(match, celenv.DiskLocator())
	if err != nil || anyDiskField.MatchString(knownDiskFields.ReplaceAllString(match, "")) {
		return true
	}

	return slices.ContainsFunc(disks, func(d talos.Disk) bool {
		d.System = d.DevPath == system.DevPath
		matches, err := evaluate(expression, d)

		return !d.ReadOnly && (matches || err != nil)
	})
}
