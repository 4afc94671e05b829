package taloslab

import (
	"embed"
	"path"
	"slices"
	"strings"
)

// The versions that deps.sh provides.
const (
	// TalosVersion is the default of the lab and of the product.
	TalosVersion = "v1.15.0"
	// PreviousTalos is of the minor version before that.
	PreviousTalos = "v1.14.1"
	// LegacyTalos is for the tests of what Talos 1.14 has changed: its etcd, its reserved flags and its changes without a reboot.
	LegacyTalos = "v1.13.9"
	// BrokenTalos is the source of PreviousTalos under another tag, for a VM. It installs. At its boot, machined
	// fails just after it has loaded META, and rolls back.
	BrokenTalos = "v1.14.3"

	OldKubernetes = "v1.33.4"
	NewKubernetes = "v1.34.3"

	// previousKernel is DefaultKernelVersion in the machinery of PreviousTalos.
	previousKernel = "6.18.51-talos"

	postgresVersion = "18.6"
)

// The version contracts of machine configs.
const (
	// Contract is the default of TalosVersion.
	Contract = "v1.15"
	// LegacyContract has the settings of Kubernetes in v1alpha1. A cluster keeps it when Talos is upgraded.
	LegacyContract = "v1.13"
)

// minorOf returns "v1.14" for "v1.14.1", and "3.7" for "3.7.1".
func minorOf(version string) string {
	return strings.TrimSuffix(version, path.Ext(version))
}

// Patches are the config patches that nodes need in the lab.
type Patches struct {
	// Container and VM are for a node of that kind, in either role.
	Container, VM string
	// ControlPlane is for a control plane of either kind, in a lab without Services.
	ControlPlane string
	// CNI is for a control plane, unless the test installs a CNI. It is empty in a lab with Flannel.
	CNI string
}

//go:embed patches
var patchFiles embed.FS

// Patches returns the patches in the form of a version contract.
func (l *Lab) Patches(contract string) Patches {
	l.t.Helper()
	if contract != LegacyContract {
		contract = "v1.14" // the later ones have the same documents
	}
	read := func(name string) string {
		text, err := patchFiles.ReadFile(path.Join("patches", contract, name))
		l.check(err)
		return string(text)
	}

	needed := Patches{Container: read("container.yaml"), VM: read("vm.yaml")}
	if !l.services {
		needed.ControlPlane = read("controlplane.yaml")
	}

	if !l.flannel {
		needed.CNI = read("cni.yaml")
	}

	return needed
}

// releases returns the version that the lab's containers begin with, and the one that a machine can be upgraded to.
func (l *Lab) releases() []string {
	return slices.Compact([]string{l.Talos, l.newest})
}

// Contract returns the version contract that the lab's Talos generates.
func (l *Lab) Contract() string { return minorOf(l.Talos) }
