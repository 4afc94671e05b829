// Package talos is the client for the Talos API on port 50000 of Talos 1.9 to 1.14.
//
// A Prober needs no certificate. It reports what is at an address: nothing, a machine in
// maintenance mode, or a configured node. In maintenance mode, it also reports the version, the
// identity and the disks of the machine, and can apply a machine config.
//
// An Admin has the client certificate from a cluster's talosconfig. It reports the state of a
// configured node and its etcd, bootstraps etcd, returns the kubeconfig, and lets nodes check the
// cluster.
//
// Neither of them logs anything. Their results contain no value of a machine config and no key of a
// talosconfig (I9).
package talos

import (
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"

	"github.com/talos-provision/provision/inventory/identity"
)

// State is the kind of answer at an address.
type State int

// The states.
const (
	// Unreachable: no Talos API answers. Observation.Err says what was seen instead.
	Unreachable State = iota
	// Maintenance: the machine waits for its config in maintenance mode.
	Maintenance
	// Configured: the server requires a client certificate, so the machine has a config (I2).
	Configured
)

// String is the state's name in lower case.
func (s State) String() string {
	switch s {
	case Maintenance:
		return "maintenance"
	case Configured:
		return "configured"
	default:
		return "unreachable"
	}
}

// Observation is the result of one probe.
type Observation struct {
	// Host is the address that was probed.
	Host  string
	State State
	// Version is the Talos version, such as "v1.14.1". It is empty for Talos 1.9 and for configured
	// nodes, which do not report it here.
	Version string
	// Stage and Ready come from the node's MachineStatus. Stage is, for example, "maintenance", or
	// "" if it was not read.
	Stage string
	Ready bool
	// Facts are the serial, the UUID and the MACs of physical links. Talos does not report the
	// board serial.
	Facts identity.Facts
	// Links are those of a node in maintenance mode. Probe adds its Disks and Volumes once it is up.
	// Each is nil if it could not be read. Volumes is empty and not nil if the disks are empty.
	Links   []Link
	Disks   []Disk
	Volumes []Volume
	// CertCN is the common name of the server certificate. Fingerprint is the base64 SHA-256 of its
	// public key, as Talos prints it on its console. Talos makes a new certificate when an address changes.
	CertCN, Fingerprint string
	// Cmdline is the kernel command line, without the values of arguments that may hold a secret, such as
	// talos.config. It is known since Talos 1.11.
	Cmdline string
	// Err is always set if State is Unreachable. In Maintenance, it is set if something could not
	// be read.
	Err error
}

// Up reports whether the node is in the maintenance stage and ready. Compare Facts to find out
// whether it is the expected machine (I5).
func (o Observation) Up() bool {
	return o.State == Maintenance && o.Ready && o.Stage == runtime.MachineStageMaintenance.String()
}
