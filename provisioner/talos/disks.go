package talos

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/api/storage"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
)

// Disk is a disk that the node reports, with all values for an install disk selector. Values that a
// version does not report are empty.
type Disk struct {
	// DevPath is, for example, "/dev/nvme0n1".
	DevPath string
	// Model, Serial, WWID, UUID, BusPath, Modalias and SubSystem are the values below /sys/block.
	Model, Serial, WWID, UUID, BusPath, Modalias, SubSystem string
	// Transport is, for example, "nvme", "sata" or "virtio". It is known since Talos 1.10.
	Transport string
	// Type is "nvme", "ssd", "hdd", "sd" or "cd", as in a disk selector.
	Type string
	// Size in bytes.
	Size uint64
	// Rotational is true for hard disks. Talos cannot be installed on a disk with ReadOnly or
	// CDROM.
	Rotational, ReadOnly, CDROM bool
	// Virtual means that it is not a physical disk, but for example a RAID or a loop device.
	Virtual bool
	// System means that the disk contains Talos already. Then the install disk in a config would be
	// ignored (siderolabs/talos#14228).
	System bool
	// Symlinks are the names below /dev/disk. They are known since Talos 1.10.
	Symlinks []string
	// Members are the device paths of the disks of a software RAID.
	Members []string
	// Signatures and Holders are what is on it and what keeps it busy, as in DiskUsage.
	Signatures []Signature
	Holders    []Holder
	// Controller is the sysfs link from the NVMe subsystem of a multipath namespace to a controller. Only Admin.DiskUsage reads it.
	Controller string
}

// ID identifies a disk, because Linux may give it another name at each boot. It consists of model,
// serial and WWID. If the last two are missing, it contains the place where the disk is attached.
func (d Disk) ID() string {
	var parts []string
	for _, part := range []struct{ name, value string }{{"", d.Model}, {"serial ", d.Serial}, {"wwid ", d.WWID}} {
		if part.value != "" {
			parts = append(parts, part.name+part.value)
		}
	}
	if d.Serial == "" && d.WWID == "" && d.BusPath != "" {
		parts = append(parts, "at "+d.BusPath)
	}
	return strings.Join(parts, ", ")
}

// Disks returns the disks of a node in maintenance mode, sorted by device path. For a configured
// node, the error is an ErrNotInMaintenance.
func (p Prober) Disks(ctx context.Context, host string) ([]Disk, error) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout())
	defer cancel()
	_, session, err := p.openMaintenance(ctx, host, "listing the disks")
	if err != nil {
		return nil, err
	}
	defer session.Close()
	return readDisks(ctx, session, host)
}

// Disks returns the disks of a configured node, sorted by device path.
func (a Admin) Disks(ctx context.Context, host string) ([]Disk, error) {
	var disks []Disk
	err := a.call(ctx, host, func(ctx context.Context, c *session) (err error) {
		disks, err = readDisks(ctx, c, host)
		return err
	})
	return disks, err
}

// readDisks returns the disks with what is on them, as far as the node's version reports that.
func readDisks(ctx context.Context, c *session, host string) ([]Disk, error) {
	disks, err := listDisks(ctx, c, host)
	if err != nil {
		return nil, err
	}
	if _, err := examineDisks(ctx, c, host, disks, false); err != nil && unlessAbsent("the block devices", err) != nil {
		return nil, err
	}
	return disks, nil
}

// examineDisks adds to each disk what is on it. Only the role os:admin may read the node's files, which tell more.
func examineDisks(ctx context.Context, c *session, host string, disks []Disk, readsFiles bool) (*blockStack, error) {
	stack, err := readStack(ctx, c, host)
	if err != nil {
		return nil, err
	}
	if err := stack.nameHolders(ctx, c, host, readsFiles); err != nil {
		return nil, err
	}
	if readsFiles {
		if err := errors.Join(stack.addImportedPools(ctx, c), stack.findControllers(ctx, c, disks)); err != nil {
			return nil, callError(ctx, "examining the disks", host, err)
		}
	}
	for i, d := range disks {
		disks[i].Signatures = stack.signaturesOn(d.DevPath)
		disks[i].Holders = stack.holdersOn(d.DevPath)
	}
	return stack, nil
}

