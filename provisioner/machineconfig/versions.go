package machineconfig

import (
	"fmt"

	"github.com/talos-provision/provision/internal/util/release"
)

// kubernetes has the version of Kubernetes for new clusters with a minor version of Talos. It is the default of a
// release of that minor version.
type kubernetes struct {
	talos       int // the x of 1.x
	recommended string
}

var kubernetesOf = []kubernetes{{9, "1.32.3"}, {10, "1.33.4"}, {11, "1.34.1"}, {12, "1.35.8"}, {13, "1.36.3"}, {14, "1.37.0"}}

// version is major, minor and patch.
type version [3]int

func parseVersion(s string) (version, bool) {
	number, valid := release.Parse(s)
	return version{number.Major, number.Minor, number.Patch}, valid
}

func (v version) less(other version) bool {
	for i := range v {
		if v[i] != other[i] {
			return v[i] < other[i]
		}
	}
	return false
}

// rowOf returns the row for a version of Talos such as v1.14.1.
func rowOf(talosVersion string) (kubernetes, error) {
	v, ok := parseVersion(talosVersion)
	if ok && v[0] == 1 {
		for _, row := range kubernetesOf {
			if row.talos == v[1] {
				return row, nil
			}
		}
	}
	first, last := kubernetesOf[0], kubernetesOf[len(kubernetesOf)-1]
	return kubernetes{}, fmt.Errorf("talos version %q is not supported: use one from v1.%d to v1.%d, like v1.14.1", talosVersion, first.talos, last.talos)
}
