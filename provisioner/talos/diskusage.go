package talos

import (
	"context"
	"slices"
	"time"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"github.com/siderolabs/talos/pkg/machinery/resources/storage"
)

// usageTimeout allows for two calls per process on a busy node.
const usageTimeout = 2 * time.Minute

// DiskUsage returns the physical disks of a configured node, sorted by device path. What cannot be read is an error (I14).
// Mounts and Processes are not read if the node has only its system disk. It needs the role os:admin.
func (a Admin) DiskUsage(ctx context.Context, host string) (usage []DiskUsage, err error) {
	err = a.call(ctx, host, func(_ context.Context, c *session) (err error) {
		usage, _, err = readUsage(ctx, c, host, false)
		return err
	})
	return usage, err
}

// DiskUsage returns the physical disks of a node in maintenance mode, sorted by device path. No pod runs there, so they have
// no Mounts and no Processes. For a configured node, the error is an ErrNotInMaintenance.
func (p Prober) DiskUsage(ctx context.Context, host string) ([]DiskUsage, error) {
	look, cancel := context.WithTimeout(ctx, p.timeout())
	defer cancel()
	_, session, err := p.openMaintenance(look, host, "listing the disks")
	if err != nil {
		return nil, err
	}
	defer session.Close()
	usage, _, err := readUsage(ctx, session, host, true)
	return usage, err
}

// uses are the names of whatever uses a device, by its path.
type uses map[string][]string

func (u uses) add(device, name string) { u[device] = append(u[device], name) }

// of returns the uses of any of the devices, sorted.
func (u uses) of(devices []string) (names []string) {
	for _, device := range devices {
		names = append(names, u[device]...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func readUsage(ctx context.Context, c *session, host string, maintenance bool) ([]DiskUsage, *blockStack, error) {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	disks, err := listDisks(ctx, c, host)
	if err != nil {
		return nil, nil, err
	}
	stack, err := examineDisks(ctx, c, host, disks, !maintenance)
	if err != nil {
		return nil, nil, err
	}
	volumes, err := readClaims(ctx, c, host, stack)
	if err != nil {
		return nil, nil, err
	}
	disks = physicalDisks(disks, stack)
	var mounts, processes uses
	if !maintenance && slices.ContainsFunc(disks, func(d Disk) bool { return !d.System }) {
		if mounts, processes, err = readOpeners(ctx, c, host, stack); err != nil {
			return nil, nil, err
		}
	}
	usage := make([]DiskUsage, len(disks))
	for i, d := range disks {
		devices := stack.on(d.DevPath)
		usage[i] = DiskUsage{
			Disk: d, Signatures: d.Signatures, Holders: d.Holders,
			Volumes: volumes.of(devices), Mounts: mounts.of(devices), Processes: processes.of(devices),
		}
	}
	return usage, stack, nil
}

// physicalDisks marks the members of a mirrored system disk as system disks.
func physicalDisks(all []Disk, stack *blockStack) (physical []Disk) {
	var system []string
	for _, d := range all {
		if d.System {
			system = slices.Concat(system, d.Members, stack.under(d.DevPath))
		}
	}
	for _, d := range all {
		if d.System = slices.Contains(system, d.DevPath); !d.Virtual {
			physical = append(physical, d)
		}
	}
	return physical
}

// readClaims returns what the machine config makes of the devices. Volume groups and arrays have the kind of their document
// before their name, because they are no volumes to Talos.
func readClaims(ctx context.Context, c *session, host string, stack *blockStack) (uses, error) {
	claims := uses{}
	volumes, err := safe.StateListAll[*block.VolumeStatus](ctx, c.State())
	if err != nil {
		return nil, callError(ctx, "listing the volumes", host, err)
	}
	for r := range volumes.All() {
		for _, device := range []string{r.TypedSpec().Location, r.TypedSpec().MountLocation, r.TypedSpec().ParentLocation} {
			claims.add(stack.resolve(device), r.Metadata().ID())
		}
	}
	physical, err := listIfKnown[*storage.LVMPhysicalVolumeSpec](ctx, c, host, "the volume groups of the config")
	if err != nil {
		return nil, err
	}
	for _, r := range physical {
		claims.add(stack.resolve(r.TypedSpec().Device), "LVMVolumeGroupConfig/"+r.TypedSpec().VGName)
	}
	// Only the arrays of the config have a status (siderolabs/talos, controllers/storage/md_array_reconcile.go).
	arrays, err := listIfKnown[*storage.MDArrayStatus](ctx, c, host, "the arrays of the config")
	for _, r := range arrays {
		for _, member := range r.TypedSpec().Members {
			claims.add(stack.resolve(member), "RAIDArrayConfig/"+r.Metadata().ID())
		}
	}
	return claims, err
}
