package components

import (
	"slices"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/talos"
)

// knownReleases are the newest patches of each minor version of Kubernetes. A run over several minor versions stops at them.
var knownReleases = release.ListKubernetesPatches()

// path returns the stops between two versions. API servers may only be upgraded from one minor version to the next
// (https://kubernetes.io/releases/version-skew-policy/), so each minor version in between is a stop, with its newest
// known patch. If from is not older than to, there are no stops.
func path(from, to release.Version, releases []release.Version) []release.Version {
	if from.Compare(to) >= 0 {
		return nil
	}
	var stops []release.Version
	for minor := from.Minor + 1; minor < to.Minor; minor++ {
		stop := release.Version{Major: to.Major, Minor: minor} // the first patch always exists
		for _, r := range releases {
			if r.Major == to.Major && r.Minor == minor && r.Compare(stop) > 0 {
				stop = r
			}
		}
		stops = append(stops, stop)
	}
	return append(stops, to)
}

// stops returns the versions that the cluster will run one after the other.
func (r *Runner) stops(s survey) []release.Version {
	from, known := s.oldest(controlPlaneComponents...)
	if !known {
		return nil
	}
	stops := path(from, r.o.Target, r.o.Releases)
	if !r.o.Stops {
		return stops
	}
	// Every node must reach a stop before any continues. An earlier process may have upgraded the control planes to a
	// stop, and not the kubelets.
	if kubelet, known := s.oldest(talos.Kubelet); known && kubelet.Minor < from.Minor {
		stops = slices.Insert(stops, 0, from)
	}
	return stops
}
