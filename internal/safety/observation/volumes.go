package observation

import (
	"context"
	"slices"

	"github.com/talos-provision/provision/provisioner/talos"
)

// ReadVolumes returns what a wipe can destroy on a configured node. The directories that workloads have filled count as user
// volumes, because storage such as Longhorn keeps its replicas in EPHEMERAL (I16).
func ReadVolumes(ctx context.Context, node Admin, host string) ([]talos.Volume, error) {
	volumes, err := node.Volumes(ctx, host)
	i := slices.IndexFunc(volumes, func(v talos.Volume) bool { return v.Kind == talos.SystemVolume && v.Name == "EPHEMERAL" })
	if err != nil || i < 0 {
		return volumes, err
	}
	directories, err := node.HostData(ctx, host)
	for _, name := range directories {
		volumes = append(volumes, talos.Volume{Name: name, Kind: talos.UserVolume, Disk: volumes[i].Disk, Device: volumes[i].Device})
	}
	return volumes, err
}

func (o *Observer) readVolumes(ctx context.Context, m *Machine) {
	admin := o.Admin(m.Node)
	if admin == nil || m.System != Configured {
		return
	}
	m.Volumes, m.VolumesErr = ReadVolumes(ctx, admin, m.Host)
	if m.VolumesErr == nil && talos.IsArray(m.SystemDisk) {
		m.Disks, m.VolumesErr = admin.Disks(ctx, m.Host) // a wipe of the array names its members
	}
}
