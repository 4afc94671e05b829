package observation

import (
	"context"
	"slices"

	"github.com/talos-provision/provision/provisioner/talos"
)

// VolumeLister is an Admin that can read the volumes of a node. Without that, they stay unknown.
type VolumeLister interface {
	Volumes(ctx context.Context, host string) ([]talos.Volume, error)
}

// hostDataLister is a VolumeLister that can also look into EPHEMERAL.
type hostDataLister interface {
	HostData(ctx context.Context, host string) ([]string, error)
}

// diskLister is an Admin that can read the disks of a node.
type diskLister interface {
	Disks(ctx context.Context, host string) ([]talos.Disk, error)
}

var (
	_ VolumeLister   = talos.Admin{}
	_ hostDataLister = talos.Admin{}
)

// ReadVolumes returns what a wipe can destroy on a configured node. The directories that workloads have filled count as user
// volumes, because storage such as Longhorn keeps its replicas in EPHEMERAL (I16).
func ReadVolumes(ctx context.Context, node VolumeLister, host string) ([]talos.Volume, error) {
	volumes, err := node.Volumes(ctx, host)
	i := slices.IndexFunc(volumes, func(v talos.Volume) bool { return v.Kind == talos.SystemVolume && v.Name == "EPHEMERAL" })
	lister, lists := node.(hostDataLister)
	if err != nil || i < 0 || !lists {
		return volumes, err
	}
	directories, err := lister.HostData(ctx, host)
	for _, name := range directories {
		volumes = append(volumes, talos.Volume{Name: name, Kind: talos.UserVolume, Disk: volumes[i].Disk, Device: volumes[i].Device})
	}
	return volumes, err
}

func (o *Observer) readVolumes(ctx context.Context, m *Machine) {
	if lister, lists := o.Admin(m.Node).(VolumeLister); lists && m.System == Configured {
		m.Volumes, m.VolumesErr = ReadVolumes(ctx, lister, m.Host)
	}
	if lister, lists := o.Admin(m.Node).(diskLister); lists && m.System == Configured && m.VolumesErr == nil && talos.IsArray(m.SystemDisk) {
		m.Disks, m.VolumesErr = lister.Disks(ctx, m.Host) // a wipe of the array names its members
	}
}
