package talos

import (
	"time"

	"github.com/talos-provision/provision/inventory/identity"
)

// Running is what a configured node reports to its administrator. Values that a version does not
// report are empty.
type Running struct {
	// Host is the requested address.
	Host string
	// State is what answers there: nothing, a node in maintenance mode, or a configured node.
	State State
	// Reached means that the node accepted our certificate and reported its status.
	Reached bool
	// WrongPKI means that the node does not belong to the talosconfig's cluster. State shows
	// whether it is in maintenance mode or in another cluster.
	WrongPKI bool
	// Err says what went wrong. It is also set if the node was Reached, but something could not be
	// read.
	Err error
	// Facts are the serial, the UUID and the MACs of physical links, or without any of them the node ID.
	Facts identity.Facts
	// Version is the running version of Talos, such as "v1.14.1".
	Version string
	// Container means that Talos runs in container mode, where it refuses to reboot and to upgrade, and a
	// reset wipes nothing.
	Container bool
	// Stage, Ready and Unmet come from the MachineStatus. An Unmet has the form "name: reason".
	Stage string
	Ready bool
	Unmet []string
	// UnreadyPods are the static pods of a control plane that are not ready in this boot. Ready does not
	// cover them: it is true while they have no status yet.
	UnreadyPods []Component
	// Hostname is without the domain, which is in Domain.
	Hostname, Domain string
	// Schematic is the Image Factory's schematic ID of the running image.
	Schematic string
	// SystemDisk is the device with the installed Talos, such as "/dev/sda".
	SystemDisk string
	// Install is the progress of an installation while the node runs from memory.
	Install Install
	// SystemVolume identifies the partition with the machine config. Each installation creates a
	// new one.
	SystemVolume string
	// Role is "controlplane" or "worker".
	Role string
	// BootID changes at each boot. Reading it needs the role os:admin.
	BootID string
	// Cmdline is the kernel command line, without the values of arguments that may hold a secret, such as
	// talos.config. It is known since Talos 1.11.
	Cmdline string
	// BootedEntry and DefaultEntry are as in Details. They are empty if they cannot be read.
	BootedEntry, DefaultEntry string
	// Kubernetes is the node as Kubernetes sees it.
	Kubernetes Node
	// Etcd is the etcd service. It is empty on a worker.
	Etcd Etcd
	// KubeletUp means that the kubelet runs and passes its health check.
	KubeletUp bool
	// HasTrustd means that a control plane has reached the last task of its boot, which adds that service.
	HasTrustd bool
	// Crashes are the services that have crashed and not recovered.
	Crashes []Crash
	// Failures are the controllers and boot tasks that fail now, and Diagnostics the warnings of Talos' own checks.
	Failures    []Failure
	Diagnostics []Diagnostic
	// Stall has what holds up its boot.
	Stall Stall
	// Model and BIOSVersion are from SMBIOS. Talos reports the version since 1.14.
	Model, BIOSVersion string
	// EtcdQuota is the largest size of a control plane's etcd database in bytes, or 0 if it is unknown or unlimited.
	EtcdQuota int64
	// Certificates are that of the talosconfig, and on a control plane the cluster's CAs.
	Certificates []Certificate
	// StatusChanged is when Stage, Ready or Unmet last changed, by the node's clock.
	StatusChanged time.Time
}

// Install is an installation by an UnattendedInstallConfig, since Talos 1.14.
type Install struct {
	// Phase is "pending", "installing", "waiting-for-reboot", "failed" or "installed", or "" if
	// there is none.
	Phase string
	// Error is Talos' message about why it failed, or for what it waits.
	Error string
}

// Done reports whether there is nothing left to install.
func (i Install) Done() bool { return i.Phase == "" || i.Phase == installed }

// Node is what Talos knows about its Kubernetes node.
type Node struct {
	// Unregistered means that the machine config disables the registration of the node.
	Unregistered bool
	// Name is the node's name in Kubernetes, or "" if it has none yet.
	Name string
	// Registered means that the API server knows the node.
	Registered bool
	// Ready and Unschedulable come from the API server.
	Ready, Unschedulable bool
}

// Etcd is the etcd service of a control plane.
type Etcd struct {
	// Service has the health of etcd. It is zero while Talos has not loaded the service.
	Service
	// State is, for example, "Running", "Preparing", "Waiting" or "Failed".
	State string
	// Message is the service's newest event, such as "Waiting for etcd spec".
	Message string
	// Waiting means that there is no member yet, and that etcd waits for others or for its
	// bootstrap.
	Waiting bool
	// Phase is that of its membership, such as "joining" or "member". It is empty before Talos 1.15.
	Phase string
}
