package talos

import (
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
)

// This file reads what the resources of Talos do not say about a disk.

// zfsPool has no device of its own, so its Holder has that of the member.
const zfsPool HolderKind = "ZFS pool"

var udevLabel = regexp.MustCompile(`(?m)^E:ID_FS_LABEL=(.+)$`)

// addImportedPools finds the members of imported ZFS pools, which have no holder, no mount and no process. OpenZFS keeps a
// directory of statistics for each such pool, and udev has the name of a member's pool as its label.
func (s *blockStack) addImportedPools(ctx context.Context, c *session) error {
	listPools := sync.OnceValues(func() ([]string, error) { return listImportedPools(ctx, c) })
	for device, spec := range s.devices {
		if p := s.probed[device]; p == nil || p.Name != "zfs" {
			continue
		}
		pools, err := listPools()
		if err != nil || len(pools) == 0 {
			return err
		}
		properties, _ := readText(ctx, c, fmt.Sprintf("/run/udev/data/b%d:%d", spec.Major, spec.Minor)) // without them, it may be in any pool (I14)
		name := strings.Join(pools, " or ")
		if label := udevLabel.FindStringSubmatch(properties); label != nil {
			if name = label[1]; !slices.Contains(pools, name) {
				continue
			}
		}
		s.holders[device] = Holder{Kind: zfsPool, Device: device, Name: name}
	}
	return nil
}

func listImportedPools(ctx context.Context, c *session) (pools []string, _ error) {
	files, err := receiveAll(c.MachineService().List(ctx, &machine.ListRequest{Root: "/proc/spl/kstat/zfs"}))
	if err != nil && !isMissingFile(err) {
		return nil, err
	}
	for _, f := range files {
		if f.GetIsDir() && f.GetRelativeName() != "." {
			pools = append(pools, f.GetRelativeName())
		}
	}
	return pools, nil
}

// findControllers sets Controller. Linux puts a namespace that can have several below its subsystem, whether it is a local
// drive or not (nvme_mpath_set_live), and links the controllers there (nvme_init_subsystem).
func (s *blockStack) findControllers(ctx context.Context, c *session, disks []Disk) error {
	for i, d := range disks {
		device := s.devices[d.DevPath]
		if device == nil || !strings.HasPrefix(d.BusPath, "/virtual/nvme-subsystem") {
			continue
		}
		links, err := readSymlinks(ctx, c, path.Dir(device.DevicePath))
		if err != nil && !isMissingFile(err) {
			return err
		}
		for name, target := range links {
			if strings.HasPrefix(name, "nvme") {
				disks[i].Controller = max(disks[i].Controller, target)
			}
		}
	}
	return nil
}
