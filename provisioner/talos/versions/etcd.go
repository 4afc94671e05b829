package versions

import (
	"fmt"

	"github.com/talos-provision/provision/inventory/release"
)

const anyMinor = 1 << 30

// Minor returns the minor version of an image or a version, or false if it has none.
func Minor(image string) (int, bool) {
	v, ok := parse(image)
	return int(min(v.Minor, anyMinor)), ok //nolint:gosec // it is bounded
}

// etcdSupportOf assumes that a Talos newer than the known ones starts no older etcd than they do.
func etcdSupportOf(talosVersion string) release.Etcd {
	minor, known := Minor(talosVersion)

	switch {
	case !known:
		return release.Etcd{}
	case release.JudgeTalos(1, minor) > release.Known:
		return release.Etcd{Oldest: release.NewestTalos().Etcd.Oldest}
	}

	return release.FindTalos(minor).Etcd
}

// EtcdMinor returns the minor version of the etcd that a Talos starts with cluster.etcd.image, or false if it is unknown.
func EtcdMinor(talosVersion, image string) (int, bool) {
	if image != "" {
		v, _ := parse(image)
		minor, known := Minor(image)
		return minor, known && v.Major == 3
	}
	bundled := etcdSupportOf(talosVersion).Bundled
	return bundled, bundled != 0
}

// checkEtcd finds an etcd that would not start. One that is older than its data panics (etcd: MustDetectDowngrade), and
// neither Talos nor its installer checks that.
func checkEtcd(n Node, c Cluster) (faults Faults) {
	image, starts := n.Images[Etcd]
	minor, known := EtcdMinor(n.Talos, image)
	if !starts || !known {
		return nil
	}
	add := func(rule Rule, format string, args ...any) {
		faults = append(faults, Fault{rule, Etcd, fmt.Sprintf("3.%d", minor), fmt.Sprintf(format, args...)})
	}
	switch s := etcdSupportOf(n.Talos); {
	case minor < s.Oldest:
		add(EtcdFlags, "Talos %s only starts etcd 3.%d and newer", n.Talos, s.Oldest)
	case s.Newest != 0 && minor > s.Newest:
		add(EtcdFlags, "Talos %s only starts etcd 3.%d and older", n.Talos, s.Newest)
	}
	if minor < c.EtcdStorage {
		add(EtcdDowngrade, "it cannot open data of the storage version 3.%d", c.EtcdStorage)
	}
	return faults
}
