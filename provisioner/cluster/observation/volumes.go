package observation

import (
	"context"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/state/record"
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
	if m.InOtherCluster() && m.RunsConfig() {
		o.readLayoutInOtherCluster(ctx, m)
		return
	}

	admin := o.Admin(m.Node)
	if admin == nil || m.System != Configured {
		return
	}
	m.Volumes, m.VolumesErr = ReadVolumes(ctx, admin, m.Host)
	if m.VolumesErr == nil && talos.IsArray(m.SystemDisk) {
		m.Disks, m.VolumesErr = admin.Disks(ctx, m.Host) // a wipe of the array names its members
	}
}

// readLayoutInOtherCluster renews what the record says of a machine whose file has moved, with the credentials that it accepts.
// A job cannot use those, so its steps go on treating the machine as one that does not respond.
func (o *Observer) readLayoutInOtherCluster(ctx context.Context, m *Machine) {
	member, exists := o.Fleet.findFirstOf(m.Membership.Cluster)
	if !exists {
		return
	}

	admin := o.Admin(member)
	seen := Machine{At: m.At, SystemDisk: admin.Inspect(ctx, m.Host).SystemDisk}

	if seen.Volumes, m.VolumesErr = ReadVolumes(ctx, admin, m.Host); m.VolumesErr == nil {
		m.Known.Layout = seen.Layout()
	}
}

// Layout returns the machine's volumes as its record keeps them.
func (m *Machine) Layout() record.Layout {
	layout := record.Layout{Seen: m.At.UTC(), SystemDisk: m.SystemDisk}
	for _, v := range m.Volumes {
		layout.Volumes = append(layout.Volumes, record.LayoutVolume{
			Name: v.Name, Kind: string(v.Kind), Disk: v.Disk, Device: v.Device, Mount: v.Mount, LockedToState: v.LockedToState,
		})
	}

	return layout
}

// RecallVolumes returns the volumes that the machine's record has.
func (m *Machine) RecallVolumes() (volumes []talos.Volume) {
	for _, v := range m.Known.Layout.Volumes {
		volumes = append(volumes, talos.Volume{
			Name: v.Name, Kind: talos.VolumeKind(v.Kind), Disk: v.Disk, Device: v.Device, Mount: v.Mount, LockedToState: v.LockedToState,
		})
	}

	return volumes
}

// layoutAge is how old the volumes in a machine's record may get while its cluster is watched.
const layoutAge = time.Hour

// NoteLayouts reads the volumes of the running machines whose record has no recent ones, and stores them.
func (o *Observer) NoteLayouts(ctx context.Context, observed ...*Machine) error {
	due := slices.DeleteFunc(slices.Clone(observed), func(m *Machine) bool {
		return m.System != Configured || m.Conflict != "" || time.Since(m.Known.Layout.Seen) < layoutAge
	})
	if len(due) == 0 || !o.State.IsWritable() {
		return nil
	}

	return each(ctx, due, func(_ int, seen *Machine) error {
		m := *seen
		if o.readVolumes(ctx, &m); m.Volumes == nil || m.VolumesErr != nil {
			return nil //nolint:nilerr // the next comparison tries again
		}

		return o.State.NoteLayout(o.Known.Find(m.Node, m.bestFacts()).ID, m.Layout())
	})
}
