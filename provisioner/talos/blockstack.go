package talos

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/controller/generic"
	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"github.com/siderolabs/talos/pkg/machinery/resources/storage"
)

// blockStack is how the block devices of a node are built on each other. Its keys are paths, such as "/dev/dm-0".
type blockStack struct {
	devices map[string]*block.DeviceSpec
	probed  map[string]*block.DiscoveredVolumeSpec
	// below has what a device consists of. A volume group is a key too, between its logical and its physical volumes.
	below map[string][]string
	// holders lack their Disks.
	holders map[string]Holder
	// aliases are the paths below /dev/mapper.
	aliases map[string]string
}

// readStack uses block.Device, because block.Disk leaves out the inner devices of LVM, such as those of a thin pool.
func readStack(ctx context.Context, c *session, host string) (*blockStack, error) {
	devices, err := safe.StateListAll[*block.Device](ctx, c.State())
	if err != nil {
		return nil, callError(ctx, "listing the block devices", host, err)
	}
	probed, err := safe.StateListAll[*block.DiscoveredVolume](ctx, c.State())
	if err != nil {
		return nil, callError(ctx, "listing the partitions", host, err)
	}
	s := &blockStack{
		devices: map[string]*block.DeviceSpec{}, probed: map[string]*block.DiscoveredVolumeSpec{},
		below: map[string][]string{}, holders: map[string]Holder{}, aliases: map[string]string{},
	}
	for r := range probed.All() {
		device := "/dev/" + r.Metadata().ID()
		s.probed[device] = r.TypedSpec()
		s.link(device, r.TypedSpec().Parent)
	}
	for r := range devices.All() {
		s.devices["/dev/"+r.Metadata().ID()] = r.TypedSpec()
	}
	for device, spec := range s.devices {
		// The paths of a multipath NVMe namespace may be secondaries, but Linux hides their devices.
		secondaries := slices.DeleteFunc(slices.Clone(spec.Secondaries), func(name string) bool { return s.devices["/dev/"+name] == nil })
		s.link(device, spec.Parent)
		s.link(device, secondaries...)
		switch {
		case len(secondaries) == 0:
		case IsArray(device):
			s.holders[device] = Holder{Kind: RAIDArray, Device: device, Name: path.Base(device)}
		default:
			s.holders[device] = Holder{Kind: MappedDevice, Device: device, Name: path.Base(device)}
		}
	}
	return s, nil
}

func (s *blockStack) link(device string, names ...string) {
	for _, name := range names {
		if name != "" {
			s.below[device] = append(s.below[device], "/dev/"+name)
		}
	}
}

// parentOf returns the disk of a partition, or else "". The kernel knows the partitions of an MBR, and Talos' probe does not.
func (s *blockStack) parentOf(device string) string {
	if d := s.devices[device]; d != nil && d.Parent != "" {
		return "/dev/" + d.Parent
	}
	if p := s.probed[device]; p != nil && p.Parent != "" {
		return "/dev/" + p.Parent
	}
	return ""
}

// under returns a device and all that it is built on, sorted.
func (s *blockStack) under(device string) []string {
	all := []string{device}
	for i := 0; i < len(all); i++ {
		for _, lower := range s.below[all[i]] {
			if !slices.Contains(all, lower) {
				all = append(all, lower)
			}
		}
	}
	slices.Sort(all)
	return all
}

// disksOf returns the disks at the bottom of a device.
func (s *blockStack) disksOf(device string) []string {
	return slices.DeleteFunc(s.under(device), func(d string) bool { return len(s.below[d]) > 0 })
}

// on returns a disk and all devices that are built on it, sorted.
func (s *blockStack) on(disk string) []string {
	all := []string{disk}
	for device := range s.below {
		if strings.HasPrefix(device, "/dev/") && slices.Contains(s.under(device), disk) {
			all = append(all, device)
		}
	}
	slices.SortFunc(all, func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) })
	return slices.Compact(all)
}

// signaturesOn counts a disk that Talos could not probe as one with unknown content (I14).
func (s *blockStack) signaturesOn(disk string) (found []Signature) {
	for _, device := range s.on(disk) {
		switch p, partition := s.probed[device], s.parentOf(device) != ""; {
		case p != nil && (partition || p.Name != ""):
			found = append(found, Signature{Device: device, Format: p.Name, Label: cmp.Or(p.PartitionLabel, p.Label), UUID: cmp.Or(p.PartitionUUID, p.UUID)})
		case p == nil && (partition || device == disk):
			found = append(found, Signature{Device: device})
		}
	}
	slices.SortFunc(found, func(a, b Signature) int { return cmp.Compare(a.Device, b.Device) })
	return found
}

