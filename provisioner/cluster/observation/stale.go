package observation

import (
	"cmp"
	"context"
	"slices"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Stale returns the record of the machine's stale etcd data, or nil if it has none or was seen without it.
func (m *Machine) Stale() *record.StaleMember {
	if m.Rejoined || m.System == Maintenance && !KeepsEtcdData(m.Volumes) {
		return nil
	}
	return m.Known.Stale
}

// KeepsEtcdData reports whether a machine in maintenance mode would start with its old etcd data, as after a reset of only
// STATE. The preflight deals with system volumes on other disks.
func KeepsEtcdData(volumes []talos.Volume) bool {
	disk := (&Machine{System: Maintenance, Volumes: volumes}).TalosDisk()
	return disk != "" && slices.ContainsFunc(volumes, func(v talos.Volume) bool {
		return v.Kind == talos.SystemVolume && v.Disk == disk && (v.Name == "EPHEMERAL" || v.Name == "ETCD")
	})
}

// hasRejoined reports whether a control plane without stale data lists the machine's etcd member. A restored etcd has none of
// the old members, and only an empty node can join it. Stale machines could vouch for each other, so they are not asked.
func (o *Observer) hasRejoined(ctx context.Context, m *Machine) bool {
	if m.Known.Stale == nil || m.System != Configured || m.Conflict != "" {
		return false
	}
	if m.Role == Worker { // it runs no etcd
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, etcdCall)
	defer cancel()
	admin := o.Admin(m.Node)
	own, err := admin.EtcdStatus(ctx, m.Host)
	if err != nil {
		return false
	}
	for _, n := range o.Fleet.cluster(m.Node.Cluster) {
		peer := o.Known.Find(n, identity.Facts{})
		host := cmp.Or(n.IP, peer.Address)
		if peer.Stale != nil || host == "" || host == m.Host || parseRole(peer.Role) != ControlPlane {
			continue
		}
		members, _ := admin.EtcdMembers(ctx, host) // the next peer may respond
		if slices.ContainsFunc(members, func(member talos.Member) bool { return member.ID == own.MemberID }) {
			return true
		}
	}
	return false
}
