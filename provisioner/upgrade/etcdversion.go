package upgrade

import (
	"fmt"
	"slices"

	"github.com/talos-provision/provision/provisioner/talos"
)

// etcdSupport has minor versions of etcd 3 for the versions of Talos 1 up to a minor.
type etcdSupport struct {
	upTo int
	// bundled is DefaultEtcdVersion. oldest and newest know the flags that Talos passes in
	// internal/app/machined/pkg/system/services/etcd.go: experimental ones up to 1.13, which etcd 3.7 has removed, and
	// feature gates since 1.14, which 3.5 does not have.
	bundled, oldest, newest int
}

var etcdSupports = []etcdSupport{
	{upTo: 10, bundled: 5, newest: 6},
	{upTo: 13, bundled: 6, newest: 6},
	{upTo: 14, bundled: 7, oldest: 6, newest: anyMinor},
	{upTo: anyMinor, bundled: anyMinor, oldest: 6, newest: anyMinor}, // not known yet
}

const anyMinor = 1 << 30

func etcdSupportOf(v Version) etcdSupport {
	return etcdSupports[slices.IndexFunc(etcdSupports, func(s etcdSupport) bool { return v.Minor <= s.upTo })]
}

// pinnedEtcd returns the minor version of cluster.etcd.image, or false if there is none or its tag does not tell.
func (m Machine) pinnedEtcd() (int, bool) {
	v, err := ParseVersion(talos.ImageVersion(m.Details.EtcdImage))
	return v.Minor, err == nil
}

// etcdWith returns the minor version of the etcd that a version of Talos starts on the node, or false if it is unknown.
func (m Machine) etcdWith(v Version) (int, bool) {
	if m.Details.EtcdImage != "" {
		return m.pinnedEtcd()
	}
	bundled := etcdSupportOf(v).bundled
	return bundled, bundled != anyMinor
}

// etcdStorage returns the minor version of the data, or 0 if it is unknown. It rises when the last member runs a newer
// etcd, and falls with `talosctl etcd downgrade enable`. If no member reports it, it is that of the oldest one.
func (s Survey) etcdStorage() (minor int) {
	for _, status := range s.Etcd.Status {
		if v, err := ParseVersion(status.StorageVersion); err == nil {
			minor = max(minor, v.Minor)
		}
	}
	if minor != 0 {
		return minor
	}
	for _, m := range s.Machines {
		running, reported := m.version()
		if own, known := m.etcdWith(running); m.Running.Role == ControlPlane && reported && known && (minor == 0 || own < minor) {
			minor = own
		}
	}
	return minor
}

// checkEtcdImage checks that each stop can start the etcd that the machine config names.
func checkEtcdImage(_ planner, m Machine, n *PlanNode) []Finding {
	pinned, known := m.pinnedEtcd()
	if m.Running.Role != ControlPlane || !known {
		return nil
	}
	for _, stop := range n.Stops {
		switch s := etcdSupportOf(stop); {
		case pinned < s.oldest:
			return []Finding{Find(CodeEtcdImage, m.Name, "its machine config names %s, but Talos %s only starts etcd 3.%d and newer", m.Details.EtcdImage, stop, s.oldest)}
		case pinned > s.newest:
			return []Finding{Find(CodeEtcdImage, m.Name, "its machine config names %s, but Talos %s only starts etcd 3.%d and older", m.Details.EtcdImage, stop, s.newest)}
		}
	}
	return nil
}

// checkEtcdStorage checks that no stop starts an etcd that is older than its data. It would panic (etcd:
// MustDetectDowngrade), and neither Talos nor its installer checks that.
func checkEtcdStorage(p planner, m Machine, n *PlanNode) []Finding {
	if m.Running.Role != ControlPlane {
		return nil
	}
	storage := p.etcdStorage()
	for _, stop := range n.Stops {
		next, known := m.etcdWith(stop)
		if !known || next >= storage {
			continue
		}
		f := Find(CodeEtcdDowngrade, m.Name, "with Talos %s it would start etcd 3.%d, which cannot open data of the storage version 3.%d", stop, next, storage)
		f.Hint = fmt.Sprintf("take an etcd snapshot, run `talosctl -n %s etcd downgrade enable 3.%d` once, and wait until `talosctl etcd status` shows that storage version on all control planes", m.Host, storage-1)
		if storage <= etcdSupportOf(stop).newest {
			f.Hint += fmt.Sprintf("; or pin cluster.etcd.image to the running etcd 3.%d on all control planes, and apply that config first", storage)
		}
		return []Finding{f}
	}
	return nil
}