func (s *blockStack) holdersOn(disk string) (found []Holder) {
	for _, device := range s.on(disk) {
		if h, is := s.holders[device]; is {
			h.Disks = s.disksOf(device)
			found = append(found, h)
		}
	}
	return found
}

// nameHolders finds the logical volumes among the mapped devices, and ties each to all disks of its group. Before 1.14,
// Talos does not report a physical volume without an active extent as a member.
func (s *blockStack) nameHolders(ctx context.Context, c *session, host string, readsFiles bool) error {
	if len(s.holders) == 0 {
		return nil
	}
	links, err := listIfKnown[*block.Symlink](ctx, c, host, "the links to the disks")
	if err != nil {
		return err
	}
	for _, device := range slices.Sorted(maps.Keys(s.holders)) {
		if !strings.HasPrefix(device, "/dev/dm-") {
			continue
		}
		name, uuid := linked(links, device, "dm-name-"), linked(links, device, "dm-uuid-")
		if uuid == "" && readsFiles {
			if name, uuid, err = readMapping(ctx, c, device); err != nil {
				return callError(ctx, "identifying "+device, host, err)
			}
		}
		s.name(device, name, uuid)
	}
	physical, err := listIfKnown[*storage.LVMPhysicalVolumeStatus](ctx, c, host, "the physical volumes")
	for _, r := range physical {
		if group := r.TypedSpec().VGName; group != "" && s.devices[s.resolve(r.TypedSpec().Device)] != nil {
			s.below[group] = append(s.below[group], s.resolve(r.TypedSpec().Device))
		}
	}
	return err
}

func (s *blockStack) name(device, name, uuid string) {
	if name == "" {
		return
	}
	h := Holder{Kind: MappedDevice, Device: device, Name: name}
	if group, volume, ok := splitMappedName(name); ok && strings.HasPrefix(uuid, "LVM-") {
		h.Kind, h.Name = LogicalVolume, group+"/"+volume
		s.below[group] = append(s.below[group], s.below[device]...)
		s.below[device] = append(s.below[device], group)
		s.aliases["/dev/"+h.Name] = device
	}
	s.holders[device], s.aliases["/dev/mapper/"+name] = h, device
}

// resolve returns the kernel's path for another one of a mapped device.
func (s *blockStack) resolve(device string) string { return cmp.Or(s.aliases[device], device) }

// linked returns the rest of a device's link below /dev/disk/by-id that begins with prefix (lvm2, udev/13-dm-disk.rules.in).
func linked(links []*block.Symlink, device, prefix string) string {
	for _, r := range links {
		for _, link := range r.TypedSpec().Paths {
			if rest, found := strings.CutPrefix(link, "/dev/disk/by-id/"+prefix); found && r.Metadata().ID() == path.Base(device) {
				return rest
			}
		}
	}
	return ""
}

func readMapping(ctx context.Context, c *session, device string) (name, uuid string, err error) {
	folder := fmt.Sprintf("/sys/block/%s/dm/", path.Base(device))
	if name, err = readText(ctx, c, folder+"name"); err != nil {
		return "", "", err
	}
	uuid, err = readText(ctx, c, folder+"uuid")
	return name, uuid, err
}

// splitMappedName undoes dm_build_dm_name of lvm2's libdm, which joins two names with a hyphen and doubles those in them.
func splitMappedName(name string) (group, volume string, ok bool) {
	const hyphen = "/" // no name has one
	group, volume, ok = strings.Cut(strings.ReplaceAll(name, "--", hyphen), "-")
	ok = ok && group != "" && volume != "" && !strings.Contains(name, hyphen)
	return strings.ReplaceAll(group, hyphen, "-"), strings.ReplaceAll(volume, hyphen, "-"), ok
}

// listIfKnown returns nothing for a type that the node's version does not have.
func listIfKnown[T generic.ResourceWithRD](ctx context.Context, c *session, host, what string) ([]T, error) {
	list, err := safe.StateListAll[T](ctx, c.State())
	if err != nil && unlessAbsent(what, err) != nil {
		return nil, callError(ctx, "listing "+what, host, err)
	}
	return slices.Collect(list.All()), nil
}