// listDisks combines the two APIs of Talos: the resource block.Disk, which is complete since 1.10,
// and the older StorageService, which is the only one with a type.
func listDisks(ctx context.Context, c *session, host string) ([]Disk, error) {
	disks := map[string]Disk{}
	resourceErr := diskResources(ctx, c, disks)
	serviceErr := diskService(ctx, c, disks)
	if resourceErr != nil && serviceErr != nil {
		return nil, callError(ctx, "listing the disks", host, errors.Join(resourceErr, serviceErr))
	}
	system, err := readSystemDisk(ctx, c)
	if err != nil {
		return nil, callError(ctx, "reading the system disk", host, err)
	}
	list := make([]Disk, 0, len(disks))
	for path, d := range disks {
		d.System = d.System || path == system
		if d.Type == "" {
			d.Type = typeOf(d)
		}
		list = append(list, d)
	}
	slices.SortFunc(list, func(a, b Disk) int { return cmp.Compare(a.DevPath, b.DevPath) })
	return list, nil
}

func diskResources(ctx context.Context, c *session, disks map[string]Disk) error {
	list, err := safe.StateListAll[*block.Disk](ctx, c.State())
	if err != nil {
		return err
	}
	for r := range list.All() {
		spec := r.TypedSpec()
		path := spec.DevPath
		if path == "" {
			path = "/dev/" + r.Metadata().ID() // older versions do not have this field
		}
		disks[path] = Disk{
			DevPath: path, Virtual: isVirtual(spec.BusPath), Model: spec.Model, Serial: spec.Serial, WWID: spec.WWID, UUID: spec.UUID,
			BusPath: spec.BusPath, Modalias: spec.Modalias, SubSystem: spec.SubSystem,
			Transport: spec.Transport, Size: spec.Size, Rotational: spec.Rotational,
			ReadOnly: spec.Readonly, CDROM: spec.CDROM, Symlinks: spec.Symlinks, Members: membersOf(path, spec.SecondaryDisks),
		}
	}
	return nil
}

// membersOf leaves out the disks below a mapped device, such as an encrypted partition.
func membersOf(path string, secondaries []string) (members []string) {
	for _, name := range secondaries {
		if IsArray(path) {
			members = append(members, "/dev/"+name)
		}
	}
	return members
}

// IsArray reports whether a device path is that of a software RAID.
func IsArray(path string) bool { return strings.HasPrefix(path, "/dev/md") }

// isVirtual reports whether Linux has no hardware for a block device, as for loop devices, arrays, DRBD and zvols.
func isVirtual(busPath string) bool { return strings.TrimSuffix(busPath, "/") == "/virtual" }

// diskTypes converts the types of the StorageService to those of a disk selector.
var diskTypes = map[storage.Disk_DiskType]string{
	storage.Disk_SSD: "ssd", storage.Disk_HDD: "hdd", storage.Disk_NVME: "nvme", storage.Disk_SD: "sd", storage.Disk_CD: "cd",
}

func diskService(ctx context.Context, c *session, disks map[string]Disk) error {
	answer, err := c.Disks(ctx)
	if err != nil {
		return err
	}
	for _, message := range answer.GetMessages() {
		for _, s := range message.GetDisks() {
			if isVirtual(s.GetBusPath()) {
				continue
			}
			d := disks[s.GetDeviceName()]
			d.DevPath = s.GetDeviceName()
			d.Model = cmp.Or(d.Model, s.GetModel())
			d.Serial = cmp.Or(d.Serial, s.GetSerial())
			d.WWID = cmp.Or(d.WWID, s.GetWwid())
			d.UUID = cmp.Or(d.UUID, s.GetUuid())
			d.BusPath = cmp.Or(d.BusPath, s.GetBusPath())
			d.Modalias = cmp.Or(d.Modalias, s.GetModalias())
			d.SubSystem = cmp.Or(d.SubSystem, s.GetSubsystem())
			d.Size = cmp.Or(d.Size, s.GetSize())
			d.Type = diskTypes[s.GetType()]
			d.Rotational = d.Rotational || s.GetType() == storage.Disk_HDD
			d.CDROM = d.CDROM || s.GetType() == storage.Disk_CD
			d.ReadOnly = d.ReadOnly || s.GetReadonly()
			d.System = d.System || s.GetSystemDisk()
			disks[d.DevPath] = d
		}
	}
	return nil
}

// typeOf derives the type like Talos does for a selector.
func typeOf(d Disk) string {
	switch {
	case d.CDROM:
		return "cd"
	case d.Transport == "nvme":
		return "nvme"
	case d.Transport == "mmc":
		return "sd"
	case d.Rotational:
		return "hdd"
	}
	return "ssd"
}

// readSystemDisk returns the device with the installed Talos, or "".
func readSystemDisk(ctx context.Context, c *session) (string, error) {
	r, err := safe.StateGetByID[*block.SystemDisk](ctx, c.State(), block.SystemDiskID)
	if err != nil {
		return "", unlessAbsent("the system disk", err)
	}
	if path := r.TypedSpec().DevPath; path != "" {
		return path, nil
	}
	if id := r.TypedSpec().DiskID; id != "" {
		return "/dev/" + id, nil
	}
	return "", nil
}
