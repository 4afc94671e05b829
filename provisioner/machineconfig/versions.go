package machineconfig

import (
	"fmt"

	"github.com/talos-provision/provision/inventory/release"
)

// NewestKnown is the minor version of the Talos library in use.
var NewestKnown = release.NewestTalos().Minor

// kindSince is the minor version of Talos that introduced a kind of document. Other kinds are
// either older than the oldest supported version, or newer than the library.
var kindSince = indexKinds()

func indexKinds() map[string]int {
	since := map[string]int{}

	for _, t := range release.ListTalosMinors() {
		for _, kind := range t.NewKinds {
			since[kind] = t.Minor
		}
	}

	return since
}

// Version is major, minor and patch.
type Version [3]int

// ParseVersion reads a version such as v1.14.0, and keeps only its three numbers.
func ParseVersion(s string) (Version, bool) {
	number, valid := release.Parse(s)
	return Version{number.Major, number.Minor, number.Patch}, valid
}

// Less reports whether v is older than other.
func (v Version) Less(other Version) bool {
	for i := range v {
		if v[i] != other[i] {
			return v[i] < other[i]
		}
	}
	return false
}

// rowOf returns the row for a version of Talos such as v1.14.1. An untested one gets the newest row, whose configs it accepts.
func rowOf(talosVersion string) (release.TalosMinor, error) {
	v, _ := ParseVersion(talosVersion)
	if support := release.JudgeTalos(v[0], v[1]); support == release.Known || support == release.Untested {
		return release.FindTalos(v[1]), nil
	}

	oldest := release.ListTalosMinors()[0].Minor

	return release.TalosMinor{}, fmt.Errorf("talos version %q is not supported: use one from v1.%d to v1.%d, like v1.14.1", talosVersion, oldest, NewestKnown+1)
}
