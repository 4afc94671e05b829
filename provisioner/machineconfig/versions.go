package machineconfig

import (
	"fmt"
	"regexp"
	"strconv"
)

// kubernetes lists the versions of Kubernetes that a minor version of Talos supports, and the one
// for new clusters. The latter is the default of a release of that minor version.
type kubernetes struct {
	talos          int // the x of 1.x
	oldest, newest int // the x of 1.x
	recommended    string
}

// kubernetesOf follows the compatibility packages of Talos.
var kubernetesOf = []kubernetes{
	{9, 27, 32, "1.32.3"},
	{10, 28, 33, "1.33.4"},
	{11, 29, 34, "1.34.1"},
	{12, 30, 35, "1.35.8"},
	{13, 31, 36, "1.36.3"},
	{14, 32, 37, "1.37.0"},
}

// version is major, minor and patch.
type version [3]int

var versionPattern = regexp.MustCompile(`^v?(\d{1,6})\.(\d{1,6})\.(\d{1,6})(?:[-+][0-9A-Za-z.+-]+)?$`)

func parseVersion(s string) (version, bool) {
	m := versionPattern.FindStringSubmatch(s)
	if m == nil {
		return version{}, false
	}
	var v version
	for i := range v {
		n, err := strconv.Atoi(m[i+1])
		if err != nil {
			return version{}, false
		}
		v[i] = n
	}
	return v, true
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

// refuses says why a version of Kubernetes is not supported, or returns "".
func (k kubernetes) refuses(kube version) string {
	if kube[0] != 1 || kube[1] < k.oldest || kube[1] > k.newest {
		return fmt.Sprintf("Talos 1.%d supports Kubernetes 1.%d to 1.%d", k.talos, k.oldest, k.newest)
	}
	return ""
}
