package versions

import (
	"fmt"
	"slices"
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

// Minor returns the minor version of an image or a version, or false if it has none.
func Minor(image string) (int, bool) {
	v, ok := parse(image)
	return int(min(v.Minor, anyMinor)), ok //nolint:gosec // it is bounded
}

func etcdSupportOf(talosVersion string) etcdSupport {
	minor, known := Minor(talosVersion)
	if !known {
		return etcdSupport{bundled: anyMinor, newest: anyMinor}
	}
	return etcdSupports[slices.IndexFunc(etcdSupports, func(s etcdSupport) bool { return minor <= s.upTo })]
}

// EtcdMinor returns the minor version of the etcd that a Talos starts with cluster.etcd.image, or false if it is unknown.
func EtcdMinor(talosVersion, image string) (int, bool) {
	if image != "" {
		v, _ := parse(image)
		minor, known := Minor(image)
		return minor, known && v.Major == 3
	}
	bundled := etcdSupportOf(talosVersion).bundled
	return bundled, bundled != anyMinor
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
	case minor < s.oldest:
		add(EtcdFlags, "Talos %s only starts etcd 3.%d and newer", n.Talos, s.oldest)
	case minor > s.newest:
		add(EtcdFlags, "Talos %s only starts etcd 3.%d and older", n.Talos, s.newest)
	}
	if minor < c.EtcdStorage {
		add(EtcdDowngrade, "it cannot open data of the storage version 3.%d", c.EtcdStorage)
	}
	return faults
}
