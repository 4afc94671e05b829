package preflight

import (
	"context"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/talos"
)

// EtcdVolume returns the partition with etcd's data, or nothing. Talos cannot wipe less than a partition, and only since
// 1.14 can etcd have its own.
func EtcdVolume(m *observation.Machine) []talos.Volume {
	for _, name := range []string{"ETCD", "EPHEMERAL"} {
		if i := slices.IndexFunc(m.Volumes, func(v talos.Volume) bool { return v.Kind == talos.SystemVolume && v.Name == name }); i >= 0 {
			return m.Volumes[i : i+1]
		}
	}
	return nil
}

func etcdNotWipeable(r request) (text, hint string) {
	return when(r.VolumesErr == nil && (r.System != observation.Configured || EtcdVolume(r.Machine) == nil), "it reports no partition with etcd's data, so Talos cannot wipe that"),
		"if Talos runs in a container, stop it, empty /var/lib/etcd in its volume, and start it again"
}

// WipeEtcd lets the machine wipe the partition of EtcdVolume, and reboot with its config.
func (p Permit) WipeEtcd(ctx context.Context, node VolumeResetter) error {
	if err := p.Covers(wipeEtcd); err != nil {
		return err
	}
	return node.ResetVolumes(ctx, p.machine.Host, []string{EtcdVolume(p.machine)[0].Name})
}

// Recoverer begins a new etcd on a host, from the snapshot that it has received.
type Recoverer interface {
	EtcdRecover(ctx context.Context, host string) error
}

// EtcdRecover is Bootstrap from a snapshot.
func (p Permit) EtcdRecover(ctx context.Context, node Recoverer) error {
	if err := p.Covers(bootstrap); err != nil {
		return err
	}
	if err := node.EtcdRecover(ctx, p.machine.Host); err != nil {
		return fmt.Errorf("recover etcd on %s: %w", p.machine.Node.Name, err)
	}
	return nil
}
